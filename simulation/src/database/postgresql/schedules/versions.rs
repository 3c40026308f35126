//! What the supervisor does differently for PostgreSQL 15 and 16. Each scenario runs on every version.

use super::Outcome;
use super::rig::{A, B, C, Rig, THREE, until};
use crate::scenario::sandbox::{failed, must};
use bootstrap::access::declared::AccessLevel;
use policies::database::postgresql::{LOGICAL_SLOT_UNPROTECTED, SETTINGS_REJECTED};
use std::fs;
use steps::database::postgresql::observation::Work;

const CHECKPOINT_TIMELINE: &str = "SELECT timeline_id FROM pg_control_checkpoint()";
const LOGICAL_SLOTS: &str = "SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'";
const FORBID_DDL: &str = "CREATE FUNCTION public.forbid() RETURNS event_trigger LANGUAGE plpgsql \
    AS $$BEGIN RAISE 'no DDL'; END$$; CREATE EVENT TRIGGER forbid ON ddl_command_start EXECUTE FUNCTION public.forbid()";

/// The `pg_rewind` of 15 would find both servers on timeline 2, and do nothing.
pub(super) async fn rewind_precedes_the_primarys_checkpoint(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    // The checkpoint after a promotion spreads these pages over minutes.
    rig[A].query("CREATE TABLE public.dirty AS SELECT generate_series(1, 200000)").await?;
    rig[A].commit("x").await?;
    rig.wire(B, A).hold();
    rig.wire(C, A).hold();
    rig[A].commit_locally("diverged").await?;
    rig.restart(A).await?;
    let lead = rig.elect(3, &[B, C]).await?;
    rig.seal(3, &[A]).await?;
    must(rig[lead.primary()].query(CHECKPOINT_TIMELINE).await? != "3", "the primary has finished its checkpoint")?;

    rig.rejoin(&lead, A).await?;
    rig.check_marks(&lead, THREE, "x").await?;
    must(!rig[A].has_done(Work::Clone)?, "A was cloned")?;
    Ok("the primary's control file named an earlier timeline".to_owned())
}

/// The `pg_rewind` of 15 would look for B's changes on the wrong timeline, so B is cloned there.
pub(super) async fn timeline_without_a_checkpoint_is_undone(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    rig.kill(A).await?;
    rig.seal(3, &[B, C]).await?;
    let checkpointer = rig[B].freeze("backend_type = 'checkpointer'", "CheckpointerMain").await?;
    rig.promote(3, B, THREE).await?;
    rig[B].commit_locally("unseen").await?;
    rig.restart(B).await?;
    drop(checkpointer);
    rig[A].start().await?;
    let lead = rig.elect(4, &[A, C]).await?;
    rig[lead.primary()].commit("x").await?;
    rig.seal(4, &[B]).await?;
    must(rig[B].query(CHECKPOINT_TIMELINE).await? != "3", "B has a checkpoint on its timeline")?;

    rig.rejoin(&lead, B).await?;
    rig.check_marks(&lead, THREE, "x").await?;
    let is_cloned = rig[B].has_done(Work::Clone)?;
    must(is_cloned == (rig[B].major().await? < 16), format!("whether B was cloned: {is_cloned}"))?;
    Ok("B had a commit on timeline 3, and no checkpoint".to_owned())
}

pub(super) async fn alter_system_changes_nothing(rig: &mut Rig) -> Outcome<String> {
    rig.found(&[A, B], &[A, B]).await?;
    for id in [A, B] {
        let result = rig[id].query("ALTER SYSTEM SET synchronous_standby_names = ''").await;
        must(result.is_err(), format!("{} has accepted ALTER SYSTEM", rig[id]))?;
    }
    rig[A].query("SELECT pg_reload_conf()").await?;
    rig.wire(B, A).hold();
    rig[A].begin_commit("x").await?.stays_unacknowledged().await?;
    Ok("a superuser tried to turn synchronous replication off".to_owned())
}

/// 15 has no includes in `pg_hba.conf`, so the supervisor copies the rules to another directory.
pub(super) async fn own_rules_find_their_lists_of_names(rig: &mut Rig) -> Outcome<String> {
    let data = rig[A].pod.data();
    fs::write(data.join("admitted"), "postgres\n").map_err(failed)?;
    fs::write(data.join("pg_hba.conf"), "host @admitted @\"admitted\" all scram-sha-256\n").map_err(failed)?;
    rig.found(&[A], &[A]).await?;
    rig[A].client().await?;
    Ok("the only rule took its names from a file".to_owned())
}

/// 15 has no includes, so its typo is in the file itself.
pub(super) async fn typo_in_an_included_file_locks_nobody_out(rig: &mut Rig) -> Outcome<String> {
    rig.found(&[A], &[A]).await?;
    let data = rig[A].pod.data();
    let name = if rig[A].major().await? < 16 { "pg_hba.conf" } else { "more" };
    fs::write(data.join("pg_hba.conf"), "include more\n").map_err(failed)?;
    fs::write(data.join(name), "host all all all scram-sha256\n").map_err(failed)?;
    until("the rule's condition", async || {
        let message = rig[A].reports()?.observation.conditions.remove(SETTINGS_REJECTED).unwrap_or_default();
        must(message.contains("line 1 of") && message.contains("the last accepted rules apply"), message)
    })
    .await?;

    rig.restart(A).await?;
    rig.seal(3, &[A]).await?;
    let lead = rig.promote(3, A, &[A]).await?;
    rig.open(&lead, &[A]).await?;
    rig[A].client().await?;
    Ok("a term began with a faulty rule".to_owned())
}

/// The first rule rejects the names in a list, and only the second admits anybody.
pub(super) async fn lost_list_of_names_changes_no_access(rig: &mut Rig) -> Outcome<String> {
    let data = rig[A].pod.data();
    let list = data.join("barred");
    fs::write(&list, "eve\n").map_err(failed)?;
    fs::write(data.join("pg_hba.conf"), "# Ours\nhost all @barred all reject\nhost all all all scram-sha-256\n")
        .map_err(failed)?;
    rig.found(&[A], &[A]).await?;
    let volume = data.parent().unwrap_or(data);
    until("the accepted rules", async || {
        let stored = fs::read_to_string(volume.join("postgresql-accepted")).unwrap_or_default();
        must(stored.contains("\"data_hba\":["), stored)
    })
    .await?;
    fs::remove_file(&list).map_err(failed)?;

    rig.restart(A).await?;
    rig.seal(3, &[A]).await?;
    let lead = rig.promote(3, A, &[A]).await?;
    rig.open(&lead, &[A]).await?;
    until("the rule's condition", async || {
        let message = rig[A].reports()?.observation.conditions.remove(SETTINGS_REJECTED).unwrap_or_default();
        must(message.contains("line 2 of") && message.contains("the last accepted rules apply"), message)
    })
    .await?;
    rig[A].client().await?;
    let rejects = "SELECT count(*) FROM pg_hba_file_rules WHERE user_name = '{eve}' AND auth_method = 'reject'";
    rig[A].must_return(rejects, "1").await?;

    fs::write(&list, "eve, mallory\n").map_err(failed)?;
    until("the end of the condition", async || {
        let message = rig[A].reports()?.observation.conditions.remove(SETTINGS_REJECTED);
        must(message.is_none(), message.unwrap_or_default())
    })
    .await?;
    Ok("a term began without a list that a rule names".to_owned())
}

/// The remedy must exist in the server's version. A standby of 15 must not keep the slot for a later promotion.
pub(super) async fn logical_slot_without_failover_is_reported(rig: &mut Rig) -> Outcome<String> {
    rig.found(THREE, THREE).await?;
    let major = rig[A].major().await?;
    rig[A].query("SELECT pg_create_logical_replication_slot('fragile', 'test_decoding')").await?;
    let remedy = if major < 17 { "upgrade to PostgreSQL 17" } else { "failover = true" };
    until("the slot's condition", async || {
        let message = rig[A].reports()?.observation.conditions.remove(LOGICAL_SLOT_UNPROTECTED).unwrap_or_default();
        must(message.contains("fragile") && message.contains(remedy), message)
    })
    .await?;

    rig.restart_cleanly(A).await?;
    rig.seal(3, &[A]).await?;
    rig[A].must_return(LOGICAL_SLOTS, "1").await?;
    let lead = rig.elect(3, &[B, C]).await?;
    rig.rejoin(&lead, A).await?;
    must(!rig[A].has_done(Work::Rewind)?, "a rewind has removed the slot")?;
    rig[A].await_value(LOGICAL_SLOTS, if major < 16 { "0" } else { "1" }).await?;
    Ok("a former primary followed with a logical slot".to_owned())
}

pub(super) async fn declared_users_get_their_access(rig: &mut Rig) -> Outcome<String> {
    rig.found(&[A], &[A]).await?;
    rig[A].client().await?;
    let owner = rig[A].declare("orders", "keeper", AccessLevel::Owner).await?.client();
    let writer = rig[A].declare("orders", "clerk", AccessLevel::ReadWrite).await?.client();
    owner.execute("CREATE TABLE items (id serial, name citext)").await?;
    let reader = rig[A].declare("orders", "auditor", AccessLevel::ReadOnly).await?.client();
    writer.execute("INSERT INTO items (name) VALUES ('Tea')").await?;
    reader.must_return("SELECT count(*) FROM items WHERE name = 'tea'", "1").await?;
    must(reader.execute("DELETE FROM items").await.is_err(), "the reader can write")?;
    must(writer.execute("CREATE TABLE own ()").await.is_err(), "the writer can create tables")?;
    Ok("one user was declared before the table, and one after it".to_owned())
}

/// The setting `event_triggers` exists only from 17 on.
pub(super) async fn event_trigger_blocks_no_repair(rig: &mut Rig) -> Outcome<String> {
    rig.found(&[A], &[A]).await?;
    let revoke = "REVOKE EXECUTE ON FUNCTION pg_backup_stop FROM pilot; ALTER ROLE pilot NOINHERIT";
    rig[A].query(&format!("{revoke}; {FORBID_DDL}")).await?;
    let is_repaired = "SELECT has_function_privilege('pilot', 'pg_backup_stop(bool)', 'EXECUTE') \
        AND pg_has_role('pilot', 'pg_checkpoint', 'USAGE')";
    rig[A].await_value(is_repaired, "t").await?;
    Ok("an event trigger refused every GRANT".to_owned())
}
