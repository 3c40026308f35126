//! Members that lose their data.

use super::{Mongo, member};
use crate::database::mongodb::client::{ROWS, numbers};
use crate::database::mongodb::plain::{Member, PlainSet};
use crate::database::mongodb::pymongo::PATIENT;
use crate::database::mongodb::servers::DATA;
use crate::sandbox::addresses;
use crate::sandbox::process::{Signal, signal};
use crate::scenario::sandbox::voters::faults::{self, Loss};
use crate::scenario::sandbox::voters::recovery::await_replacement;
use crate::scenario::sandbox::voters::{Inspector, WITHIN, eventually, secondaries, writer};
use crate::scenario::sandbox::{Snapshot, Stage, StoryError, failed, must};
use serde_json::json;
use std::collections::BTreeSet;
use std::fs;
use std::slice;
use std::time::{Duration, Instant};

/// Longer than a member waits before it stands for election.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(15);
const PROBE_EVERY: Duration = Duration::from_millis(500);

/// Two of three members acknowledge a write and die. One returns empty, and elects the third, which never had the write.
pub(super) async fn empty_voter_without_pilots(stage: &mut Stage) -> Result<(), StoryError> {
    let options = stage.sandbox.options();
    let members = [0, 1, 2].map(|number| {
        let name = format!("plain-{number}");
        Member { data: options.layout.volume(&name), address: addresses::spare(options.octet, number), name }
    });
    let settings = json!({ "electionTimeoutMillis": 2000, "heartbeatIntervalMillis": 500 });
    let mut set = PlainSet::form(&stage.sandbox, &members, settings).await?;
    let client = set.connect();
    let everywhere = json!({ "insert": ROWS, "documents": [{ "_id": 1 }], "writeConcern": { "w": 3 } });
    client.command("plain", "insert", everywhere, PATIENT).await.map_err(failed)?;
    let primary = set.primary().await?;
    let wiped = (primary + 1) % 3;
    let behind = (primary + 2) % 3;

    set.kill(behind).await?;
    client.insert("plain", ROWS, vec![json!({ "_id": 2 })], PATIENT).await.map_err(failed)?;
    set.kill(primary).await?;
    set.kill(wiped).await?;
    fs::remove_dir_all(&members[wiped].data).map_err(failed)?;
    fs::create_dir(&members[wiped].data).map_err(failed)?;
    set.start(wiped)?;
    set.start(behind)?;
    set.primary().await?;

    set.start(primary)?;
    set.await_serving(primary).await?;
    let found = eventually(async || numbers(&client, "plain", ROWS).await.map_err(failed)).await?;
    must(found == BTreeSet::from([1]), format!("the hazard was not reproduced: the documents are {found:?}"))?;
    stage.evidence.fact("an empty voter without pilots", "a write that a majority had acknowledged is lost", true);
    Ok(())
}

/// The same events elect no primary. When the old primary returns, the writes are there, and the empty member is replaced.
pub(super) async fn empty_voter_with_pilots(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Mongo::await_clean(stage).await?;
    let begun = Instant::now();
    let primary = Mongo::leader(stage).await?;
    let secondaries = secondaries::<Mongo>(stage).await?;
    let [wiped, behind] = secondaries.as_slice() else { return Err(failed("there are not two secondaries")) };
    writer::stop(stage).await?;
    faults::take_down(stage, slice::from_ref(behind)).await?;
    let written = writer::write_some(stage).await?;
    faults::take_down(stage, &[primary.clone(), wiped.clone(), behind.clone()]).await?;
    faults::destroy(stage, wiped, Loss::Data)?;

    stage.sandbox.hold_pods(slice::from_ref(&primary));
    let are_up = |seen: &Snapshot| seen.states.contains_key(wiped) && seen.database_pid(behind).is_some();
    stage.until("the empty member's pilot and the stale member", WITHIN, are_up).await?;
    watch_that_none_is_elected(stage, behind).await?;
    faults::release(stage);

    await_replacement::<Mongo>(stage, &before, wiped).await?;
    written.check(stage).await?;
    let seen = format!("{behind} was not elected; all {} documents are there", written.numbers.len());
    stage.evidence.step("an empty voter with pilots", begun.elapsed(), None, seen);
    writer::write(stage).await
}

async fn watch_that_none_is_elected(stage: &Stage, behind: &str) -> Result<(), StoryError> {
    let behind = member(stage, behind)?;
    eventually(async || {
        let hello = behind.admin("hello").await.map_err(failed)?;
        must(hello["secondary"] == true, format!("the stale member is no secondary: {hello}"))
    })
    .await?;
    let begun = Instant::now();
    while begun.elapsed() < ELECTION_TIMEOUT {
        let hello = behind.admin("hello").await.map_err(failed)?;
        must(hello["primary"].is_null(), format!("a primary without the acknowledged writes was elected: {hello}"))?;
        tokio::time::sleep(PROBE_EVERY).await;
    }
    Ok(())
}

/// Only `mongod`'s files vanish, and its launcher would restart it as the same member.
pub(super) async fn wiped_below_the_launcher(stage: &mut Stage) -> Result<(), StoryError> {
    let before = Mongo::await_clean(stage).await?;
    let begun = Instant::now();
    let pod = secondaries::<Mongo>(stage).await?.pop().unwrap_or_default();
    let pid = before.database_pid(&pod).ok_or_else(|| format!("{pod} runs no server"))?;
    signal(pid, Signal::Stop);
    let removed = fs::remove_dir_all(stage.sandbox.data_directory(&pod).join(DATA));
    signal(pid, Signal::Kill);
    removed.map_err(failed)?;
    await_replacement::<Mongo>(stage, &before, &pod).await?;
    stage.evidence.step("data deleted in a running pod", begun.elapsed(), None, "it joined under a new ID");
    Ok(())
}
