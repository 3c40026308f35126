//! The configuration that a container gives the server: its arguments, and the files that they name.

use super::command;
use crate::database::postgresql::{Setting, hba, parse_settings};
use crate::injection::facts::Judge;
use crate::injection::mounted::Mounted;
use crate::injection::start::Obstacle;
use policies::policy::fault::quoted;

/// How deeply the server lets files include each other.
const DEEPEST: usize = 10;
/// How many files are read in all.
const MOST_FILES: usize = 200;

const USE_CONFIG_MAP: &str = "mount the file from a ConfigMap, and add that to the input. If it is the data directory's own \
                              file, remove the setting that names it";

/// What the input shows of the server's configuration.
pub(super) struct Configuration {
    /// The settings of `config_file`, and then those of the command line.
    pub(super) settings: Vec<Setting>,
    /// The rules of `hba_file`, each with its line number.
    pub(super) rules: Option<Vec<(u64, String)>>,
}

/// The value that the server uses for this setting.
pub(super) fn value_of<'s>(settings: &'s [Setting], name: &str) -> Option<&'s str> {
    settings.iter().rfind(|setting| setting.name == name).map(|setting| setting.value.as_str())
}

pub(super) fn configuration(judge: &Judge<'_>, container: &str) -> Result<Configuration, Obstacle> {
    let arguments = command::arguments(judge, container)?;
    let mounted = Mounted { judge, container, remedy: USE_CONFIG_MAP };
    let mut files = Files { mounted, settings: Vec::new(), count: 0 };
    if let Some(path) = value_of(&arguments, "config_file") {
        let text = files.require(path)?;
        files.read(path, text, 0)?;
    }
    files.settings.extend(arguments);
    let rules = value_of(&files.settings, "hba_file").map(|path| files.require(path)).transpose()?;
    Ok(Configuration { rules: rules.map(hba::rules), settings: files.settings })
}

struct Files<'j, 'a> {
    mounted: Mounted<'j, 'a>,
    settings: Vec<Setting>,
    count: usize,
}

impl<'a> Files<'_, 'a> {
    fn text(&self, path: &str) -> Result<Option<&'a str>, Obstacle> {
        Ok(self.mounted.list(parent(path), |file| file == path)?.remove(path))
    }

    fn require(&self, path: &str) -> Result<&'a str, Obstacle> {
        self.text(path)?.ok_or_else(|| Obstacle {
            found: format!("reading {}, which is in no ConfigMap,", quoted(path)),
            remedy: USE_CONFIG_MAP,
        })
    }

    fn read(&mut self, path: &str, text: &str, depth: usize) -> Result<(), Obstacle> {
        self.count += 1;
        if depth > DEEPEST || self.count > MOST_FILES {
            let found = "reading configuration files that include each other".to_owned();
            return Err(Obstacle { found, remedy: "remove the include that closes the cycle" });
        }
        let settings = parse_settings(text).map_err(|error| Obstacle {
            found: format!("reading {}, whose line {} is {},", quoted(path), error.line, error.found),
            remedy: error.remedy,
        })?;
        for setting in settings {
            if !setting.is_include() {
                self.settings.push(setting);
                continue;
            }
            for (included, text) in self.included(path, &setting)? {
                self.read(&included, text, depth + 1)?;
            }
        }
        Ok(())
    }

    /// The paths and texts of the files that a line of the file at `from` includes.
    fn included(&self, from: &str, include: &Setting) -> Result<Vec<(String, &'a str)>, Obstacle> {
        let written = include.value.trim_start_matches("./").trim_end_matches('/');
        let path = if written.starts_with('/') { written.to_owned() } else { format!("{}/{written}", parent(from)) };
        if include.name == "include_dir" {
            let is_read = |file: &str| parent(file) == path && file.ends_with(".conf");
            return Ok(self.mounted.list(&path, is_read)?.into_iter().collect());
        }
        let text = if include.name == "include" { Some(self.require(&path)?) } else { self.text(&path)? };
        Ok(Vec::from_iter(text.map(|text| (path, text))))
    }
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(directory, _)| directory)
}
