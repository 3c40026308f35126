//! The changes of a site's role that a user can request.

use crate::assess::activity::{Activity, Conflict, Running};
use protocol::id::PilotName;
use protocol::standby::{Change, Promotion, Site, SiteRole};

/// What a change depends on.
#[derive(Debug, Clone, Default)]
pub(super) struct Facts {
    /// A member whose pilot cannot fence it.
    pub(super) unable: Option<PilotName>,
    pub(super) is_configured: bool,
    pub(super) has_copy: bool,
    pub(super) is_switching: bool,
    pub(super) running: Running,
    /// What a move to a standby would lose.
    pub(super) loss: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error("the pilot of {0} has no log archive: set `backup.destination`")]
    Unable(PilotName),
    #[error("no pod has `follow.archive`: set it, and wait for the rollout")]
    Unconfigured,
    #[error("no serving member has a copy yet: try again a few seconds after `pilot follow status` shows one")]
    NoCopy,
    #[error(transparent)]
    Busy(Conflict),
    #[error("the cluster is already switching to its copy: let it finish, and then move back")]
    Switching,
    #[error("it has handed over to another cluster: if that was never promoted, run `pilot demote --undo` first")]
    OtherSuccessor,
    #[error("the successor is no token of `pilot promote --planned`: copy the command that it prints")]
    BadToken,
    #[error("the cluster is no standby: see `pilot follow status`")]
    NoStandby,
    #[error("the cluster is a standby: promote it, or run `pilot follow cancel` first")]
    Standby,
    #[error("a promotion is under way: wait for it, or run `pilot promote --abort`")]
    Promoting,
    #[error("this site was promoted and takes writes: check that you mean it, and if so, run `pilot demote` first")]
    Serving,
    #[error("a move to the standby {0}")]
    WouldLose(String),
}

const LONGEST_TOKEN: usize = 90;

/// The site after a change, with its old serial.
pub(super) fn apply(site: &Site, change: Change, facts: &Facts) -> Result<Site, Refusal> {
    use SiteRole::{Demoted, Primary, Promoting, Standby};
    let site = site.clone();
    match (change, site.role) {
        (Change::Abort, Promoting) if facts.is_switching => Err(Refusal::Switching),
        (Change::Abort, Promoting | Standby) => Ok(called_off(site)),
        (_, Promoting) => Err(Refusal::Promoting),
        (Change::Abort | Change::Cancel | Change::Promote(_), Primary | Demoted) => Err(Refusal::NoStandby),
        (Change::Demote(_) | Change::Reopen, Standby) => Err(Refusal::Standby),
        (Change::Follow, Standby) => Ok(site),
        (Change::Cancel, Standby) => Ok(Site { role: Demoted, source: None, ..site }),
        (Change::Reopen, Primary | Demoted) => Ok(Site { role: Primary, successor: None, ..site }),
        (Change::Follow, Primary) if site.completed.is_some() => Err(Refusal::Serving),
        (Change::Follow, _) if !facts.is_configured => Err(Refusal::Unconfigured),
        (Change::Follow, _) => {
            check_start(facts, Activity::Standby)?;
            Ok(Site { serial: site.serial, role: Standby, completed: site.completed, ..Site::default() })
        }
        (Change::Demote(successor), _) => {
            check_start(facts, Activity::Demotion)?;
            if let Some(new) = &successor {
                if site.role == Primary
                    && let Some(loss) = &facts.loss
                {
                    return Err(Refusal::WouldLose(loss.clone()));
                }
                let cluster = cluster_of(new).ok_or(Refusal::BadToken)?;
                if site.successor.as_ref().is_some_and(|old| cluster_of(old) != Some(cluster)) {
                    return Err(Refusal::OtherSuccessor);
                }
            }
            Ok(Site { role: Demoted, successor: successor.or(site.successor), ..site })
        }
        (Change::Promote(_), Standby) if !facts.has_copy => Err(Refusal::NoCopy),
        (Change::Promote(goal), Standby) => {
            check_start(facts, Activity::Promotion)?;
            let promotion = Promotion { serial: site.serial, goal, attempts: 0, archived: None };
            Ok(Site { role: Promoting, promotion: Some(promotion), ..site })
        }
    }
}

pub(super) fn called_off(site: Site) -> Site {
    Site { role: SiteRole::Standby, promotion: None, ..site }
}

fn check_start(facts: &Facts, wanted: Activity) -> Result<(), Refusal> {
    if let Some(name) = &facts.unable {
        return Err(Refusal::Unable(name.clone()));
    }
    match facts.running.refusal(wanted) {
        Some(conflict) => Err(Refusal::Busy(conflict)),
        None => Ok(()),
    }
}

fn cluster_of(token: &str) -> Option<&str> {
    let (cluster, serial) = token.rsplit_once('.')?;
    let is_plain = cluster.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    (is_plain && token.len() <= LONGEST_TOKEN && serial.parse::<u64>().is_ok()).then_some(cluster)
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::standby::PromotionGoal;

    const PROMOTE: Change = Change::Promote(PromotionGoal::HandOver);

    fn ready() -> Facts {
        Facts { is_configured: true, has_copy: true, ..Facts::default() }
    }

    fn after(changes: &[Change]) -> Result<Site, Refusal> {
        changes.iter().try_fold(Site::default(), |site, change| {
            Ok(Site { serial: site.serial + 1, ..apply(&site, change.clone(), &ready())? })
        })
    }

    fn demote(token: &str) -> Change {
        Change::Demote(Some(token.to_owned()))
    }

    #[test]
    fn only_reopening_a_demoted_site_lifts_the_fence() {
        let all = [Change::Follow, Change::Cancel, PROMOTE, Change::Abort, demote("a.1"), Change::Reopen];
        for role in [SiteRole::Demoted, SiteRole::Standby, SiteRole::Promoting] {
            for change in &all {
                let result = apply(&Site { role, ..Site::default() }, change.clone(), &ready());
                let opens = result.is_ok_and(|site| !site.is_fenced());
                assert_eq!(opens, role == SiteRole::Demoted && *change == Change::Reopen, "{role:?} {change:?}");
            }
        }
    }

    #[test]
    fn source_hands_over_to_one_cluster() {
        assert_eq!(after(&[demote("a.1"), Change::Demote(None), demote("b.1")]), Err(Refusal::OtherSuccessor));
        assert_eq!(after(&[demote("a.1"), demote("a.4")]).unwrap().successor.as_deref(), Some("a.4"));
        assert_eq!(after(&[demote("west")]), Err(Refusal::BadToken));
    }

    #[test]
    fn token_of_an_aborted_promotion_is_not_used_again() {
        let first = after(&[Change::Follow, PROMOTE]).unwrap();
        let second = after(&[Change::Follow, PROMOTE, Change::Abort, PROMOTE]).unwrap();
        assert_ne!(first.token("a").unwrap(), second.token("a").unwrap());
    }

    #[test]
    fn promoted_site_follows_only_once_it_is_demoted() {
        let promoted = Site { completed: Some(2), ..Site::default() };
        assert_eq!(apply(&promoted, Change::Follow, &ready()), Err(Refusal::Serving));
        let demoted = Site { role: SiteRole::Demoted, ..promoted };
        assert_eq!(apply(&demoted, Change::Follow, &ready()).unwrap().completed, Some(2));
    }

    #[test]
    fn move_that_would_lose_rows_is_refused_but_a_plain_fence_is_not() {
        let facts = Facts { loss: Some("would lose rows".to_owned()), ..ready() };
        assert!(matches!(apply(&Site::default(), demote("a.1"), &facts), Err(Refusal::WouldLose(_))));
        assert!(apply(&Site::default(), Change::Demote(None), &facts).is_ok());
    }

    #[test]
    fn switch_cannot_be_aborted() {
        let site = after(&[Change::Follow, PROMOTE]).unwrap();
        assert_eq!(apply(&site, Change::Abort, &Facts { is_switching: true, ..ready() }), Err(Refusal::Switching));
    }
}
