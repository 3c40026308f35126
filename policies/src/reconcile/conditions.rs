//! Keeps the conditions of the database's family, and those of its health, up to date in the cluster state.

use crate::plan::{Decision, Plan, Rule};
use crate::world::Context;
use crate::world::rules::ConditionCheck;
use protocol::backup::protection::{BackupCause, DueBackup};
use protocol::record::{ClusterState, Condition};

/// The condition of a cluster whose generated certificate cannot be renewed.
pub const CERTIFICATE_NOT_RENEWED: &str = "CertificateNotRenewed";
/// The condition of a cluster with a declared user, database or extension that cannot be applied.
pub const USERS_NOT_APPLIED: &str = "UsersNotApplied";
/// The condition of a cluster with a user that is no longer declared, and can still log in.
pub const USERS_NOT_LOCKED: &str = "UsersNotLocked";
/// The condition of a cluster that refuses the changed password in its administrator's Secret.
pub const PASSWORD_NOT_APPLIED: &str = "PasswordNotApplied";
/// The condition of a cluster in which a member cannot send a message that its database's election needs.
pub const MESSAGE_TOO_LONG: &str = "MessageTooLong";
/// The condition of a cluster with a member whose database exits at every start.
pub const DATABASE_CRASHING: &str = "DatabaseCrashing";
/// The condition of a cluster whose import is under way, or waits for its promotion.
pub const IMPORTING: &str = "Importing";
/// The condition of a cluster whose import needs the user.
pub const IMPORT_BLOCKED: &str = "ImportBlocked";
/// The condition of a cluster that still watches the source of a complete import.
pub const IMPORTED: &str = "Imported";
/// The condition of a cluster whose source has changed after the cut-over.
pub const SOURCE_WRITTEN: &str = "SourceWritten";
/// An import raises one of these.
pub const IMPORT_CONDITIONS: [&str; 4] = [IMPORTING, IMPORT_BLOCKED, IMPORTED, SOURCE_WRITTEN];
/// Any pilot raises these, whatever its database.
const OF_PILOTS: [&str; 5] =
    [CERTIFICATE_NOT_RENEWED, USERS_NOT_APPLIED, USERS_NOT_LOCKED, PASSWORD_NOT_APPLIED, MESSAGE_TOO_LONG];

/// Sets, updates or removes one condition, if the plan has nothing else to do.
pub(crate) fn report<L>(cx: &Context<'_, L>, plan: Plan) -> Decision {
    let Context { world, record, .. } = *cx;
    if plan.act.is_some() {
        return Ok(plan);
    }
    let rules = world.database_rules();
    let reported = rules.reported_conditions().iter().map(|kind| (*kind, Rule::ClusterHealth, raised(cx, kind)));
    let checked =
        rules.conditions().iter().map(|&ConditionCheck { kind, rule, check }| (kind, rule, check(world, record)));
    let shared = super::health::conditions(cx).into_iter().chain(super::tolerance::conditions(cx));
    let shared = shared.map(|(kind, message)| (kind, Rule::ClusterHealth, message));
    let of_pilots = OF_PILOTS.map(|kind| (kind, Rule::ClusterHealth, first_message(cx, kind)));
    let of_import = IMPORT_CONDITIONS.map(|kind| (kind, Rule::ClusterHealth, raised(cx, kind)));
    let crashing = [(DATABASE_CRASHING, Rule::ClusterHealth, crash(cx))];
    for (kind, rule, message) in reported.chain(checked).chain(shared).chain(of_pilots).chain(of_import).chain(crashing)
    {
        if message.as_ref() == record.condition(kind).map(|condition| &condition.message) {
            continue;
        }
        let Some(message) = message else {
            return cx.write(plan, |record| record.say_no_more(kind), rule, format!("{kind} is resolved"));
        };
        let reason = rule.word().to_owned();
        let condition =
            Condition { kind: kind.to_owned(), status: true, reason, message: message.clone(), approval: None };
        let raise = |record: &mut ClusterState| {
            record.say(condition);
            if kind == IMPORTED {
                request_backup(record, world.clock);
            }
        };
        let plan = cx.write(plan, raise, rule, message)?;
        return Ok(if [IMPORTING, IMPORTED].contains(&kind) { plan } else { plan.into_warning() });
    }
    Ok(plan)
}

fn request_backup(record: &mut ClusterState, now: Option<u64>) {
    if let (Some(_), Some(since)) = (&record.jobs.backups, now) {
        record.jobs.protection.due = Some(DueBackup { cause: BackupCause::Restore, since });
    }
}

/// The message with which a member raises this condition. A condition stays as it is while no member can tell.
fn raised<L>(cx: &Context<'_, L>, kind: &str) -> Option<String> {
    let Context { world, record, .. } = *cx;
    match first_message(cx, kind) {
        Some(message) => Some(message),
        None if world.available().is_some() => None,
        None => record.condition(kind).map(|condition| condition.message.clone()),
    }
}

fn first_message<L>(cx: &Context<'_, L>, kind: &str) -> Option<String> {
    cx.record.members.keys().find_map(|name| cx.world.admin(name)?.conditions.get(kind).cloned())
}

/// A member that crashes as it joins is not recorded yet.
fn crash<L>(cx: &Context<'_, L>) -> Option<String> {
    let joining = cx.record.intent.iter().map(|intent| &intent.kind.subject().name);
    let mut names = cx.record.members.keys().chain(joining);
    names.find_map(|name| cx.world.admin(name)?.conditions.get(DATABASE_CRASHING).cloned())
}
