//! Keeps a member that is sick or behind from being elected, and a sick one from throttling the primary.
//!
//! Members exchange their weights at each view change, and their flow control modes every second.

use super::LiveError;
use crate::sql::{Connection, literal};
use driver_core::volume::{ORDINARY, Volume, if_found};
use protocol::health::MemberHealth;
use serde::{Deserialize, Serialize};
use std::io;
use std::path::Path;

/// A file in the configuration directory with the user's values, for as long as they are overridden. It outlives the pilot.
const SAVED: &str = "saved-weight";
const READ: &str = "SELECT @@group_replication_member_weight, @@group_replication_flow_control_mode";

/// How well a member could serve as the primary, best first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fitness {
    #[default]
    Fit,
    /// It lags, or its volume is nearly full.
    Impaired,
    Sick,
}

impl Fitness {
    pub(super) fn of(health: &MemberHealth) -> Self {
        if health.volume.is_sick() {
            Self::Sick
        } else if health.nearly_full {
            Self::Impaired
        } else {
            Self::Fit
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Variables {
    weight: u64,
    flow_control: String,
}

impl Variables {
    /// Takes over each current value that cannot be an override, because the user has set it since.
    fn updated(self, current: Self) -> Self {
        Self {
            weight: if current.weight <= self.weight.min(1) { self.weight } else { current.weight },
            flow_control: if current.flow_control == "DISABLED" { self.flow_control } else { current.flow_control },
        }
    }

    fn adjusted(self, fitness: Fitness) -> Self {
        match fitness {
            Fitness::Fit => self,
            // Flow control is what lets a lagging member catch up.
            Fitness::Impaired => Self { weight: self.weight.min(1), ..self },
            Fitness::Sick => Self { weight: 0, flow_control: "DISABLED".to_owned() },
        }
    }
}

/// Sets the server's variables. It refuses that during an election, and while replication starts or stops.
pub(super) async fn apply(config: &Path, connection: &mut Connection, fitness: Fitness) -> Result<(), LiveError> {
    let directory = Volume::new(config);
    let path = config.join(SAVED);
    let saved: Option<Variables> = match if_found(directory.read(&path, 256))? {
        Some(json) => Some(serde_json::from_slice(&json).map_err(io::Error::from)?),
        None if fitness == Fitness::Fit => return Ok(()),
        None => None,
    };
    let row = super::read::only_row(connection, READ).await?;
    let mut own = Variables { weight: row.number(0).unwrap_or(0), flow_control: row.text(1).to_owned() };
    if let Some(saved) = saved.clone() {
        own = saved.updated(own);
    }
    if saved.as_ref() != Some(&own) {
        directory.replace(&path, &serde_json::to_vec(&own).map_err(io::Error::from)?, ORDINARY)?;
    }
    let Variables { weight, flow_control } = own.adjusted(fitness);
    connection.execute(&format!("SET GLOBAL group_replication_flow_control_mode = {}", literal(&flow_control))).await?;
    connection.execute(&format!("SET GLOBAL group_replication_member_weight = {weight}")).await?;
    tracing::info!(?fitness, weight, flow_control, "changed the member's election weight");
    if fitness == Fitness::Fit {
        directory.remove_file(&path)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables(weight: u64, flow_control: &str) -> Variables {
        Variables { weight, flow_control: flow_control.to_owned() }
    }

    #[test]
    fn only_a_sick_member_leaves_flow_control() {
        assert_eq!(variables(70, "QUOTA").adjusted(Fitness::Fit), variables(70, "QUOTA"));
        assert_eq!(variables(70, "QUOTA").adjusted(Fitness::Impaired), variables(1, "QUOTA"));
        assert_eq!(variables(70, "QUOTA").adjusted(Fitness::Sick), variables(0, "DISABLED"));
    }

    #[test]
    fn value_that_the_user_sets_meanwhile_is_kept() {
        assert_eq!(variables(70, "QUOTA").updated(variables(0, "DISABLED")), variables(70, "QUOTA"));
        assert_eq!(variables(70, "DISABLED").updated(variables(90, "QUOTA")), variables(90, "QUOTA"));
    }

    #[test]
    fn weight_is_never_raised() {
        assert_eq!(variables(0, "QUOTA").adjusted(Fitness::Impaired).weight, 0);
    }
}
