//! The settings in the files of a data directory, which may be in any encoding.

use bootstrap::database::postgresql::{Setting, raw_setting};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

/// A setting, with the bytes that the server reads as its value.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RawSetting {
    pub(crate) name: String,
    pub(crate) value: Vec<u8>,
}

impl RawSetting {
    /// The path that it includes, if it is an include.
    pub(crate) fn included(&self) -> Option<&Path> {
        Setting::new(&self.name, "").is_include().then(|| Path::new(OsStr::from_bytes(&self.value)))
    }
}

/// The lines of a file that are settings. A missing file has none.
pub(crate) fn settings_in(path: &Path) -> Vec<RawSetting> {
    let content = fs::read(path).unwrap_or_default();
    let settings = content.split(|byte| *byte == b'\n').filter_map(raw_setting);
    settings.map(|(name, value)| RawSetting { name, value }).collect()
}

/// The line that gives the server these bytes.
pub(super) fn line(name: &str, value: &[u8]) -> String {
    match str::from_utf8(value) {
        Ok(text) => format!("{}\n", Setting::new(name, text)),
        Err(_) => {
            let escapes: Vec<String> = value.iter().map(|byte| format!("\\{byte:03o}")).collect();
            format!("{name} = '{}'\n", escapes.concat())
        }
    }
}
