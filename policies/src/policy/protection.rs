//! The settings of the `backup` section for drills, retention tiers and old data.

use super::Policy;
use super::json_settings::JsonSetting;
use super::read::Reader;
use super::recurrence::Recurrence;
use super::schedule::Schedule;
use super::setting::{Bounds, Field, Kind, Setting};
use super::text::{Syntax, TextField};
use protocol::backup::retention::Tier;
use serde_json::json;
use std::time::Duration;

pub(super) const QUERIES: &str = "spec.backup.drillQueries";
pub(super) const MAX_QUERIES: usize = 16;
pub(super) const MAX_QUERY_BYTES: usize = 1000;

const QUERIES_DOC: &str = "Read-only queries that a drill runs on the restored copy, unless its request has its own. A query \
    fails the drill if it returns an error, no row or false.";

pub(super) const DRILL_QUERIES: JsonSetting = JsonSetting {
    path: QUERIES,
    doc: QUERIES_DOC,
    kind: || format!("list of at most {MAX_QUERIES} queries of up to {MAX_QUERY_BYTES} bytes"),
    schema: || {
        let query = json!({ "type": "string", "minLength": 1, "maxLength": MAX_QUERY_BYTES });
        json!({ "type": "array", "maxItems": MAX_QUERIES, "items": query })
    },
    get: |policy| json!(policy.protection.drill_queries),
    read: Reader::drill_queries,
};

pub(super) const DRILL_SCHEDULE: Setting = Setting {
    path: "spec.backup.drillSchedule",
    doc: &[
        " When one member rehearses the restore of the newest backup. If empty, that is on Sundays at 04:00, provided that its",
        " volume has room. With `never`, drills run only on request.",
    ],
    kind: Kind::Text(TextField {
        syntax: Recurrence::NAME,
        example: Recurrence::EXAMPLE,
        get: |policy| policy.protection.drill_schedule.write(),
        set: |policy, text| Syntax::read(text).map(|read| policy.protection.drill_schedule = read),
    }),
};

pub(super) const KEEP_OLD_DATA_FOR: Setting = Setting {
    path: "spec.backup.keepOldDataFor",
    doc: &[
        " How long the data that a restore, recovery or join has moved aside stays on a volume. It is removed only while all",
        " members serve and a newer backup exists. If empty, it stays until you run `pilot old-data remove`. The data of a",
        " member that was decommissioned in good order is always removed once its volume's new member serves.",
    ],
    kind: Kind::Text(TextField {
        syntax: Duration::NAME,
        example: Duration::EXAMPLE,
        get: |policy| policy.protection.keep_old_data_for.write(),
        set: |policy, text| Syntax::read(text).map(|read| policy.protection.keep_old_data_for = read),
    }),
};

pub(super) const KEEP_WEEKLY: Setting = Setting {
    path: "spec.backup.keepWeekly",
    doc: &[
        " For how many weeks the first backup of each is kept, without the log after it. 0 adds no more, and deletes none.",
        "",
        " Raising it uses more storage.",
        "",
        " Source: off, because the need depends on your audit rules. The limit of five years keeps the cluster state small.",
    ],
    kind: Kind::Count(Field {
        bounds: Bounds { min: 0, default: 0, max: 260 },
        get: |policy| policy.protection.keep_weekly,
        slot: |policy| &mut policy.protection.keep_weekly,
    }),
};

pub(super) const KEEP_MONTHLY: Setting = Setting {
    path: "spec.backup.keepMonthly",
    doc: &[
        " For how many months the first backup of each is kept, without the log after it. 0 adds no more, and deletes none.",
        "",
        " Raising it uses more storage.",
        "",
        " Source: off, because the need depends on your audit rules. The limit of 20 years keeps the cluster state small.",
    ],
    kind: Kind::Count(Field {
        bounds: Bounds { min: 0, default: 0, max: 240 },
        get: |policy| policy.protection.keep_monthly,
        slot: |policy| &mut policy.protection.keep_monthly,
    }),
};

pub(super) const KEEP_YEARLY: Setting = Setting {
    path: "spec.backup.keepYearly",
    doc: &[
        " For how many years the first backup of each is kept, without the log after it. 0 adds no more, and deletes none.",
        "",
        " Raising it uses more storage.",
        "",
        " Source: off, because the need depends on your audit rules. The limit of 100 years keeps the cluster state small.",
    ],
    kind: Kind::Count(Field {
        bounds: Bounds { min: 0, default: 0, max: 100 },
        get: |policy| policy.protection.keep_yearly,
        slot: |policy| &mut policy.protection.keep_yearly,
    }),
};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ProtectionPolicy {
    pub(crate) drill_schedule: Recurrence,
    pub(super) drill_queries: Vec<String>,
    pub(super) excluded: Vec<String>,
    pub(crate) keep_old_data_for: Option<Duration>,
    keep_weekly: u32,
    keep_monthly: u32,
    keep_yearly: u32,
}

impl ProtectionPolicy {
    /// Each tier, with the number of its periods to keep.
    pub(crate) fn tiers(&self) -> impl Iterator<Item = (Tier, u32)> + use<> {
        let weekly = (Tier::Weekly, self.keep_weekly);
        let monthly = (Tier::Monthly, self.keep_monthly);
        let yearly = (Tier::Yearly, self.keep_yearly);
        [weekly, monthly, yearly].into_iter()
    }
}

/// When drills start, if the policy names the times.
pub fn drill_schedule(policy: &Policy) -> Option<Schedule> {
    policy.protection.drill_schedule.written(&policy.backup.time_zone)
}

impl Policy {
    /// The policy as it is shown without a login. A drill's query may quote data.
    #[must_use]
    pub fn without_queries(&self) -> Self {
        let mut shown = self.clone();
        shown.protection.drill_queries.fill(protocol::backup::drill::WITHHELD.to_owned());
        shown
    }
}

/// `backup.drillQueries`.
pub fn drill_queries(policy: &Policy) -> &[String] {
    &policy.protection.drill_queries
}
