//! Commands of the documentation, typed as a reader types them.

use super::story::{Story, must};
use super::watch::SET;
use std::fs::{copy, create_dir_all, read_to_string, write};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

/// The pilot's image, as the pages name it.
pub(crate) const IMAGE: &str = "registry.example/pilot:0.5.0";

const PAGES: [&str; 21] = [
    include_str!("../../../../../README.md"),
    include_str!("../../../../../SECURITY.md"),
    include_str!("../../../../../docs/databases/cassandra/install.md"),
    include_str!("../../../../../docs/troubleshooting/index.md"),
    include_str!("../../../../../docs/databases/cassandra/troubleshooting.md"),
    include_str!("../../../../../docs/databases/cassandra/adopt.md"),
    include_str!("../../../../../docs/databases/cassandra/maintenance.md"),
    include_str!("../../../../../docs/tasks/restore-namespace.md"),
    include_str!("../../../../../docs/databases/cassandra/racks.md"),
    include_str!("../../../../../docs/databases/cassandra/replace-member.md"),
    include_str!("../../../../../docs/databases/cassandra/security.md"),
    include_str!("../../../../../docs/databases/cassandra/upgrade.md"),
    include_str!("../../../../../docs/tasks/expand-volumes.md"),
    include_str!("../../../../../docs/tasks/install.md"),
    include_str!("../../../../../docs/tasks/inject.md"),
    include_str!("../../../../../docs/reference/inject.md"),
    include_str!("../../../../../docs/tasks/monitor.md"),
    include_str!("../../../../../docs/tasks/restart.md"),
    include_str!("../../../../../docs/tasks/scale.md"),
    include_str!("../../../../../docs/tasks/uninstall.md"),
    include_str!("../../../../../docs/tasks/upgrade-pilots.md"),
];
/// The repository.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Where the reader stands: `pilot` and `helm` can be called there, and the files are there that the pages name.
pub(crate) struct Desk(TempDir);

impl Desk {
    pub(crate) fn set_up() -> Result<Self, String> {
        let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
        let at = |path: &str| folder.path().join(path);
        let failed = |error: std::io::Error| format!("{}: {error}", folder.path().display());
        create_dir_all(at("bin")).and_then(|()| create_dir_all(at("docs/examples"))).map_err(failed)?;
        for linked in ["bootstrap", "policies"] {
            symlink(Path::new(ROOT).join(linked), at(linked)).map_err(failed)?;
        }
        // Not linked: a story may put its own in their place.
        for copied in ["docs/examples/orders-cluster.yaml", "docs/examples/orders.yaml"] {
            copy(Path::new(ROOT).join(copied), at(copied)).map_err(failed)?;
        }
        let own = std::env::current_exe().map_err(failed)?;
        let helm = match std::env::var("PILOT_E2E_HELM") {
            Ok(helm) if helm.contains('/') => std::path::absolute(helm).map_err(failed)?.display().to_string(),
            Ok(helm) => helm,
            Err(_) => "helm".to_owned(),
        };
        let pilot = format!("\"{}\" pilot", own.display());
        for (name, program) in [("pilot", &pilot), ("kubectl-pilot", &pilot), ("helm", &format!("\"{helm}\""))] {
            let script = at("bin").join(name);
            // Without its own folder in PATH, or `helm` would call itself.
            write(&script, format!("#!/bin/sh\nPATH=${{PATH#*:}}\nexec {program} \"$@\"\n")).map_err(failed)?;
            std::fs::set_permissions(&script, PermissionsExt::from_mode(0o755)).map_err(failed)?;
        }
        Ok(Self(folder))
    }

    /// A file that a page tells the reader to have.
    pub(crate) fn put(&self, path: &str, text: &str) -> Result<(), String> {
        write(self.0.path().join(path), text).map_err(|error| format!("{path}: {error}"))
    }

    /// A file that a command has written there.
    pub(crate) fn read(&self, path: &str) -> Result<String, String> {
        read_to_string(self.0.path().join(path)).map_err(|error| format!("{path}: {error}"))
    }
}

/// The first command of the pages that begins so, without its comment: on a line of its own, or else within a sentence.
pub(crate) fn told(begin: &str) -> Result<&'static str, String> {
    let lines = PAGES.iter().flat_map(|page| page.lines()).map(str::trim_start);
    let within = lines.clone().flat_map(|line| line.split('`').skip(1).step_by(2));
    let line = lines.chain(within).find(|line| line.starts_with(begin));
    let line = line.ok_or(format!("no page tells to type `{begin}` any more"))?;
    Ok(line.split("  #").next().unwrap_or(line).trim())
}

impl Story {
    /// The words of a command, with this test's names in place of the manual's cluster `orders` and namespace `shop`.
    pub(crate) fn own_words(&self, line: &str) -> Vec<String> {
        let own = |word: &str| match word {
            "shop" => self.cluster.namespace.clone(),
            _ if word.ends_with(".yaml") => word.to_owned(),
            _ => word.replace("orders", SET).replace("/shop/", &format!("/{}/", self.cluster.namespace)),
        };
        line.split(' ').map(own).collect()
    }

    /// What `kubectl` is told there, the namespace left out.
    pub(crate) fn words_told(&self, begin: &str) -> Result<Vec<String>, String> {
        let words = self.own_words(told(begin)?);
        must(words.first().is_some_and(|word| word == "kubectl"), format!("`{begin}` is no kubectl"))?;
        Ok(words.into_iter().skip(3).collect())
    }

    /// Types the command that begins so, with these words in the place of others; gives what it printed.
    pub(crate) fn types(&self, begin: &str, instead: &[(&str, &str)]) -> Result<String, String> {
        let mut line = self.own_words(told(begin)?).join(" ");
        for (word, own) in instead {
            must(line.contains(word), format!("`{line}` does not say {word} any more"))?;
            line = line.replace(word, own);
        }
        self.shell(&line)
    }

    /// Runs it in a shell where the reader stands. What watches for ever is ended after some seconds.
    pub(crate) fn shell(&self, line: &str) -> Result<String, String> {
        let watches = line.split(' ').any(|word| word == "-w");
        let line = if watches { format!("{line} & sleep 8; kill $!") } else { line.to_owned() };
        let folder = self.desk.0.path();
        let path = format!("{}:{}", folder.join("bin").display(), std::env::var("PATH").unwrap_or_default());
        let output = Command::new("sh").args(["-ec", &line]).current_dir(folder).env("PATH", path).output();
        let output = output.map_err(|error| format!("{line}: {error}"))?;
        let said = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        let complaint = String::from_utf8_lossy(&output.stderr);
        must(output.status.success(), format!("{line}: {}: {said} {complaint}", output.status))?;
        Ok(said)
    }
}
