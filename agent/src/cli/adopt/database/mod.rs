//! What is checked in each database's running servers, and the work on the volume of a single one.

mod etcd;
mod mongodb;
mod mysql;
mod postgresql;

use super::object::Objects;
use super::plan::Plan;
use bootstrap::inject::survey::Survey;
use futures_util::future::BoxFuture;
use serde_json::Value;
use std::net::SocketAddr;

const ALL: [&Tasks; 3] = [&mongodb::TASKS, &mysql::TASKS, &postgresql::TASKS];
const CLUSTERS: [&Members; 2] = [&etcd::MEMBERS, &mongodb::MEMBERS];

/// The line that a [`superuser_check`] prints for a superuser.
pub(super) const IS_SUPERUSER: &str = "granted";

/// How a running server is compared with the plan.
#[derive(Clone, Copy)]
pub(super) enum Check {
    /// Shell functions that follow `check.sh`, the one to call, and a program that they get as `PROGRAM`.
    Script { functions: &'static str, entry: &'static str, program: &'static str },
    /// A client of this port, which gets the address that leads there.
    Client { port: u16, problems: for<'a> fn(SocketAddr, &'a Plan, &'a Objects) -> BoxFuture<'a, Vec<String>> },
}

impl Check {
    /// The pods' subresource that it needs.
    pub(super) fn subresource(self) -> &'static str {
        match self {
            Self::Script { .. } => "exec",
            Self::Client { .. } => "portforward",
        }
    }
}

/// A database whose servers form a cluster already, and no longer start through their image's entry point.
pub(super) struct Members {
    database: &'static str,
    /// The volume with the certificate that they present to each other.
    pub(super) certificate: &'static str,
    check: Check,
}

pub(super) struct Tasks {
    database: &'static str,
    /// The functions that `check.sh` calls.
    check: &'static str,
    /// The functions that `prelude.sh` calls.
    pub(super) script: &'static str,
    /// A statement for `pilot connect`, which prints [`IS_SUPERUSER`] if the login is one.
    superuser_check: &'static str,
    /// Present if the tasks apply only to a standalone server, which they convert.
    pub(super) replication: Option<Replication>,
}

/// The server's flags for the cluster's name and for the members' key file.
pub(super) struct Replication {
    pub(super) name_flag: &'static str,
    pub(super) key_flag: &'static str,
    /// What changes for clients.
    pub(super) note: &'static str,
}

impl Tasks {
    /// What `prepare` does.
    pub(super) fn purpose(&self) -> &'static str {
        match self.replication {
            Some(_) => "turn on replication, while no client can connect",
            None => "give the directories above the data to the server's user",
        }
    }
}

pub(super) fn tasks(survey: &Survey) -> Option<&'static Tasks> {
    let tasks = ALL.into_iter().find(|tasks| tasks.database == survey.profile.name)?;
    (tasks.replication.is_some() == survey.needs.replication).then_some(tasks)
}

/// There is one for each database whose adopted StatefulSet can move to the chart.
pub(super) fn superuser_check(set: &Value) -> Option<&'static str> {
    let name = bootstrap::database::of_stateful_set(set).name;
    ALL.into_iter().find(|tasks| tasks.database == name).map(|tasks| tasks.superuser_check)
}

pub(super) fn members(survey: &Survey) -> Option<&'static Members> {
    let members = CLUSTERS.into_iter().find(|members| members.database == survey.profile.name)?;
    (!survey.needs.replication).then_some(members)
}

/// There is none for a database that keeps its entry point, and with it its passwords, ports and certificates.
pub(super) fn check(survey: &Survey) -> Option<Check> {
    match tasks(survey) {
        Some(tasks) => Some(Check::Script { functions: tasks.check, entry: "check_server", program: "" }),
        None => members(survey).map(|members| members.check),
    }
}
