//! The admin report in gossip.

use super::budget::{halve, put_shortened, shorten_list};
use super::{Identities, Report, ReportError, datacenters, parse, scaling};
use crate::admin::{AdminReport, Drain};
use crate::health::{self, MemberHealth};
use crate::keys;
use crate::standby::StandbyReport;
use std::collections::BTreeMap;

impl Report {
    /// As [`Self::to_values`], with the admin and health reports, which get their room before the ring does.
    ///
    /// A ring whose lines do not fit is sent as a set of the `known` identities, if that fits.
    ///
    /// # Errors
    /// As [`Self::to_values`].
    pub fn to_values_among(
        &self,
        known: &Identities,
        admin: Option<&AdminReport>,
        health: Option<&MemberHealth>,
    ) -> Result<BTreeMap<String, String>, ReportError> {
        let mut values = BTreeMap::new();
        if let Some(health) = health {
            let rest = MemberHealth { facts: BTreeMap::new(), ..health.clone() };
            put_shortened(&mut values, health::KEY, rest, shorten_health)?;
            scaling::put_facts(&mut values, &health.facts)?;
        }
        if let Some(admin) = admin {
            let mut admin = admin.clone();
            if let Some(report) = admin.datacenters.take() {
                datacenters::put(&mut values, report)?;
            }
            if let Some(report) = admin.standby.take() {
                put_shortened(&mut values, STANDBY, *report, shorten_standby)?;
            }
            put_shortened(&mut values, keys::ADMIN, admin, shorten)?;
        }
        let mut values = self.add_ring_set(self.add_to_values(values)?, known)?;
        if let Some(health) = health {
            scaling::put_rules(&mut values, &health.rules)?;
        }
        Ok(values)
    }
}

impl AdminReport {
    /// Reads the admin report among a pilot's gossip values, if there is one.
    ///
    /// # Errors
    /// If it is malformed.
    pub fn from_values(values: &BTreeMap<String, String>) -> Result<Option<Self>, ReportError> {
        let Some(text) = values.get(keys::ADMIN) else { return Ok(None) };
        let mut report: Self = parse(keys::ADMIN, text)?;
        report.datacenters = datacenters::read(values)?;
        report.standby = values.get(STANDBY).and_then(|text| parse(STANDBY, text).ok());
        Ok(Some(report))
    }
}

/// The gossip key of [`AdminReport::standby`].
const STANDBY: &str = "standby";

fn shorten_standby(report: &mut StandbyReport) -> bool {
    let of_fence = report.fence_problem.iter_mut().map(|problem| &mut problem.message);
    let of_copy = report.copy.iter_mut().flat_map(|copy| &mut copy.problem);
    let longest = of_fence.chain(of_copy).max_by_key(|text| text.len());
    longest.is_some_and(|text| text.pop().is_some())
}

fn shorten_health(health: &mut MemberHealth) -> bool {
    // They are only history, and other pilots report them too.
    if shorten_list(&mut health.failovers) {
        return true;
    }
    if let Some(settings) = health.tolerance.as_mut().and_then(|tolerance| tolerance.settings.as_mut())
        && settings.differing.len() > 1
    {
        settings.differing.pop();
        return true;
    }
    // The others are reported once the worst is put right.
    if let Some(tolerance) = &mut health.tolerance
        && tolerance.weak_settings.len() > 1
    {
        tolerance.weak_settings.pop();
        return true;
    }
    let weak_settings = health.tolerance.iter_mut().flat_map(|tolerance| &mut tolerance.weak_settings);
    let remedies = weak_settings.map(|setting| &mut setting.remedy);
    let texts = [&mut health.volume_error, &mut health.commit_error, &mut health.response];
    let removal_error = health.old_data.iter_mut().map(|data| &mut data.error);
    let obstacle = health.placement.iter_mut().map(|placement| &mut placement.obstacle);
    let texts = texts.into_iter().chain(removal_error).chain(obstacle).flatten().chain(remedies);
    texts.max_by_key(|text| text.len()).is_some_and(halve) || health.tolerance.take().is_some()
}

/// Texts up to this length are cut only after every note and column is gone.
const SHORT_TEXT: usize = 200;

/// Halves the longest explanation, or drops the last note or column. Returns false if neither is left.
fn shorten(report: &mut AdminReport) -> bool {
    let mut texts = Vec::new();
    if let Drain::Blocked { reason } = &mut report.drain {
        texts.push(reason);
    }
    if let Some(hand_over) = &mut report.hand_over {
        texts.extend(&mut hand_over.error);
    }
    if let Some(archive) = &mut report.archive {
        texts.extend(&mut archive.error);
    }
    if let Some(group) = &mut report.group {
        texts.extend(&mut group.failure);
    }
    texts.extend(&mut report.diverged);
    texts.extend(&mut report.unfit_successor);
    texts.extend(report.tables_at_risk.iter_mut().flat_map(|tables| &mut tables.names));
    if let Some(health) = &mut report.health {
        texts.extend([&mut health.summary, &mut health.problem, &mut health.remedy]);
    }
    texts.extend(report.maintenance.iter_mut().map(|maintenance| &mut maintenance.reason));
    texts.extend(report.conditions.values_mut());
    texts.extend(report.checks.values_mut().flatten());
    let longest = texts.into_iter().max_by_key(|text| text.len());
    let all_are_short = longest.as_ref().is_none_or(|text| text.len() <= SHORT_TEXT);
    if all_are_short && (report.notes.pop().is_some() || report.columns.pop().is_some()) {
        return true;
    }
    longest.is_some_and(halve)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::{Column, MemberRole};
    use crate::report::tests::sample;

    fn primary() -> AdminReport {
        AdminReport { role: Some(MemberRole::Primary), term: Some(3), ..AdminReport::default() }
    }

    #[test]
    fn admin_report_reads_back_and_leaves_the_rest_alone() {
        let report = sample(3);
        let known = Identities::default();
        let mut values = report.to_values_among(&known, Some(&primary()), None).expect("fits");
        assert_eq!(AdminReport::from_values(&values), Ok(Some(primary())));
        values.remove(keys::ADMIN);
        assert_eq!(Ok(values), report.to_values_among(&known, None, None));
    }

    #[test]
    fn role_fits_beside_long_texts_and_a_ring_of_any_size() {
        let mut admin = primary();
        admin.drain = Drain::Blocked { reason: "é".repeat(5_000) };
        admin.columns = vec![Column::new("NAME", "x".repeat(300)); 10];
        admin.notes = vec!["y".repeat(300); 10];
        for members in (100..220).step_by(7) {
            let values = sample(members).to_values_among(&Identities::default(), Some(&admin), None).expect("fits");
            assert!(super::super::budget::bytes(&values) <= keys::MOST_BYTES, "{members} members");
            let read = AdminReport::from_values(&values).expect("valid").expect("present");
            assert_eq!(read.role, Some(MemberRole::Primary));
            assert!(matches!(read.drain, Drain::Blocked { reason } if !reason.is_empty()));
        }
    }

    #[test]
    fn health_report_fits_whatever_its_errors_are() {
        let health = MemberHealth {
            volume: health::VolumeCondition::Hung,
            flush_millis: Some(7_000),
            commit_error: Some("\u{1}".repeat(5_000)),
            ..MemberHealth::default()
        };
        let values = sample(3).to_values_among(&Identities::default(), None, Some(&health.for_gossip()));
        let read = MemberHealth::from_values(&values.expect("fits")).expect("present");
        assert_eq!(read.volume, health::VolumeCondition::Hung);
        assert_eq!(read.flush_millis, Some(10_240));
    }

    #[test]
    fn newer_roles_states_and_fields_are_tolerated() {
        let text = r#"{"role":"witness","drain":{"state":"paused","by":"x"},"due":["rekey"],"later":1}"#;
        let values = BTreeMap::from([(keys::ADMIN.to_owned(), text.to_owned())]);
        let read = AdminReport::from_values(&values).expect("valid").expect("present");
        assert_eq!(read.role, Some(MemberRole::Unknown));
        assert_eq!(read.drain, Drain::Unknown);
    }
}
