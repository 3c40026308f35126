//! Defragmentation, a full quota and members with different or damaged data.

use super::faults;
use super::{
    Etcd, WITHIN, admin, ask, await_clean, await_condition, await_no_condition, condition, contacts, eventually, items,
    keys, leader, revision, statuses,
};
use crate::database::etcd::etcdctl::{command, etcdctl, run};
use crate::database::etcd::gateway::{DELETE, Gateway, GatewayError, PATIENT, PUT, below, pair};
use crate::database::etcd::servers::{DATA, SMALL_QUOTA};
use crate::sandbox::process_tree;
use crate::scenario::sandbox::{PATIENCE, Snapshot, Stage, StoryError, failed, must, spares, voters};
use bootstrap::database::etcd::CLIENT_PORT;
use policies::database::etcd::{DATA_INCONSISTENT, QUOTA_EXCEEDED};
use std::net::TcpListener;
use std::time::{Duration, Instant};

const COMMITS_STALLED: &str = "CommitsStalled";
/// The directory of the large keys.
const LARGE: &str = "large";
const VALUE_BYTES: usize = 256 << 10;
/// So many large values fill the quota.
const FULL: usize = SMALL_QUOTA / VALUE_BYTES;

/// Files that are mostly unused shrink, without an alarm or a restart.
pub(super) async fn defragmentation(stage: &mut Stage) -> Result<(), StoryError> {
    let before = await_clean(stage).await?;
    for number in 0..FULL / 3 {
        ask(stage, PUT, pair(&format!("{LARGE}/{number}"), &"x".repeat(VALUE_BYTES))).await?;
    }
    let quarter = SMALL_QUOTA as u64 / 4;
    let grown = await_file_sizes(stage, |size| size > quarter).await?;
    ask(stage, DELETE, below(LARGE)).await?;
    let begun = Instant::now();
    let latest = revision(stage).await?.to_string();
    run(command(&stage.sandbox, &contacts(stage))?.arg("compaction").arg(latest)).await?;
    let shrunk = await_file_sizes(stage, |size| size < quarter).await?;
    await_clean(stage).await?.must_run(&before.pids_but(""), "by the defragmentation")?;
    stage.evidence.step("defragmentation", begun.elapsed(), None, format!("from {grown:?} to {shrunk:?} bytes"));
    Ok(())
}

async fn await_file_sizes(stage: &Stage, holds: impl Fn(u64) -> bool) -> Result<Vec<u64>, StoryError> {
    eventually(async || {
        let sizes: Vec<u64> = statuses(stage).await?.iter().filter_map(|status| status["dbSize"].as_u64()).collect();
        must(!sizes.is_empty() && sizes.iter().copied().all(&holds), format!("the files have {sizes:?} bytes"))?;
        Ok(sizes)
    })
    .await
}

/// The history of one key fills the quota. The pilots compact, defragment and disarm the alarm.
pub(super) async fn quota_filled_by_history(stage: &mut Stage) -> Result<(), StoryError> {
    let (before, at) = (await_clean(stage).await?, keys::clock(stage));
    fill(stage, || 0).await?;
    let begun = Instant::now();
    await_writable(stage, at).await?;
    stage.seen().must_run(&before.pids_but(""), "by the full quota")?;
    stage.evidence.step("quota filled by overwrites", begun.elapsed(), None, "writable again without help");
    Ok(())
}

/// Live keys fill the quota, which only the user can cure. Once they are deleted, the pilots do the rest.
pub(super) async fn quota_filled_by_live_keys(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let (begun, at) = (Instant::now(), keys::clock(stage));
    // A defragmentation may free a little space, which is then filled too.
    let message = eventually(async || {
        fill(stage, rand::random::<u64>).await?;
        must(condition(&stage.seen(), COMMITS_STALLED).is_some(), format!("{COMMITS_STALLED} is not raised"))?;
        condition(&stage.seen(), QUOTA_EXCEEDED).ok_or_else(|| failed(format!("{QUOTA_EXCEEDED} is not raised")))
    })
    .await?;
    ask(stage, DELETE, below(LARGE)).await?;
    await_writable(stage, at).await?;
    stage.evidence.step("quota filled by live keys, then emptied", begun.elapsed(), None, message);
    Ok(())
}

/// Writes large values to the keys that `next` numbers, until etcd refuses one for lack of space.
async fn fill(stage: &Stage, next: impl Fn() -> u64) -> Result<(), StoryError> {
    let (gateway, value) = (Gateway::new(&contacts(stage), &admin(stage)?), "x".repeat(VALUE_BYTES));
    for _ in 0..4 * FULL {
        let result = gateway.ask_once(PUT, &pair(&format!("{LARGE}/{}", next()), &value), PATIENT).await;
        if matches!(result, Err(GatewayError::Refused { message, .. }) if message.contains("space exceeded")) {
            return Ok(());
        }
    }
    Err(failed("four times the quota did not fill it"))
}

/// `since` is when the client may have begun to be refused.
async fn await_writable(stage: &mut Stage, since: Duration) -> Result<(), StoryError> {
    stage.excuse_since(since, WITHIN).await?;
    await_no_condition(stage, QUOTA_EXCEEDED).await?;
    await_no_condition(stage, COMMITS_STALLED).await?;
    let alarms = etcdctl(&stage.sandbox, "alarm list").await?;
    must(items(&alarms["alarms"]).is_empty(), format!("alarms remain: {alarms}"))?;
    await_clean(stage).await.map(drop)
}

/// One value in a follower's database file is changed, which etcd itself does not notice. Replacing the member ends the condition.
pub(super) async fn altered_file(stage: &mut Stage) -> Result<(), StoryError> {
    const VALUE: &str = "the-value-that-a-bad-disk-alters";
    ask(stage, PUT, pair("altered", VALUE)).await?;
    await_clean(stage).await?;
    must(condition(&stage.seen(), DATA_INCONSISTENT).is_none(), "equal members are reported as inconsistent")?;
    let pod = stage.pod_name(usize::from(leader(stage).await? == stage.pod_name(0)));
    faults::take_down(stage, std::slice::from_ref(&pod)).await?;

    let file = stage.sandbox.data_directory(&pod).join(DATA).join("member/snap/db");
    let mut bytes = std::fs::read(&file).map_err(failed)?;
    // Freed pages may hold further copies.
    let places: Vec<usize> = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(VALUE.as_bytes())).collect();
    must(!places.is_empty(), format!("the value is not in {}", file.display()))?;
    for at in places {
        bytes[at] ^= 1;
    }
    std::fs::write(&file, bytes).map_err(failed)?;

    let begun = Instant::now();
    faults::release(stage);
    let message = await_condition(stage, DATA_INCONSISTENT).await?;
    must(message.contains(&pod), format!("the condition does not name {pod}: {message}"))?;
    stage.evidence.step("a value altered in one member's file", begun.elapsed(), None, message);
    voters::operations::replace::<Etcd>(stage, &pod).await?;
    await_no_condition(stage, DATA_INCONSISTENT).await
}

/// A follower's log is damaged, and then its database file. Each time it is copied again without a command.
pub(super) async fn damaged_files(stage: &mut Stage) -> Result<(), StoryError> {
    const VALUE: &str = "the-value-in-a-damaged-record";
    const META_PAGES: usize = 2 * 4096;
    spares::allow_spares(stage)?;
    for name in ["wal/0000000000000000-0000000000000000.wal", "snap/db"] {
        ask(stage, PUT, pair("damaged", VALUE)).await?;
        await_clean(stage).await?;
        let pod = stage.pod_name(usize::from(leader(stage).await? == stage.pod_name(0)));
        let identity = stage.seen().identity(&pod);
        faults::take_down(stage, std::slice::from_ref(&pod)).await?;

        let file = stage.sandbox.data_directory(&pod).join(DATA).join("member").join(name);
        let mut bytes = std::fs::read(&file).map_err(failed)?;
        if name == "snap/db" {
            bytes[META_PAGES..].fill(0xa5);
        } else {
            let place = bytes.windows(VALUE.len()).position(|window| window == VALUE.as_bytes());
            bytes[place.ok_or_else(|| failed("the value is not in the log"))?] ^= 1;
        }
        std::fs::write(&file, bytes).map_err(failed)?;

        let begun = Instant::now();
        faults::release(stage);
        let is_new = |seen: &Snapshot| seen.identity(&pod).is_some_and(|new| Some(new) != identity);
        stage.until("a new member in that pod", 2 * PATIENCE, |seen| is_new(seen) && seen.is_settled(3)).await?;
        stage.evidence.step(&format!("damage in {name}"), begun.elapsed(), None, format!("{pod} is copied again"));
    }
    await_clean(stage).await.map(drop)
}

/// A follower with intact files keeps exiting, because its port is taken. It gets no spare, and keeps its data.
pub(super) async fn taken_port(stage: &mut Stage) -> Result<(), StoryError> {
    /// Longer than `replace.after`, and than the pilot waits before it checks the files.
    const WATCHED_FOR: Duration = Duration::from_secs(60);
    spares::allow_spares(stage)?;
    await_clean(stage).await?;
    let pod = stage.pod_name(usize::from(leader(stage).await? == stage.pod_name(0)));
    let identity = stage.seen().identity(&pod);
    let address = (stage.pod(&pod)?.address, CLIENT_PORT);
    let begun = Instant::now();
    let listener = eventually(async || {
        process_tree::kill(stage.seen().database_pid(&pod));
        tokio::time::sleep(Duration::from_millis(100)).await;
        TcpListener::bind(address).map_err(failed)
    })
    .await?;
    await_condition(stage, "MemberDown").await?;
    tokio::time::sleep(WATCHED_FOR).await;
    let message = await_condition(stage, "MemberDown").await?;
    must(message.contains("a setting may be"), format!("intact files count as damaged: {message}"))?;
    drop(listener);
    let seen = stage.until("three members", PATIENCE, |seen| seen.is_settled(3)).await?;
    must(seen.identity(&pod) == identity, format!("{pod} was replaced"))?;
    stage.evidence.step("a crash loop with intact files", begun.elapsed(), None, message);
    Ok(())
}
