//! What is known about a database before its server is on this machine.

use super::{ALL, Connecting, Server, named};
use crate::bench::family::Benchmarks;
use crate::sandbox::chapters::Tour;
use crate::sandbox::client::WriterSettings;
use crate::sandbox::distribution::{FetchError, Progress};
use crate::sandbox::running::RunError;
use clap::builder::PossibleValue;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

/// Finds a server on this machine, or downloads it. Blocks.
type Fetch = fn(Progress) -> Result<Arc<dyn Server>, FetchError>;

/// Connects the test client to these members, and creates its table if it is missing. The duration limits each request.
type Connect = for<'a> fn(&'a [SocketAddr], &'a WriterSettings, Duration) -> Connecting<'a>;

/// A database in the registry. It is stored and parsed as its name.
#[derive(Debug)]
pub struct Entry {
    /// The value of `--database`, for the sandbox and for the agent. Also the name of the data directory on a volume.
    pub name: &'static str,
    /// The port for clients.
    pub client_port: u16,
    /// Its line in `sandbox --help`.
    pub(crate) help: &'static str,
    /// What reports call the test client's successful writes.
    pub(crate) acknowledged: &'static str,
    /// Whether its servers run as the user `nobody` if the sandbox runs as root.
    pub(crate) refuses_root: bool,
    pub(crate) find_server: Fetch,
    pub(crate) connect: Connect,
    pub(crate) tour: Tour,
    /// The family's flags of `bench`. Only one entry of a family has them.
    pub(crate) benchmarks: Option<Benchmarks>,
}

impl Entry {
    /// The server, which is downloaded on first use. Blocks.
    ///
    /// # Errors
    /// If the machine lacks a prerequisite, or the download fails.
    pub fn server(&self, progress: Progress) -> Result<Arc<dyn Server>, FetchError> {
        (self.find_server)(progress)
    }

    /// [`Self::server`] on a thread that may block.
    ///
    /// # Errors
    /// As [`Self::server`].
    pub async fn fetch(&self, progress: Progress) -> Result<Arc<dyn Server>, RunError> {
        let find_server = self.find_server;
        match tokio::task::spawn_blocking(move || find_server(progress)).await {
            Ok(server) => Ok(server?),
            Err(error) => Err(RunError::System { doing: "fetch the server", source: std::io::Error::other(error) }),
        }
    }
}

impl clap::ValueEnum for &'static Entry {
    fn value_variants<'a>() -> &'a [Self] {
        ALL
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(PossibleValue::new(self.name).help(self.help))
    }
}

impl Serialize for Entry {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name)
    }
}

impl<'de> Deserialize<'de> for &'static Entry {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        static NAMES: LazyLock<Vec<&str>> = LazyLock::new(|| ALL.iter().map(|entry| entry.name).collect());
        let name = String::deserialize(deserializer)?;
        named(&name).ok_or_else(|| de::Error::unknown_variant(&name, &NAMES))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum;
    use serde_json::json;

    #[test]
    fn every_entry_is_found_by_its_name_on_the_command_line_and_in_a_file() {
        for &entry in ALL {
            let parsed = <&Entry>::from_str(entry.name, false).expect("a valid value");
            assert!(std::ptr::eq(parsed, entry), "{} is registered twice", entry.name);
            let stored: &Entry = serde_json::from_value(json!(entry)).expect("a known name");
            assert!(std::ptr::eq(stored, entry));
        }
    }

    #[test]
    fn an_unknown_name_is_refused_with_the_known_ones() {
        let error = serde_json::from_value::<&Entry>(json!("other")).expect_err("refused").to_string();
        assert!(error.starts_with("unknown variant `other`, expected one of `cassandra`, `model`"), "{error}");
    }
}
