//! The option files that the server reads from a container's volumes.

use crate::database::mysql::Setting;
use crate::database::mysql::check::OPTION_PATHS;
use crate::database::mysql::option_file::{self, Line};
use crate::injection::facts::Judge;
use crate::injection::mounted::Mounted;
use crate::injection::start::Obstacle;
use crate::profile::rules::matches;
use policies::policy::fault::quoted;

const MAIN_FILE: &str = "/etc/my.cnf";
const SECOND_FILE: &str = "/etc/mysql/my.cnf";
/// The directory that the image's own main file includes.
const DROP_INS: &str = "/etc/mysql/conf.d";
/// How many includes are followed in all, which ends a cycle.
const MOST_INCLUDES: usize = 200;

const USE_CONFIG_MAP: &str = "mount the options from a ConfigMap, and add that to the input. Omit server_id and replication, \
                              which the pilots set";

/// Whether this argument chooses the option files.
pub(super) fn selects_files(argument: &Setting) -> bool {
    matches("no_defaults|defaults_(extra_)?file", &argument.name)
}

/// The options in the files that a server with these arguments reads.
pub(super) fn settings(judge: &Judge<'_>, container: &str, arguments: &[Setting]) -> Result<Vec<Setting>, Obstacle> {
    let argument = |name: &str| arguments.iter().find(|argument| argument.name == name).map(Setting::text);
    let mounted = Mounted { judge, container, remedy: USE_CONFIG_MAP };
    let mut files = Files { mounted, settings: Vec::new(), includes: 0 };
    if argument("no_defaults").is_some() {
        return Ok(Vec::new());
    }
    if let Some(path) = argument("defaults_file").filter(|path| *path != MAIN_FILE) {
        files.require(path)?;
        return Ok(files.settings);
    }
    if !files.read(MAIN_FILE)? {
        files.read_directory(DROP_INS)?;
    }
    if argument("defaults_file").is_none() {
        files.read(SECOND_FILE)?;
    }
    if let Some(path) = argument("defaults_extra_file") {
        files.require(path)?;
    }
    Ok(files.settings)
}

/// The mounts at paths from which other MySQL images read options, and the official one does not.
pub(super) fn unread_mounts<'a>(judge: &Judge<'a>, container: &str) -> Vec<&'a str> {
    let mut paths = judge.mount_paths(container);
    paths.retain(|path| matches(OPTION_PATHS, path) && matches(r".*/(my\.cnf|mysql\.conf)\.d(/.*)?", path));
    paths
}

struct Files<'j, 'a> {
    mounted: Mounted<'j, 'a>,
    settings: Vec<Setting>,
    includes: usize,
}

impl Files<'_, '_> {
    fn require(&mut self, path: &str) -> Result<(), Obstacle> {
        if self.read(path)? {
            return Ok(());
        }
        Err(Obstacle { found: format!("reading {}, which is in no ConfigMap,", quoted(path)), remedy: USE_CONFIG_MAP })
    }

    /// Reads a file, and returns whether a volume provides it.
    fn read(&mut self, path: &str) -> Result<bool, Obstacle> {
        let (directory, _) = path.rsplit_once('/').unwrap_or_default();
        let Some(text) = self.mounted.list(directory, |file| file == path)?.remove(path) else { return Ok(false) };
        let lines = option_file::lines(text).map_err(|error| Obstacle {
            found: format!("reading {}, whose line {} is {},", quoted(path), error.line, error.found),
            remedy: error.remedy,
        })?;
        for (_, line) in lines {
            match line {
                Line::Setting(setting) => self.settings.push(setting),
                Line::Include(file) => {
                    self.count_include()?;
                    self.require(&file)?;
                }
                Line::IncludeDirectory(directory) => {
                    self.count_include()?;
                    self.read_directory(directory.trim_end_matches('/'))?;
                }
            }
        }
        Ok(true)
    }

    fn count_include(&mut self) -> Result<(), Obstacle> {
        self.includes += 1;
        if self.includes > MOST_INCLUDES {
            let found = "reading option files that include each other".to_owned();
            return Err(Obstacle { found, remedy: "remove the include that closes the cycle" });
        }
        Ok(())
    }

    fn read_directory(&mut self, directory: &str) -> Result<(), Obstacle> {
        let is_read = |file: &str| {
            file.rsplit_once('/').is_some_and(|(parent, name)| parent == directory && matches(r".*\.cnf", name))
        };
        for path in self.mounted.list(directory, is_read)?.into_keys() {
            self.read(&path)?;
        }
        Ok(())
    }
}
