//! Plugins and keystore entries, which the server's own tools install before it starts.

use super::program::script;
use crate::files;
use crate::launch::Launch;
use anyhow::{Context, bail};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Installs the plugins that this container lacks. A restart after a crash downloads nothing.
pub(super) fn install_plugins(launch: &Launch) -> anyhow::Result<()> {
    let directory = launch.home().join("plugins");
    // A URL does not reveal the plugin's name, so each line has the plugin as it was given and the directory that it created.
    let list = launch.config().join("pilot-plugins");
    let listed = fs::read_to_string(&list).unwrap_or_default();
    for plugin in &launch.plugins {
        let before = names(&directory);
        let mut created = listed.lines().filter_map(|line| line.strip_prefix(plugin.as_str())?.strip_prefix(' '));
        if before.contains(plugin) || created.any(|name| before.contains(name)) {
            continue;
        }
        // The server would take the remains of an interrupted installation for a plugin.
        for name in before.iter().filter(|name| name.starts_with(".installing-")) {
            fs::remove_dir_all(directory.join(name)).with_context(|| format!("cannot remove plugins/{name}"))?;
        }
        run(script(launch, "-plugin").args(["install", "--batch", plugin]))
            .with_context(|| format!("cannot install the plugin {plugin}"))?;
        for name in names(&directory).difference(&before) {
            files::append_once(&list, "", &format!("{plugin} {name}"))?;
        }
    }
    Ok(())
}

fn names(directory: &Path) -> BTreeSet<String> {
    fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|entry| entry.file_name().into_string().ok())
        .collect()
}

/// Adds every entry of the mounted Secrets. The tool reads the files itself, so no value appears in an argument.
pub(super) fn fill_keystore(launch: &Launch) -> anyhow::Result<()> {
    let entries = entries(&launch.keystore)?;
    if entries.is_empty() {
        return Ok(());
    }
    let mut command = script(launch, "-keystore");
    command.args(["add-file", "--force", "--"]);
    for (name, path) in entries {
        command.arg(name).arg(path);
    }
    run(&mut command).context("cannot add the keystore entries")
}

/// A crash while the keystore is written leaves this file, and the server then refuses to write another.
pub(super) fn remove_unfinished_keystore(launch: &Launch) -> std::io::Result<()> {
    let unfinished = launch.config().join(format!("{}.keystore.tmp", launch.product.name()));
    if unfinished.exists() { fs::remove_file(unfinished) } else { Ok(()) }
}

fn entries(secrets: &[PathBuf]) -> anyhow::Result<Vec<(OsString, PathBuf)>> {
    let mut found: Vec<(OsString, PathBuf)> = Vec::new();
    for secret in secrets {
        let files =
            fs::read_dir(secret).with_context(|| format!("cannot read the keystore Secret {}", secret.display()))?;
        for file in files.flatten() {
            let name = file.file_name();
            // The kubelet keeps its own directories, such as `..data`, beside the entries.
            if name.as_encoded_bytes().starts_with(b".") {
                continue;
            }
            if let Some((_, other)) = found.iter().find(|(other, _)| *other == name) {
                bail!("{} and {} set the same keystore entry: remove one", other.display(), file.path().display());
            }
            found.push((name, file.path()));
        }
    }
    Ok(found)
}

/// Runs a tool, whose output goes to the container's log.
fn run(command: &mut Command) -> anyhow::Result<()> {
    let status = command.status().with_context(|| command.get_program().display().to_string())?;
    if !status.success() {
        bail!("{status}; the reason is in the lines above");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keystore_entry_in_two_secrets_is_refused() {
        let secrets = [(); 2].map(|()| tempfile::tempdir().unwrap());
        for secret in &secrets {
            fs::create_dir(secret.path().join("..data")).unwrap();
            fs::write(secret.path().join("s3.client.default.secret_key"), "x").unwrap();
        }
        let paths = secrets.each_ref().map(|secret| secret.path().to_owned());
        assert_eq!(entries(&paths[..1]).unwrap().len(), 1);
        assert!(entries(&paths).unwrap_err().to_string().contains("s3.client.default.secret_key set the same"));
    }

    /// macOS has no such file names.
    #[cfg(target_os = "linux")]
    #[test]
    fn keystore_entry_keeps_a_name_that_is_not_utf8() {
        use std::os::unix::ffi::OsStringExt;

        let secret = tempfile::tempdir().unwrap();
        let name = OsString::from_vec(b"caf\xe9".to_vec());
        fs::write(secret.path().join(&name), "x").unwrap();
        assert_eq!(entries(&[secret.path().to_owned()]).unwrap()[0].0, name);
    }
}
