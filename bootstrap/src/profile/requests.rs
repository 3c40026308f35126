//! Input that asks for passwords or TLS by other means than the pilot's, which would leave the cluster open.
//!
//! `pilot render`, `pilot inject`, the chart and the drivers all judge by the profile's one table.

use super::Profile;
use super::rules::matches;
use serde::Serialize;

/// The names under which a value is a command line.
const COMMAND_LINES: &str = ".*(OPTS|OPTIONS)|jvmOptions|command|args";

/// What a user can ask for. It is serialized as the field of the spec that provides it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum Protection {
    /// Password authentication.
    #[serde(rename = "authentication")]
    Passwords,
    /// TLS for clients.
    #[serde(rename = "tls.client")]
    ClientTls,
    /// TLS between members.
    #[serde(rename = "tls.internode")]
    InternodeTls,
}

impl Protection {
    pub(crate) const ALL: [Self; 3] = [Self::Passwords, Self::ClientTls, Self::InternodeTls];

    /// The field of the spec that provides it.
    #[must_use]
    pub fn field(self) -> &'static str {
        match self {
            Self::Passwords => "authentication",
            Self::ClientTls => "tls.client",
            Self::InternodeTls => "tls.internode",
        }
    }
}

/// A row of the table. The first row whose `names` match decides.
#[derive(Serialize)]
pub(crate) struct Request {
    /// A pattern for variables, settings, JVM properties, keystore entries and mount paths.
    pub(crate) names: &'static str,
    /// A pattern for the values that ask for nothing.
    pub(crate) unless: &'static str,
    pub(crate) needs: Protection,
}

/// A name with its value, and the assignments within that value if it is a command line.
pub(crate) fn assignments<'a>(name: &'a str, value: Option<&'a str>) -> Vec<(&'a str, Option<&'a str>)> {
    let mut all = vec![(name, value)];
    let Some(line) = value.filter(|_| matches(COMMAND_LINES, name)) else { return all };
    for word in line.split_whitespace() {
        let Some((name, value)) = word.split_once('=') else { continue };
        let name = name.trim_start_matches(['"', '\'']);
        let name = name.strip_prefix("-D").or(name.strip_prefix("-E")).unwrap_or(name);
        all.push((name, Some(value.trim_matches(['"', '\'', ';']))));
    }
    all
}

impl Profile {
    /// What this variable, setting, keystore entry or mount path asks for beyond `provided`, with the name that asks.
    ///
    /// A value that is not known, such as one from a Secret, counts as a request.
    #[must_use]
    pub fn unmet_requests<'a>(
        &self,
        name: &'a str,
        value: Option<&'a str>,
        provided: &[Protection],
    ) -> Vec<(&'a str, Protection)> {
        let mut unmet = Vec::new();
        for (name, value) in assignments(name, value) {
            let Some(row) = self.rules.requests.iter().find(|row| matches(row.names, name)) else { continue };
            let is_off = value.is_some_and(|value| matches(row.unless, value));
            if !is_off && !provided.contains(&row.needs) {
                unmet.push((name, row.needs));
            }
        }
        unmet
    }
}
