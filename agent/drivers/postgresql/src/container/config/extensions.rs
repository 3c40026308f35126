//! The part of a member's settings that a private server needs to read its data: preloaded libraries, and their settings.

use super::altered::{self, ALTERED};
use super::raw::{line, settings_in};
use crate::container::{TaskError, failed, statements};
use crate::launch::Launch;
use crate::settings::UserFiles;
use driver_core::text::escaped;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

const LIBRARIES: &str = "shared_preload_libraries";
/// The settings of an extension have a dot. None of these costs shared memory.
const NEEDED: [&str; 4] = [LIBRARIES, "dynamic_library_path", "extension_control_path", "max_stack_depth"];
/// How deeply the server lets files include each other.
const DEEPEST: usize = 10;

/// Those settings, by name.
#[derive(Debug, Default)]
pub(crate) struct Extensions(BTreeMap<String, Vec<u8>>);

impl Extensions {
    /// From the same sources as the member's server, in the same order.
    pub(crate) fn read(launch: &Launch) -> Result<Self, TaskError> {
        let user = UserFiles::read(&launch.config).map_err(failed("read the pilot's settings in", &launch.config))?;
        Ok(Self::of(&launch.files.data_dir, &user.settings))
    }

    pub(super) fn of(data: &Path, users: &[(String, String)]) -> Self {
        let mut found = Self::default();
        for name in ["postgresql.conf", ALTERED] {
            found.add_file(&data.join(name), 0);
        }
        for (name, value) in altered::without_outranked(data, users) {
            found.0.insert(name, value.into_bytes());
        }
        found.0.retain(|name, _| name.contains('.') || NEEDED.contains(&name.as_str()));
        found
    }

    pub(crate) fn preloads(&self) -> bool {
        self.0.get(LIBRARIES).is_some_and(|libraries| !libraries.is_empty())
    }

    /// The lines that add statement statistics. `None` if the user has preloaded them, or turned them off.
    pub(super) fn with_statements(&self) -> Option<String> {
        let libraries = self.0.get(LIBRARIES).map(|libraries| libraries.trim_ascii()).unwrap_or_default();
        let is_off = self.0.get("pg_stat_statements.track").is_some_and(|track| track.eq_ignore_ascii_case(b"none"));
        if is_off || escaped(libraries).contains(statements::LIBRARY) {
            return None;
        }
        // Some extensions must come first.
        let separator = if libraries.is_empty() { "" } else { "," };
        let mut text = line(LIBRARIES, &[libraries, separator.as_bytes(), statements::LIBRARY.as_bytes()].concat());
        for (name, value) in statements::DEFAULTS {
            if !self.0.contains_key(name) {
                text.push_str(&line(name, value.as_bytes()));
            }
        }
        Some(text)
    }

    /// Whether the user has turned on this setting of an extension.
    pub(crate) fn is_on(&self, name: &str) -> bool {
        let Some(value) = self.0.get(name) else { return false };
        ["on", "true", "yes", "1"].iter().any(|word| value.eq_ignore_ascii_case(word.as_bytes()))
    }

    /// The text of a `postgresql.conf`.
    pub(crate) fn text(&self) -> String {
        self.0.iter().map(|(name, value)| line(name, value)).collect()
    }

    /// The member's server has accepted these files, so one that is missing is optional.
    fn add_file(&mut self, path: &Path, depth: usize) {
        if depth > DEEPEST {
            return;
        }
        for setting in settings_in(path) {
            let Some(included) = setting.included() else {
                self.0.insert(setting.name, setting.value);
                continue;
            };
            let included = path.with_file_name("").join(included);
            let mut files = vec![included.clone()];
            if setting.name == "include_dir" {
                files = fs::read_dir(&included).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
                files.retain(|file| file.extension().is_some_and(|extension| extension == "conf"));
                files.sort();
            }
            for file in files {
                self.add_file(&file, depth + 1);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use driver_core::testing::Pod;

    #[test]
    fn libraries_come_from_every_source_and_sizes_from_none() {
        let pod = Pod::new();
        fs::write(pod.at("postgresql.conf"), "shared_buffers = 8GB\ninclude_dir 'conf.d'\na.mode = 1\n").unwrap();
        fs::write(pod.at("conf.d/1.conf"), "shared_preload_libraries = 'a,b'\nb.mode = 1\n").unwrap();
        fs::write(pod.at(ALTERED), "a.mode = 2\n").unwrap();
        let users = [("b.mode".to_owned(), "3".to_owned()), ("huge_pages".to_owned(), "on".to_owned())];
        let found = Extensions::of(&pod.volume, &users);
        assert_eq!(found.text(), "a.mode = '2'\nb.mode = '3'\nshared_preload_libraries = 'a,b'\n");
        assert!(found.preloads());
    }

    #[test]
    fn statement_statistics_follow_the_users_libraries_and_settings() {
        let pod = Pod::new();
        let lines = |name: &str, value: &str| {
            Extensions::of(&pod.volume, &[(name.to_owned(), value.to_owned())]).with_statements()
        };
        assert!(lines(LIBRARIES, "citus").unwrap().contains("= 'citus,pg_stat_statements'\n"));
        assert!(!lines("pg_stat_statements.max", "9000").unwrap().contains(".max"));
        assert_eq!(lines(LIBRARIES, "a, pg_stat_statements"), None);
        assert_eq!(lines("pg_stat_statements.track", "none"), None);
    }

    #[test]
    fn latin1_comment_is_skipped_and_latin1_value_keeps_its_bytes() {
        let pod = Pod::new();
        let own = b"# Gr\xf6\xdfe\r\na.mode = 1 # caf\xe9\r\na.word = '\xe9'\na.octal = '\\351'\nshared_preload_libraries = '\xe9'\n";
        fs::write(pod.at("postgresql.conf"), own).unwrap();
        let found = Extensions::of(&pod.volume, &[]);
        let expected = "a.mode = '1'\na.octal = '\\351'\na.word = '\\351'\nshared_preload_libraries = '\\351'\n";
        assert_eq!(found.text(), expected);
        assert!(found.with_statements().unwrap().starts_with(r"shared_preload_libraries = '\351\054\160\147"));
    }
}
