//! Items that only pilotmesh's own crates use. **Unstable:** any release may change them.

pub use crate::assess::activity::{Activity, Admission, Conflict, Explanation, RestorePhase, Running, admit};
pub use crate::assess::clients::OutOfService;
pub use crate::assess::departures::member_token;
pub use crate::assess::only_copies::OnlyCopies;
pub use crate::assess::rack_restart::{further_evictions, may_have_raised_budget, set_budget_raised_for};
pub use crate::assess::regroup::LOGIN_REFUSED;
pub use crate::assess::replicas::{Replicas, SingleCopies, own_data_note};
pub use crate::assess::tolerance::{tolerated_failures, too_few_replicas, too_few_voters};
pub use crate::automation::sizes::least_voters;
pub use crate::automation::status::{is_rule_due, rule_statuses};
pub use crate::database::families::FAMILIES;
pub use crate::job::backup::automatic::{is_automatic as is_automatic_backup, protection_report};
pub use crate::job::backup::mark::{InvalidMark, format_mark, parse_mark, target_flag};
pub use crate::job::backup::outcome::AFTER_FENCE;
pub use crate::operation::restart::{TWO_BUDGETS, pods_to_update};
pub use crate::policy::automation::measure::{Measure, NOT_FILLING_HOURS};
pub use crate::policy::automation::rule::{CpuStep, Growth, ScaleRule, Step, Truth};
pub use crate::policy::automation::sample::{LocalTime, MemberSample, Members, Sample};
pub use crate::policy::automation::short_forms::{has_rules, scale_rules, wanted_measures, written_rules};
pub use crate::policy::automation::timers::RuleTimers;
pub use crate::policy::backup_exclusions::backup_exclusions;
pub use crate::policy::json_settings::{changed_json_settings, json_settings};
pub use crate::policy::protection::{drill_queries, drill_schedule};
pub use crate::policy::rollout_unit::rolls_by_rack;
pub use crate::policy::scaling::{
    Bytes, Cooldown, Cooldowns, Cpu, GrowthStep, Millicores, Target, Volumes, cooldown, local_time,
};
pub use crate::reconcile::conditions::{
    CERTIFICATE_NOT_RENEWED, DATABASE_CRASHING, IMPORT_BLOCKED, IMPORT_CONDITIONS, IMPORTED, IMPORTING,
    MESSAGE_TOO_LONG, PASSWORD_NOT_APPLIED, SOURCE_WRITTEN, USERS_NOT_APPLIED, USERS_NOT_LOCKED,
};
pub use crate::reconcile::restarted_pilot::RestartedPilot;
pub use crate::reconcile::sidecar::{PILOT_OF_REVISION, has_pilot_image, runs_pilot_image};
pub use crate::world::automation::GROWN_AT;
pub use crate::world::declared_size::MEMBERS;
pub use crate::world::measures::{has_measure, most_members, rule_objection, unshared_load};

pub mod copies {
    pub use crate::assess::copies::*;
}

pub mod down {
    pub use crate::assess::downtime::*;
}

pub mod health {
    pub use crate::health::*;
}

pub mod resize {
    pub use crate::plan::pod_patch::{PodChange, PodPatch, assume, pod_patch};
    pub use crate::world::amounts::{AMOUNTS, Amount, Amounts, CONTAINER, Container, MEMORY_LOWERED, RESIZE};
    pub use crate::world::resize::{CPU_BY_RULE, CPU_CHANGED_AT, ResizeRefusal, lacking_resources, set_refusals};
}
