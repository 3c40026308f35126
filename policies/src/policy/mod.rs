//! The policy as meant: how pilots may act, typed and valid.
//!
//! A [`Policy`] comes from [`Policy::parse`], which reports every fault of a file together, from a [`Preset`], or from
//! [`Policy::default`], which is the balanced preset.

pub mod automation;
mod backup;
pub mod fault;
pub mod file;
pub mod health;
mod json_settings;
mod limits;
mod maintenance;
mod read;
pub mod recurrence;
pub mod reference;
pub mod replace;
pub mod rollout_unit;
mod rules;
pub mod scaling;
pub mod schedule;
mod sections;
pub mod setting;
pub mod text;
pub mod yaml;

pub use backup::*;
pub use limits::{Limits, Roll};
pub use maintenance::*;
pub use read::{MAX_NAME_CHARS, nearest};
pub use rules::{RULES, Rule};
pub use sections::*;

use crate::policy::fault::Faults;
use crate::policy::setting::{Applies, SECTIONS, Value, all};
use derive_more::Display;
use serde::Serialize;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// The `apiVersion` of a policy file.
pub const API_VERSION: &str = "pilotmesh.io/v1alpha1";

/// The `kind` of a policy file.
pub const KIND: &str = "ClusterPolicy";

/// Names that the design knows and this version does not build yet, with what they will be for: refused, never ignored.
pub const UNSUPPORTED: &[(&str, &str)] = &[
    ("spec.restore", "restores"),
    ("spec.cleanup", "cleanup after scaling out"),
    ("spec.upgrade", "database upgrade settings"),
    ("spec.volumes", "volume settings"),
];

const MINIMUM: &str = "spec.scale.bounds.min";
const CPU_MAX: &str = "spec.scale.cpu.max";
const VOLUMES_MAX: &str = "spec.scale.volumes.max";

/// How pilots may act.
#[derive(Debug, Clone)]
pub struct Policy {
    /// What its author calls it. It changes nothing that a pilot does and so is not part of the hash.
    pub name: String,
    /// How pilots hear of each other.
    pub gossip: Gossip,
    /// Who coordinates.
    pub election: Election,
    /// What a pilot does about its own database's process.
    pub restart: Restart,
    /// How far and how quickly the size may change.
    pub scale: Scale,
    /// How members are restarted to a changed template.
    pub rollout: Rollout,
    /// When maintenance may start.
    pub windows: Windows,
    /// When and how tables are repaired.
    pub repair: Repair,
    /// When jobs pause.
    pub jobs: Jobs,
    /// When backups are taken, and how long they are kept.
    pub backup: Backup,
    /// When a volume is sick, and what its pilot does then.
    pub health: health::HealthPolicy,
    /// When a member that stays down gets a spare.
    pub replace: replace::ReplacePolicy,
    /// Which settings the file gave, as opposed to those that have their default.
    written: BTreeSet<&'static str>,
    /// See [`Self::all_rules`]. They are compiled once, when the file is read.
    all_rules: Vec<automation::ScaleRule>,
}

/// The balanced preset.
impl Default for Policy {
    fn default() -> Self {
        Self {
            name: Preset::Balanced.name().to_owned(),
            gossip: Gossip::default(),
            election: Election::default(),
            restart: Restart::default(),
            scale: Scale::default(),
            rollout: Rollout::default(),
            windows: Windows::default(),
            repair: Repair::default(),
            jobs: Jobs::default(),
            backup: Backup::default(),
            health: health::HealthPolicy::default(),
            replace: replace::ReplacePolicy::default(),
            written: BTreeSet::new(),
            all_rules: Vec::new(),
        }
    }
}

/// Equal in name and meaning. Only for `scale.bounds.min` does it matter whether the default was written.
impl PartialEq for Policy {
    fn eq(&self, other: &Self) -> bool {
        let Self {
            name,
            gossip,
            election,
            restart,
            scale,
            rollout,
            windows,
            repair,
            jobs,
            backup,
            health,
            replace,
            written: _,
            all_rules: _,
        } = self;
        *name == other.name
            && *gossip == other.gossip
            && *election == other.election
            && *restart == other.restart
            && *scale == other.scale
            && *rollout == other.rollout
            && *windows == other.windows
            && *repair == other.repair
            && *jobs == other.jobs
            && *backup == other.backup
            && *health == other.health
            && *replace == other.replace
            && self.has_written_minimum() == other.has_written_minimum()
    }
}

impl Eq for Policy {}

impl Policy {
    /// Reads a policy file; `source` is what to call it in faults.
    ///
    /// What the file does not set has its default. Fails with *all* faults of the file, each with its place, in the order
    /// of the file; where the text is not YAML at all, with that one.
    pub fn parse(text: &str, source: &str) -> Result<Self, Faults> {
        read::parse(text, source)
    }

    /// Reads the `spec` of a policy that stands in another document: the policy, and all that is wrong with it.
    ///
    /// With any fault the policy is not to be used. Faults are named from `spec` on, as in a file of its own.
    pub fn parse_spec(node: &crate::policy::file::Node) -> (Self, Vec<crate::policy::fault::Fault>) {
        read::spec(node)
    }

    /// A short name for what the policy means: equal for files that differ in comments, order, notation or name only.
    ///
    /// Defaults are part of it, so a file that leaves a setting out gets another hash when a version changes that default.
    pub fn hash(&self) -> PolicyHash {
        let mut sha = Sha256::new();
        for setting in all().filter(|setting| setting.is_used_in(self)) {
            let value = match setting.value(self) {
                Value::Duration(duration) => duration.as_millis().to_string(),
                Value::Count(number) => number.to_string(),
                Value::Decimal(number) => number.to_string(),
                Value::Text(text) => text.as_str().to_owned(),
            };
            sha.update(setting.path);
            sha.update("=");
            sha.update(value);
            sha.update("\n");
        }
        for rule in &self.scale.rules {
            sha.update(rule.to_json().to_string());
        }
        for (path, value) in self.changed_json_settings() {
            sha.update(format!("{path}={value}\n"));
        }
        PolicyHash(sha.finalize().iter().take(6).map(|byte| format!("{byte:02x}")).collect())
    }

    /// The settings that would change if `other` took this policy's place. Compare [`Self::all_rules`] and
    /// [`Self::json_settings`] separately.
    pub fn diff(&self, other: &Self) -> Vec<Change> {
        all()
            .filter_map(|setting| {
                let (from, to) = (setting.value(self), setting.value(other));
                (from != to).then(|| Change { path: setting.path, from, to, applies: setting.applies() })
            })
            .collect()
    }

    /// Every setting with its value, its default, and whether the file set it.
    pub fn explain(&self) -> Vec<Explained> {
        all()
            .map(|setting| Explained {
                path: setting.path,
                value: setting.value(self),
                default: setting.default(),
                written: self.written.contains(setting.path),
                applies: setting.applies(),
                doc: setting.doc.iter().map(|line| line.trim()).collect::<Vec<_>>().join("\n"),
            })
            .collect()
    }

    /// The policy as it is shown without a login. A drill's query may quote data.
    #[must_use]
    pub fn without_queries(&self) -> Self {
        let mut shown = self.clone();
        shown.backup.drill_queries.fill(protocol::backup::drill::WITHHELD.to_owned());
        shown
    }

    /// Whether the user has chosen `scale.bounds.min`. The cluster then goes down to it, even if that gives up the failover.
    pub(crate) fn has_written_minimum(&self) -> bool {
        self.written.contains(MINIMUM) || self.scale.bounds.min != SCALE_MIN.default
    }

    /// The policy as a file that parses to an equal policy. It omits the defaults of settings that the previous release may reject.
    pub fn to_yaml(&self) -> String {
        let mut yaml =
            format!("apiVersion: {API_VERSION}\nkind: {KIND}\nmetadata:\n  name: \"{}\"\nspec:\n", self.name);
        let is_printed = |setting: &setting::Setting| match setting.path {
            // Written out, the default would let the cluster fall below three members.
            MINIMUM => self.has_written_minimum(),
            // Even if it is empty, because the section's other settings need it.
            VOLUMES_MAX => self.scale.volumes != scaling::Volumes::default(),
            CPU_MAX => self.scale.cpu != scaling::Cpu::default(),
            _ => setting.is_used_in(self),
        };
        for section in SECTIONS {
            let mut lines = Vec::new();
            for setting in section.settings {
                if is_printed(setting) {
                    lines.push((setting.name(), format!(" {}", setting.value(self))));
                }
            }
            for setting in json_settings::in_section(section.path) {
                let value = (setting.get)(self);
                if value != setting.default() {
                    lines.push((setting.name(), format!(" {value}")));
                }
            }
            let rules = if section.path == Scale::SECTION.path { self.scale.rules.as_slice() } else { &[] };
            if !rules.is_empty() {
                lines.push(("rules", rules.iter().map(|rule| format!("\n      - {}", rule.to_json())).collect()));
            }
            if lines.is_empty() {
                continue;
            }
            let depth = section.path.matches('.').count();
            push_line(&mut yaml, depth, section.path.rsplit('.').next().unwrap_or(section.path), "");
            for (name, value) in lines {
                push_line(&mut yaml, depth + 1, name, &value);
            }
        }
        yaml
    }
}

fn push_line(yaml: &mut String, depth: usize, name: &str, value: &str) {
    for _ in 0..depth {
        yaml.push_str("  ");
    }
    yaml.push_str(name);
    yaml.push(':');
    yaml.push_str(value);
    yaml.push('\n');
}

/// Twelve hexadecimal digits that name what a policy means.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Display)]
#[serde(transparent)]
pub struct PolicyHash(String);

impl PolicyHash {
    /// The digits.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// One setting that differs between two policies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Display)]
#[display("{path} from {from} to {to}, {applies}")]
pub struct Change {
    /// Which setting.
    pub path: &'static str,
    /// What it was.
    pub from: Value,
    /// What it becomes.
    pub to: Value,
    /// When.
    pub applies: Applies,
}

/// One setting as it is in force.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Explained {
    /// Which setting.
    pub path: &'static str,
    /// What it is.
    pub value: Value,
    /// What it is where the file does not say.
    pub default: Value,
    /// Whether the file says.
    pub written: bool,
    /// When a change takes effect.
    pub applies: Applies,
    /// What it means, what raising it costs, and where the number comes from.
    pub doc: String,
}

/// The policies that we ship for users to start from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Preset {
    /// For data that matters more than minutes, and networks that are not to be trusted.
    Cautious,
    /// The defaults.
    Balanced,
    /// For quick and quiet networks, and for trying things out.
    Swift,
}

impl Preset {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Cautious, Self::Balanced, Self::Swift];

    /// Its name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Cautious => "cautious",
            Self::Balanced => "balanced",
            Self::Swift => "swift",
        }
    }

    /// Its file, with the reasoning for each number.
    pub const fn text(self) -> &'static str {
        match self {
            Self::Cautious => include_str!("../../presets/cautious.yaml"),
            Self::Balanced => include_str!("../../presets/balanced.yaml"),
            Self::Swift => include_str!("../../presets/swift.yaml"),
        }
    }

    /// The preset read. A preset with a fault is a fault of ours; tests read all of them.
    pub fn policy(self) -> Result<Policy, Faults> {
        Policy::parse(self.text(), &format!("{}.yaml", self.name()))
    }
}
