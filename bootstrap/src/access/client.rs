//! How clients connect: the URLs in a user's Secret, and the program that `pilot connect` runs.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// Text as a part of a URL.
pub(crate) fn encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// A user name and its password.
#[derive(Clone, Copy)]
pub struct Login<'a> {
    /// The name.
    pub username: &'a str,
    /// The password.
    pub password: &'a str,
}

impl Login<'_> {
    /// `USER:PASSWORD`, for a URL.
    pub(crate) fn user_info(self) -> String {
        format!("{}:{}", encoded(self.username), encoded(self.password))
    }

    /// The same as the parameters of a JDBC URL.
    pub(crate) fn parameters(self) -> String {
        format!("user={}&password={}", encoded(self.username), encoded(self.password))
    }
}

/// What an application connects to.
pub struct Target<'a> {
    /// The DNS name of the Service.
    pub host: &'a str,
    /// The name that the database itself has for the cluster.
    pub cluster_name: &'a str,
    /// The application's user.
    pub login: Login<'a>,
    /// Its database.
    pub database: &'a str,
    /// Where the application has the CA certificate, if the cluster has TLS.
    pub ca_file: Option<&'a str>,
    /// The content of that file, for drivers that read none.
    pub ca: &'a str,
}

/// The connection strings of a [`Target`].
pub struct Urls {
    /// For the database's own drivers.
    pub uri: String,
    /// For its JDBC driver, if it has one.
    pub jdbc: Option<String>,
    /// For the drivers that read neither, by the suffix of their entry.
    pub by_driver: Vec<(&'static str, String)>,
}

/// A session of `pilot connect`, in the container of the member that it reaches.
pub struct Session<'a> {
    /// The pod's DNS name.
    pub host: &'a str,
    /// The pod's address.
    pub address: &'a str,
    /// The DNS name of the clients' Service.
    pub service: &'a str,
    /// `None` if the cluster has no passwords.
    pub login: Option<Login<'a>>,
    /// The database or keyspace to start in.
    pub database: Option<&'a str>,
    /// Whether [`Self::directory`] has `ca.crt`, `tls.crt` and `tls.key`.
    pub has_tls: bool,
    /// A private directory, which gets the [`ClientProgram::files`].
    pub directory: &'a str,
    /// The only statement to run.
    pub statement: Option<&'a str>,
    /// Further arguments for the client.
    pub arguments: &'a [String],
}

impl Session<'_> {
    /// The path of one of the session's files.
    pub(crate) fn path(&self, file: &str) -> String {
        format!("{}/{file}", self.directory)
    }
}

/// A run of the database's own client. Passwords are only in its variables and files.
///
/// The launcher's binary reads it, and may be older than the CLI.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ClientProgram {
    /// The program and its arguments.
    pub command: Vec<String>,
    /// Its further variables.
    pub variables: BTreeMap<String, String>,
    /// The contents of the files in [`Session::directory`], by name.
    pub files: BTreeMap<String, String>,
}

impl ClientProgram {
    pub(crate) fn new(program: &str) -> Self {
        Self { command: vec![program.to_owned()], ..Self::default() }
    }

    pub(crate) fn set(&mut self, variable: &str, value: impl Into<String>) {
        self.variables.insert(variable.to_owned(), value.into());
    }
}

/// Why a session cannot be opened as requested. It has the remedy.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct UnsupportedSession(pub(crate) &'static str);

/// A value in double quotes, for a configuration file with backslash escapes.
pub(crate) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n").replace('\r', r"\r"))
}
