//! Accounts that an administrator, a dump or a changed Secret has changed.

use super::{MySql, address, member, primary, server_process, user};
use crate::database::mysql::plain::{PlainServer, tool};
use crate::database::mysql::pymysql::{Connection, PATIENT, code};
use crate::database::mysql::servers::{APPLICATION, ROOT};
use crate::sandbox::addresses;
use crate::sandbox::client::WriterSettings;
use crate::sandbox::process::{Signal, signal};
use crate::sandbox::secrets::{self, PILOT_USER, secret};
use crate::scenario::sandbox::accounts::{self, Accounts};
use crate::scenario::sandbox::command::run_to_end;
use crate::scenario::sandbox::steps::kill_database;
use crate::scenario::sandbox::voters::operations::switch_to;
use crate::scenario::sandbox::voters::{
    HELD_FOR, Inspector, WITHIN, admin, await_condition, await_no_condition, condition, contacts, eventually,
    secondaries, writer,
};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use policies::assess::regroup::LOGIN_REFUSED;
use policies::plan::condition::GROUP_DOWN;
use std::fs::{self, File};

/// Counts the pilots' accounts that are usable, and have the last privilege that they are granted.
const USABLE: &str = "SELECT COUNT(*) FROM mysql.user u WHERE account_locked = 'N' AND password_expired = 'N' \
    AND max_questions = 0 AND EXISTS (SELECT 1 FROM mysql.global_grants g WHERE g.USER = u.User \
    AND PRIV = 'BACKUP_ADMIN') AND (User LIKE 'pilotmesh%' OR User = ";
/// Defaults that are meant for applications.
const DEFAULTS: [(&str, &str); 9] = [
    ("time_zone", "'+09:00'"),
    ("sql_mode", "'ANSI,NO_BACKSLASH_ESCAPES'"),
    ("autocommit", "OFF"),
    ("completion_type", "'RELEASE'"),
    ("transaction_isolation", "'SERIALIZABLE'"),
    ("terminology_use_previous", "'BEFORE_8_0_26'"),
    ("init_connect", "'SELECT * FROM missing.missing'"),
    ("password_history", "5"),
    ("max_user_connections", "5"),
];

/// Waits until every member has all three accounts of the pilots.
async fn await_restored(stage: &Stage) -> Result<(), StoryError> {
    for pod in &stage.seen().pods {
        eventually(async || {
            let usable = member(stage, &pod.name)?.value(&format!("{USABLE}'{PILOT_USER}')")).await?;
            must(usable == 3, format!("{} has {usable} of the pilots' 3 accounts", pod.name))
        })
        .await?;
    }
    Ok(())
}

/// Makes another member the primary, and returns its name.
async fn move_primary(stage: &mut Stage) -> Result<String, StoryError> {
    let pod = secondaries::<MySql>(stage).await?.pop().unwrap_or_default();
    switch_to::<MySql>(stage, &pod).await?;
    Ok(pod)
}

impl Accounts for MySql {
    type Mistake = String;

    fn mistakes() -> Vec<String> {
        let names = format!("{PILOT_USER}, pilotmesh_replication, pilotmesh_local@localhost");
        vec![
            format!("ALTER USER {names} WITH MAX_QUERIES_PER_HOUR 1 PASSWORD EXPIRE ACCOUNT LOCK"),
            format!("REVOKE ALL PRIVILEGES, GRANT OPTION FROM {names}"),
        ]
    }

    async fn make(stage: &Stage, mistake: &String) -> Result<(), StoryError> {
        primary(stage)?.execute(mistake).await
    }

    async fn check_intact(stage: &Stage) -> Result<(), StoryError> {
        await_restored(stage).await
    }
}

/// The accounts are restored on every member, so that a hand-over works.
pub(super) async fn damage_is_undone(stage: &mut Stage) -> Result<(), StoryError> {
    accounts::repair_themselves::<MySql>(stage).await?;
    move_primary(stage).await.map(drop)
}

/// A dump of a plain server replaces all accounts. Those of the pilots and the Secrets return, and the dump's stay.
pub(super) async fn full_dump_is_loaded(stage: &mut Stage) -> Result<(), StoryError> {
    let before = MySql::await_clean(stage).await?;
    let options = stage.sandbox.options();
    let data = options.layout.volume("former");
    let mut former = PlainServer::new(&stage.sandbox, "former", addresses::spare(options.octet, 0), data)?;
    former.initialize().await?;
    former.start(&[]).await?;
    let root = admin(stage)?;
    let client = former.connect();
    client
        .execute("CREATE USER migrated IDENTIFIED BY 'from-the-dump'; RENAME USER root@localhost TO old@localhost")
        .await?;
    let mut command = tool(&stage.sandbox, "mysqldump", former.contact(), &root)?;
    let mut dump = run_to_end(command.args(["--all-databases", "--set-gtid-purged=OFF"])).await?;
    former.kill().await?;
    dump.extend(b"ALTER USER root@'%' IDENTIFIED BY 'another';\nFLUSH PRIVILEGES;\n");
    let file = options.layout.root().join("dump.sql");
    fs::write(&file, dump).map_err(failed)?;

    let leader = address(stage, &MySql::leader(stage).await?)?;
    run_to_end(tool(&stage.sandbox, "mysql", leader, &root)?.stdin(File::open(&file).map_err(failed)?)).await?;
    await_restored(stage).await?;
    let migrated = WriterSettings { role: Some(("migrated".to_owned(), "from-the-dump".to_owned())), ..root };
    for server in contacts(stage) {
        let application = Connection::to_member(server, &user(stage, APPLICATION)?);
        eventually(async || application.execute("SELECT * FROM shop.orders").await).await?;
        Connection::to_member(server, &migrated).execute("SELECT 1").await?;
    }
    move_primary(stage).await?;
    MySql::await_clean(stage).await?.must_run(&before.pids_but(""), "by the dump")?;
    stage.evidence.fact("a dump of all databases loaded", "the Secrets' accounts restored without a restart", true);
    Ok(())
}

/// Two pilots start after their accounts are gone, and the third member restarts. The two servers go on as a group.
pub(super) async fn lockout_offers_no_loss(stage: &mut Stage) -> Result<(), StoryError> {
    MySql::await_clean(stage).await?;
    let mut locked_out = secondaries::<MySql>(stage).await?;
    let restarted = locked_out.pop().unwrap_or_default();
    locked_out.push(MySql::leader(stage).await?);
    let signal_all = |stage: &Stage, kind| -> Result<(), StoryError> {
        for pod in &locked_out {
            must(stage.sandbox.signal(pod, "pilot", kind), format!("{pod} runs no pilot"))?;
        }
        Ok(())
    };
    signal_all(stage, Signal::Stop)?;
    let sql = format!("ALTER USER {PILOT_USER}, pilotmesh_local@localhost, root@localhost ACCOUNT LOCK");
    let locked = primary(stage)?.execute(&sql).await;
    signal_all(stage, Signal::Kill)?;
    locked?;
    let message = await_condition(stage, LOGIN_REFUSED).await?;
    // That is MySQL's error for a locked account.
    must(message.contains("3118"), format!("the condition hides the cause: {message}"))?;
    let server = server_process(&stage.seen(), &restarted)?;
    signal(server, Signal::Kill);
    let message = await_condition(stage, GROUP_DOWN.name).await?;
    must(message.contains("refuses the pilot's login"), format!("the condition hides the cause: {message}"))?;
    let offers_nothing = |seen: &Snapshot| {
        let offer = condition(seen, GROUP_DOWN.name).filter(|message| message.contains("approve"));
        must(offer.is_none(), format!("a loss is offered: {offer:?}"))
    };
    stage.watch_for(HELD_FOR, offers_nothing).await?;
    MySql::mark(stage, "during-the-lockout").await?;

    // The remedy that the conditions name.
    for pod in &locked_out {
        let former = server_process(&stage.seen(), pod)?;
        stage.sandbox.delete_pod(pod, None)?;
        stage.until("a new server", WITHIN, |seen| seen.database_pid(pod).is_some_and(|pid| pid != former)).await?;
    }
    MySql::await_clean(stage).await?;
    await_no_condition(stage, LOGIN_REFUSED).await?;
    must(MySql::is_marked(stage, "during-the-lockout").await?, "a write from the lockout is lost")?;
    stage.evidence.fact("the pilots locked out of a running group", "reported, and no loss offered", true);
    Ok(())
}

/// With these defaults on every member, the pilots restore an account, hand over, and rejoin a member.
pub(super) async fn defaults_are_ignored(stage: &mut Stage) -> Result<(), StoryError> {
    let before = MySql::await_clean(stage).await?;
    // The limit must not apply to the test's own connections.
    primary(stage)?.execute("ALTER USER root@'%' WITH MAX_USER_CONNECTIONS 100").await?;
    let assign = |value: fn(&'static str) -> &'static str| {
        let assignments = DEFAULTS.map(|(name, set)| format!("GLOBAL {name} = {}", value(set)));
        format!("SET {}", assignments.join(", "))
    };
    for pod in &before.pods {
        member(stage, &pod.name)?.execute(&assign(|value| value)).await?;
        must(stage.sandbox.signal(&pod.name, "pilot", Signal::Kill), format!("{} runs no pilot", pod.name))?;
    }
    MySql::await_clean(stage).await?;
    primary(stage)?.execute("ALTER USER pilotmesh_replication ACCOUNT LOCK").await?;
    await_restored(stage).await?;
    move_primary(stage).await?;
    let pod = secondaries::<MySql>(stage).await?.pop().unwrap_or_default();
    // The pilot may close this connection when it sees the member outside the group.
    let _ = member(stage, &pod)?.run("STOP GROUP_REPLICATION", PATIENT).await;
    MySql::await_clean(stage).await?.must_run(&before.pids_but(""), "by the defaults")?;
    for pod in &before.pods {
        member(stage, &pod.name)?.execute(&assign(|_| "DEFAULT")).await?;
    }
    stage.evidence.fact("unusual defaults for sessions", "a repair, a hand-over and a join work", true);
    Ok(())
}

/// An application that was narrowed to one table stays so on a new primary, which also applies its new password.
pub(super) async fn narrowed_privileges_stay(stage: &mut Stage) -> Result<(), StoryError> {
    let narrow = "CREATE TABLE shop.audit (id INT PRIMARY KEY); REVOKE ALL ON shop.* FROM app; \
                  GRANT SELECT ON shop.orders TO app";
    primary(stage)?.execute(narrow).await?;
    let leader = move_primary(stage).await?;
    secrets::create_password(&stage.sandbox.options().layout, APPLICATION).map_err(failed)?;
    let application = Connection::to_member(address(stage, &leader)?, &user(stage, APPLICATION)?);
    eventually(async || application.execute("SELECT * FROM shop.orders").await).await?;
    MySql::await_clean(stage).await?;
    let dropped = application.run("DROP TABLE shop.audit", PATIENT).await;
    must(dropped.is_err_and(|error| error.has_code(code::TABLE_DENIED)), "the application has all privileges again")?;
    primary(stage)?.execute("GRANT ALL ON shop.* TO app").await?;
    stage.evidence.fact("narrowed privileges", "kept on a new primary", true);
    Ok(())
}

/// Neither a start nor a new primary opens an account to all hosts again. An anonymous account does not keep the pilots out.
pub(super) async fn restricted_hosts_stay(stage: &mut Stage) -> Result<(), StoryError> {
    let rename = |from, to| format!("RENAME USER app@'{from}' TO app@'{to}', root@'{from}' TO root@'{to}'");
    primary(stage)?.execute(&format!("{}; CREATE USER ''@localhost", rename("%", "127.%"))).await?;
    let restarted = secondaries::<MySql>(stage).await?.pop().unwrap_or_default();
    kill_database(stage, &restarted).await?;
    switch_to::<MySql>(stage, &restarted).await?;
    secrets::create_password(&stage.sandbox.options().layout, APPLICATION).map_err(failed)?;
    let application = Connection::to_member(address(stage, &restarted)?, &user(stage, APPLICATION)?);
    eventually(async || application.execute("SELECT * FROM shop.orders").await).await?;
    let query = "SELECT COUNT(*) FROM mysql.user WHERE User IN ('app', 'root') AND Host = '%'";
    must(primary(stage)?.value(query).await? == 0, "an account is open to all hosts again")?;
    primary(stage)?.execute(&format!("{}; DROP USER ''@localhost", rename("127.%", "%"))).await?;
    stage.evidence.fact("accounts restricted to some hosts", "kept by a restarted new primary", true);
    Ok(())
}

/// If the superuser has another name, a `root` that shares its password follows a change. One with its own password keeps that.
pub(super) async fn root_follows_the_superuser(stage: &mut Stage) -> Result<(), StoryError> {
    writer::stop(stage).await?;
    let layout = stage.sandbox.options().layout.clone();
    let first = user(stage, ROOT)?;
    let password = secrets::password(&layout, ROOT).map_err(failed)?;
    let client = primary(stage)?;
    let prepare = format!(
        "CREATE USER admin@localhost IDENTIFIED BY '{password}', root@'192.0.2.1' IDENTIFIED BY 'its-own'; \
         SELECT HEX(authentication_string) FROM mysql.user WHERE Host = '192.0.2.1'"
    );
    let own = client.text(&prepare).await?;
    let username = secret(&layout, ROOT).join("username");
    fs::write(&username, "admin").map_err(failed)?;
    let digests = "SELECT COUNT(DISTINCT authentication_string) FROM mysql.user \
                   WHERE User IN ('root', 'admin') AND Host <> '192.0.2.1'";
    eventually(async || must(client.value(digests).await? == 1, "root is not linked to the superuser")).await?;

    let changed = format!("{password}-2");
    fs::write(secret(&layout, ROOT).join("password"), &changed).map_err(failed)?;
    let second = WriterSettings { role: Some((ROOT.to_owned(), changed)), ..first.clone() };
    for server in contacts(stage) {
        eventually(async || Connection::to_member(server, &second).execute("SELECT 1").await).await?;
        let login = Connection::to_member(server, &first).run("SELECT 1", PATIENT).await;
        must(login.is_err_and(|error| error.has_code(code::LOGIN_DENIED)), "root takes the former password")?;
    }
    let kept = client.text("SELECT HEX(authentication_string) FROM mysql.user WHERE Host = '192.0.2.1'").await?;
    must(kept == own, "a root with its own password has lost that")?;
    fs::write(&username, ROOT).map_err(failed)?;
    client.execute("DROP USER admin@localhost, root@'192.0.2.1'").await?;
    stage.evidence.fact("root beside a superuser with another name", "follows a new password", true);
    writer::write(stage).await
}
