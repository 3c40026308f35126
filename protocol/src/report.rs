//! What a pilot says of itself, and how that becomes the small texts gossip carries.

mod admin;
mod among;
mod budget;
mod datacenters;
pub(crate) mod scaling;

pub use among::{Identities, RingSet};

use crate::backup::BackupReport;
use crate::command::CommandName;
use crate::database::{DatabasePhase, Disk, Progress, RingMember, Versions, VolumeState};
use crate::epoch::Epoch;
use crate::id::{ClusterId, DatabaseIdentity, OperationId, PilotId, Uid};
use crate::job::JobsReport;
use crate::keys;
use crate::overview::StatusOverview;
use crate::promise::Promise;
use crate::repair::{RepairState, RepairWish};
use crate::search::SearchReport;
use crate::shared::Shared;
use crate::traffic::Traffic;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

/// Everything that a pilot publishes about itself by gossip.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The pilot's IDs and addresses.
    pub about: About,
    /// The state of its database.
    pub database: DatabaseReport,
    /// The ring as its database sees it, sorted by host ID. Null if the database cannot be queried or the ring is too
    /// large for gossip.
    pub ring: Option<Shared<[RingMember]>>,
    /// Its state in the mesh.
    pub mesh: MeshReport,
    /// The operation in progress, if this pilot is the coordinator.
    pub operation: Option<OperationReport>,
    /// Summaries of its latest decisions, newest last, if it is the coordinator.
    pub why: Vec<Brief>,
    /// Its rack and, if it is the coordinator, the current waits, conditions and progress.
    #[serde(default, skip_serializing_if = "StatusOverview::is_empty")]
    pub overview: StatusOverview,
    /// The jobs it supports, works on and coordinates.
    #[serde(default, skip_serializing_if = "JobsReport::is_empty")]
    pub jobs: JobsReport,
}

/// A one-line summary of a decision, shared by gossip so that every pilot can show it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Brief {
    /// The epoch in which the decision was made.
    pub epoch: Epoch,
    /// The decision's sequence number on the pilot that made it.
    pub number: u64,
    /// The subject, verdict, rule and message in one line.
    pub text: String,
    /// How old the decision was when the coordinator last decided or saw a pilot arrive, in milliseconds. Absent in `/decisions`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age: Option<crate::time::Millis>,
}

impl Brief {
    /// Briefs told at a time.
    pub const TOLD: usize = 4;
    /// Longest text in bytes; longer ones are cut at a character.
    pub const LONGEST: usize = 190;
}

/// A pilot's IDs and addresses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct About {
    /// The UID of its pod.
    pub pod: Uid,
    /// The UID of its PVC, once known.
    pub claim: Option<Uid>,
    /// The ID of its cluster, once it belongs to one.
    pub cluster: Option<ClusterId>,
    /// The address for control connections from other pilots.
    pub stream: SocketAddr,
    /// The address of its HTTP endpoints.
    pub http: SocketAddr,
    /// The IP address of its database.
    pub database: IpAddr,
    /// The database's client port.
    pub client_port: u16,
    /// The hash of the policy in effect.
    pub policy: String,
    /// The pilot's version.
    pub version: String,
}

/// The state of a pilot's database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DatabaseReport {
    /// The lifecycle phase.
    pub phase: DatabasePhase,
    /// The host ID, once known.
    pub identity: Option<DatabaseIdentity>,
    /// What the volume held when it was inspected before the last start.
    pub volume: Option<VolumeState>,
    /// The running database version.
    pub version: Option<String>,
    /// The process ID of the database.
    pub pid: Option<u32>,
    /// Whether all members that it sees have the same schema version.
    pub schema_agreed: Option<bool>,
    /// The highest replication factor of any keyspace. Null if unknown.
    pub replication: Option<u32>,
    /// Whether its settings make clients log in. Absent if that is unknown, or if the database always does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requires_login: Option<bool>,
    /// True if no user data has a second replica. False if some has, or if that is unknown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unreplicated: bool,
    /// Whether all data stays available while this member is down. Null if the database does not report this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dispensable: Option<bool>,
    /// How long tombstones are kept, in seconds (`gc_grace_seconds`). Null if unknown or not applicable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tombstones_kept: Option<u64>,
    /// The progress of data streaming, if any.
    pub streaming: Option<Progress>,
    /// True if the database has not responded for a minute, or not at all in the ten minutes since it started.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hangs: bool,
    /// The size of its data, in bytes.
    pub load: Option<u64>,
    /// The usage of its data volume.
    pub disk: Option<Disk>,
    /// The member's request rate and latency. Absent until they have been measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic: Option<Traffic>,
    /// How many times the database has been started.
    pub starts: u64,
    /// How many times the database has exited unexpectedly.
    pub unintended_ends: u64,
    /// True if the database container is terminating.
    pub terminating: bool,
    /// The decommission that the launcher is running, and whether its command has reported success.
    pub leave: Option<(OperationId, bool)>,
    /// True if the database is waiting for the coordinator's permission to start.
    pub wants_start: bool,
    /// The join or replacement that this member is retrying, and how many of its attempts have failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_joins: Option<(OperationId, u32)>,
    /// The state of the last repair that a coordinator requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair: Option<RepairState>,
    /// The versions of the database and of its data, as far as known.
    #[serde(default)]
    pub versions: Versions,
    /// The cluster's health and this node's part in it. Only OpenSearch and Elasticsearch report this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub search: Option<Box<SearchReport>>,
}

impl DatabaseReport {
    /// Whether a new member can join through this one.
    pub fn accepts_joins(&self) -> bool {
        // A first search manager that waits for a data node cannot serve until one has joined it.
        let awaits_join = self.search.as_ref().is_some_and(|search| search.awaits_data_node);
        awaits_join || matches!(self.phase, DatabasePhase::Serving | DatabasePhase::Leaving)
    }

    /// The version that runs, or that ran last on this data.
    pub fn runs_or_ran(&self) -> Option<&str> {
        self.version.as_deref().or(self.versions.last.as_deref())
    }
}

/// A pilot's state in the mesh.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MeshReport {
    /// Its latest vote.
    pub promise: Option<Promise>,
    /// Whether it is the coordinator or a follower.
    pub role: Role,
    /// Whether its last request to the Kubernetes API was answered.
    pub api: ApiReach,
    /// The pilots whose process it knows to have exited.
    pub ended: Vec<PilotId>,
    /// The pilots whose heartbeat has timed out.
    pub silent: Vec<PilotId>,
    /// The last command that it accepted from a coordinator.
    pub obeyed: Option<(OperationId, CommandName)>,
    /// The repair that it requests, if it is the coordinator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair: Option<RepairWish>,
    /// The IDs of the mesh keys that it accepts. Used for key rotation.
    pub keys: Vec<String>,
}

/// A pilot's role in the mesh.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// The pilot follows the coordinator.
    Follower,
    /// The pilot holds the Lease.
    Coordinator {
        /// The coordinator's epoch.
        epoch: Epoch,
        /// Why the coordinator cannot act, such as a lost majority. Null if it can.
        degraded: Option<String>,
    },
}

/// Whether the Kubernetes API answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ApiReach {
    /// No request has completed since the pilot started.
    Untried,
    /// The last request was answered.
    Reachable,
    /// The last request was not answered.
    Unreachable,
}

/// The operation in progress, as reported by the coordinator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OperationReport {
    /// The operation's name.
    pub operation: OperationId,
    /// The kind of operation, such as `join`, `leave`, `restart` or `replace`.
    pub kind: String,
    /// The name of the pod concerned.
    pub subject: String,
    /// What the operation is doing or waiting for.
    pub step: String,
}

/// Why gossiped texts are no report.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReportError {
    /// A needed key is not there (yet).
    #[error("gossip key `{0}` has not arrived from the peer yet")]
    Missing(&'static str),
    /// A value is not what its key says.
    #[error("gossip key `{key}` has an invalid value ({why}): the peer may be newer than this pilot")]
    Value {
        /// Which key.
        key: String,
        /// What the parser said.
        why: String,
    },
    /// Too large for gossip.
    #[error("the value of gossip key `{key}` has {length} bytes, more than the limit of {most}", most = keys::LONGEST_VALUE)]
    TooLong {
        /// Which key.
        key: String,
        /// Its length.
        length: usize,
    },
}

impl Report {
    /// The texts that gossip carries.
    ///
    /// What would be too long is shortened where that fails closed: of the lives held ended or silent the most relevant
    /// stay (the last coordinator first), texts for people are cut, and a ring that does not fit is not told at all, so
    /// that its database counts as one that cannot be asked.
    ///
    /// # Errors
    /// When what must not be shortened would be too long to be gossiped.
    pub fn to_values(&self) -> Result<BTreeMap<String, String>, ReportError> {
        self.add_to_values(BTreeMap::new())
    }

    /// Adds the report to values that need their room first.
    fn add_to_values(&self, mut values: BTreeMap<String, String>) -> Result<BTreeMap<String, String>, ReportError> {
        put(&mut values, keys::ABOUT, &self.about)?;
        // Both together may not fit one value.
        let mut database = self.database.clone();
        if let Some(search) = database.search.take() {
            budget::put_shortened(&mut values, keys::SEARCH, *search, budget::shorten_search)?;
        }
        if let Some(traffic) = database.traffic.take() {
            put(&mut values, keys::TRAFFIC, &traffic)?;
        }
        put(&mut values, keys::DATABASE, &database)?;
        budget::put_shortened(&mut values, keys::MESH, self.mesh.clone(), budget::shorten_mesh)?;
        budget::put_shortened(&mut values, keys::OPERATION, self.operation.clone(), budget::shorten_operation)?;
        budget::put_shortened(&mut values, keys::WHY, self.why.clone(), budget::shorten_list)?;
        let mut jobs = self.jobs.clone();
        if let Some(mut backup) = jobs.backup.take() {
            budget::put_shortened(&mut values, keys::BACKUPS, backup.coordinated.take(), |all| all.take().is_some())?;
            budget::put_shortened(&mut values, keys::BACKUP, *backup, budget::shorten_backup)?;
        }
        if !jobs.is_empty() {
            budget::put_shortened(&mut values, keys::JOBS, jobs, budget::shorten_jobs)?;
        }
        budget::put_ring(&mut values, self.ring.as_deref())?;
        if !self.overview.is_empty() {
            budget::put_shortened(&mut values, keys::OVERVIEW, self.overview.clone(), StatusOverview::shorten)?;
            budget::drop_overview_if_full(&mut values);
        }
        Ok(values)
    }

    /// Reads what [`Report::to_values`] wrote. Keys it does not know are left alone.
    ///
    /// # Errors
    /// When a key is missing or its value cannot be read.
    pub fn from_values(values: &BTreeMap<String, String>) -> Result<Self, ReportError> {
        let lines: Option<usize> = get(values, keys::RING)?;
        let ring = match lines {
            None => None,
            Some(lines) => {
                let mut ring: Vec<RingMember> = Vec::new();
                for number in 0..keys::MOST_KEYS {
                    if ring.len() >= lines {
                        break;
                    }
                    let key = format!("{}.{number}", keys::RING);
                    let Some(text) = values.get(&key) else {
                        return Err(ReportError::Missing(keys::RING));
                    };
                    let chunk: Vec<String> = parse(&key, text)?;
                    ring.extend(chunk.iter().filter_map(|line| budget::read_line(line)));
                }
                (ring.len() == lines).then(|| RingMember::in_order(ring))
            }
        };
        Self::from_values_with_ring(values, ring)
    }

    /// As [`Self::from_values`], for a caller that has already parsed the ring.
    ///
    /// # Errors
    /// If another value is missing or malformed.
    pub fn from_values_with_ring(
        values: &BTreeMap<String, String>,
        ring: Option<Shared<[RingMember]>>,
    ) -> Result<Self, ReportError> {
        let search = values.get(keys::SEARCH).map(|text| parse(keys::SEARCH, text)).transpose()?;
        let jobs = values.get(keys::JOBS).map(|text| parse(keys::JOBS, text)).transpose()?.unwrap_or_default();
        let backup = values.get(keys::BACKUP).map(|text| parse(keys::BACKUP, text)).transpose()?;
        let coordinated = values.get(keys::BACKUPS).map(|text| parse(keys::BACKUPS, text)).transpose()?.flatten();
        Ok(Self {
            about: get(values, keys::ABOUT)?,
            database: DatabaseReport {
                search,
                traffic: get(values, keys::TRAFFIC).ok(),
                ..get(values, keys::DATABASE)?
            },
            ring,
            mesh: get(values, keys::MESH)?,
            operation: get(values, keys::OPERATION)?,
            why: get(values, keys::WHY)?,
            jobs: JobsReport { backup: backup.map(|own| Box::new(BackupReport { coordinated, ..own })), ..jobs },
            // The rest of the report must stay usable without it.
            overview: get(values, keys::OVERVIEW).unwrap_or_default(),
        })
    }
}

fn put<T: Serialize>(values: &mut BTreeMap<String, String>, key: &str, value: &T) -> Result<(), ReportError> {
    let text =
        serde_json::to_string(value).map_err(|e| ReportError::Value { key: key.to_owned(), why: e.to_string() })?;
    if key.len() + text.len() > keys::LONGEST_VALUE {
        return Err(ReportError::TooLong { key: key.to_owned(), length: key.len() + text.len() });
    }
    values.insert(key.to_owned(), text);
    Ok(())
}

fn get<T: serde::de::DeserializeOwned>(values: &BTreeMap<String, String>, key: &'static str) -> Result<T, ReportError> {
    parse(key, values.get(key).ok_or(ReportError::Missing(key))?)
}

fn parse<T: serde::de::DeserializeOwned>(key: &str, text: &str) -> Result<T, ReportError> {
    serde_json::from_str(text).map_err(|e| ReportError::Value { key: key.to_owned(), why: e.to_string() })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::database::RingStatus;
    use crate::id::{Generation, PilotName};
    use crate::job::{JobAssignment, JobKind, JobState, JobStatus};

    pub(crate) fn sample(members: usize) -> Report {
        Report {
            about: About {
                pod: Uid::new("11111111-2222-3333-4444-555555555555"),
                claim: Some(Uid::new("11111111-2222-3333-4444-666666666666")),
                cluster: Some(ClusterId::new("c-1")),
                stream: "127.0.0.1:7301".parse().expect("valid"),
                http: "127.0.0.1:7300".parse().expect("valid"),
                database: "127.0.0.1".parse().expect("valid"),
                client_port: 9042,
                policy: "abc".into(),
                version: "0.1.0".into(),
            },
            database: DatabaseReport {
                phase: DatabasePhase::Serving,
                identity: Some(DatabaseIdentity::new("a".repeat(36))),
                volume: Some(VolumeState::Empty),
                version: Some("5.0.9".into()),
                pid: Some(1),
                schema_agreed: Some(true),
                replication: Some(3),
                requires_login: None,
                unreplicated: false,
                traffic: None,
                dispensable: None,
                tombstones_kept: None,
                hangs: false,
                streaming: None,
                load: Some(1),
                disk: None,
                starts: 1,
                unintended_ends: 0,
                terminating: false,
                leave: None,
                wants_start: false,
                failed_joins: None,
                repair: None,
                versions: Versions::default(),
                search: None,
            },
            ring: Some(
                (0..members)
                    .map(|n| RingMember {
                        identity: DatabaseIdentity::new(format!("{n:036}")),
                        status: RingStatus::Normal,
                        up: Some(true),
                    })
                    .collect(),
            ),
            mesh: MeshReport {
                promise: Some(Promise {
                    epoch: Epoch(3),
                    holder: PilotId { name: PilotName::parse("c-0").expect("valid"), generation: Generation(5) },
                }),
                role: Role::Follower,
                api: ApiReach::Reachable,
                ended: vec![],
                silent: vec![],
                obeyed: None,
                repair: None,
                keys: vec!["k1".into()],
            },
            operation: None,
            overview: Default::default(),
            why: vec![],
            jobs: JobsReport { supported: vec![JobKind::Cleanup, JobKind::Repair], ..JobsReport::default() },
        }
    }

    #[test]
    fn a_report_of_any_ring_size_reads_back_the_same() {
        for members in [0, 1, 9, 10, 11, 50] {
            let report = sample(members);
            let values = report.to_values().expect("fits");
            assert_eq!(Report::from_values(&values).expect("reads"), report);
        }
    }

    #[test]
    fn a_report_of_150_members_fits_what_gossip_carries() {
        let values = sample(150).to_values().expect("fits");
        let bytes: usize = values.iter().map(|(k, v)| k.len() + v.len()).sum();
        assert!(bytes <= keys::MOST_BYTES, "{bytes}");
        assert!(values.len() <= keys::MOST_KEYS);
        assert_eq!(Report::from_values(&values).expect("reads"), sample(150));
    }

    #[test]
    fn a_ring_that_does_not_fit_is_told_as_one_that_cannot_be_asked_and_the_rest_is_told_all_the_same() {
        let values = sample(400).to_values().expect("fits");
        let bytes: usize = values.iter().map(|(k, v)| k.len() + v.len()).sum();
        assert!(bytes <= keys::MOST_BYTES, "{bytes}");
        let read = Report::from_values(&values).expect("reads");
        assert_eq!(read, Report { ring: None, ..sample(400) });
    }

    #[test]
    fn a_ring_with_a_line_too_long_for_any_value_does_not_hold_the_report_back() {
        let mut report = sample(3);
        let mut ring = report.ring.as_deref().expect("there").to_vec();
        ring[0].identity = DatabaseIdentity::new("x".repeat(keys::LONGEST_VALUE));
        report.ring = Some(ring.into());
        let read = Report::from_values(&report.to_values().expect("fits")).expect("reads");
        assert_eq!(read, Report { ring: None, ..report });
    }

    #[test]
    fn every_status_and_liveness_of_a_ring_line_reads_back_the_same() {
        let mut report = sample(0);
        let all = [
            RingStatus::Joining,
            RingStatus::Normal,
            RingStatus::Leaving,
            RingStatus::Left,
            RingStatus::Shutdown,
            RingStatus::Unknown,
        ];
        report.ring = Some(
            all.into_iter()
                .flat_map(|status| {
                    [Some(true), Some(false), None].map(|up| RingMember {
                        identity: DatabaseIdentity::new("a \"quoted\" one"),
                        status,
                        up,
                    })
                })
                .collect(),
        );
        assert_eq!(Report::from_values(&report.to_values().expect("fits")).expect("reads"), report);
    }

    fn life(n: u64) -> PilotId {
        PilotId {
            name: PilotName::parse(&format!("cassandra-{n}")).expect("valid"),
            generation: Generation(1_764_000_000_000 + n),
        }
    }

    #[test]
    fn a_report_in_a_mass_failure_is_told_with_the_last_coordinator_among_the_lost() {
        let mut report = sample(30);
        report.mesh.promise = Some(Promise { epoch: Epoch(5), holder: life(17) });
        report.mesh.ended = (10..18).map(life).collect();
        report.mesh.silent = (20..28).map(life).collect();
        report.mesh.role = Role::Coordinator {
            epoch: Epoch(5),
            degraded: Some("2 of 30 pilots of the roster promised lately, more than half are needed".repeat(3)),
        };
        report.mesh.obeyed = Some((OperationId::new("12-end-and-return-cassandra-0"), CommandName::DrainForRestart));
        report.mesh.repair = Some(RepairWish {
            before: OperationId::new("13-repair-and-replace-cassandra-10+cassandra-11+cassandra-12"),
            by: life(9).name,
            without: (0..3).map(|n| DatabaseIdentity::new(format!("{n:036}"))).collect(),
        });
        let values = report.to_values().expect("fits");
        assert!(values.iter().all(|(key, value)| key.len() + value.len() <= keys::LONGEST_VALUE));
        let read = Report::from_values(&values).expect("reads");
        assert!(read.mesh.ended.contains(&life(17)));
        assert_eq!(read.mesh.promise, report.mesh.promise);
        assert_eq!(read.mesh.repair, report.mesh.repair);
    }

    #[test]
    fn long_texts_for_people_are_cut_and_hold_nothing_back() {
        let mut report = sample(3);
        report.operation = Some(OperationReport {
            operation: OperationId::new("1-join-c-3"),
            kind: "join".into(),
            subject: "c-3".into(),
            step: "\u{fffd}\"".repeat(900),
        });
        let brief = |number| Brief { epoch: Epoch(1), number, text: "\"".repeat(Brief::LONGEST), age: None };
        report.why = (0..4).map(brief).collect();
        let values = report.to_values().expect("fits");
        assert!(values.iter().all(|(key, value)| key.len() + value.len() <= keys::LONGEST_VALUE));
        let read = Report::from_values(&values).expect("reads");
        assert_eq!(read.why.last(), report.why.last(), "the newest stays");
    }

    #[test]
    fn long_job_texts_are_cut_but_progress_is_kept() {
        let (job, kind, long) = (OperationId::new("cleanup-9"), JobKind::Cleanup, "\u{fffd}".repeat(400));
        let mut report = sample(3);
        let (state, piece, error) = (JobState::Running, Some(long.clone()), Some(long.clone()));
        let own =
            JobStatus { job: job.clone(), kind, state, pieces_done: 1, pieces_total: 3, piece, failures: 2, error };
        report.jobs.own = Some(own);
        let member = Some(life(1).name);
        report.jobs.coordinated =
            Some(JobAssignment { job, kind, member, members_done: 1, members_total: 3, step: long, scope: None });
        let read = Report::from_values(&report.to_values().expect("fits")).expect("reads").jobs;
        assert_eq!(read.own.map(|own| (own.pieces_done, own.failures)), Some((1, 2)));
        assert_eq!(read.coordinated.and_then(|job| job.member), Some(life(1).name));
    }

    #[test]
    fn long_search_texts_are_cut_but_the_facts_are_kept() {
        use crate::search::{Goal, Health, HealthStatus};
        let (mut report, long) = (sample(3), || "\u{fffd}".repeat(400));
        let red_indices = vec![long(), long(), long()];
        let health = Health { status: HealthStatus::Red, unassigned: 7, initializing: 0, relocating: 0, red_indices };
        report.database.search = Some(Box::new(SearchReport {
            health: Some(health),
            due: vec![Goal::Tidy],
            drain_blocked: Some(long()),
            needed_by: Some(long()),
            settings_rejected: Some(long()),
            ..SearchReport::default()
        }));
        let read =
            Report::from_values(&report.to_values().expect("fits")).expect("reads").database.search.expect("kept");
        assert_eq!((read.health.map(|health| health.unassigned), read.due), (Some(7), vec![Goal::Tidy]));
        assert!(read.needed_by.is_some() && read.drain_blocked.is_some_and(|why| !why.is_empty()));
    }

    #[test]
    fn a_ring_that_has_only_arrived_in_part_is_no_ring() {
        let mut values = sample(25).to_values().expect("fits");
        values.remove("ring.1");
        assert!(Report::from_values(&values).is_err());
    }
}
