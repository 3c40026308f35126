//! Restore drills.

use super::{Mongo, fill, member, primary};
use crate::database::mongodb::pymongo::PATIENT;
use crate::scenario::sandbox::voters::drill::{self, LATER, NEEDLE, Spots};
use crate::scenario::sandbox::voters::{Inspector, files};
use crate::scenario::sandbox::{Stage, StoryError, failed, must};
use serde_json::json;
use std::time::Duration;

const DOCUMENTS: usize = 100;
const UPDATES: usize = 300;
/// Well below what the old versions of those documents take, if the server keeps them all.
const LARGEST_HISTORY: u64 = 16 << 20;

pub(super) async fn queries_read_the_replayed_copy(stage: &mut Stage) -> Result<(), StoryError> {
    let series = json!({ "create": "series", "timeseries": { "timeField": "at" } });
    primary(stage)?.command("markers", "create", series, PATIENT).await.map_err(failed)?;
    let filter = format!(r#"markers.markers: {{"_id": "{LATER}"}}"#);
    let pipeline = r#"markers.markers: [{"$count": "n"}, {"$match": {"n": {"$gt": 1}}}]"#;
    drill::replays_the_log::<Mongo>(stage, &[&filter, pipeline]).await?;
    drill::fails(stage, &["db.markers.find()"], "names no collection").await?;
    drill::is_refused(stage, r#"markers.markers: [{"$out": "copy"}]"#, "final stage").await
}

/// Many small updates of large documents are replayed without keeping their old versions.
pub(super) async fn replay_takes_little_space(stage: &mut Stage) -> Result<(), StoryError> {
    fill(stage, DOCUMENTS, 20).await?;
    let primary = primary(stage)?;
    let update = json!({ "update": "filler", "updates": [{ "q": {}, "u": { "$inc": { "seen": 1 } }, "multi": true }] });
    for _ in 0..UPDATES {
        primary.command("filler", "update", update.clone(), PATIENT).await.map_err(failed)?;
    }
    drill::extend_archive::<Mongo>(stage).await?;
    let volumes = stage.sandbox.options().layout.root().join("volumes");
    let query = format!(r#"filler.filler: {{"seen": {UPDATES}}}"#);
    let mut peak = 0;
    {
        let queries = [query.as_str()];
        let mut drill = std::pin::pin!(drill::passes(stage, &queries));
        loop {
            if let Ok(result) = tokio::time::timeout(Duration::from_millis(100), &mut drill).await {
                break result?;
            }
            let history = files(&volumes).into_iter().find(|file| file.ends_with("drill/data/WiredTigerHS.wt"));
            peak = peak.max(history.and_then(|file| file.metadata().ok()).map_or(0, |file| file.len()));
        }
    }
    let seen = format!("the copy's history file grew to {peak} bytes");
    must((1..LARGEST_HISTORY).contains(&peak), seen.as_str())?;
    stage.evidence.fact("replay of many updates", seen, true);
    Ok(())
}

pub(super) async fn corrupt_page_fails(stage: &mut Stage) -> Result<(), StoryError> {
    primary(stage)?.insert("markers", "cold", vec![json!({ "text": NEEDLE })], PATIENT).await.map_err(failed)?;
    let mut spots = Spots::default();
    for pod in Mongo::await_clean(stage).await?.pods {
        let server = member(stage, &pod.name)?;
        server.admin("fsync").await.map_err(failed)?;
        let stats =
            server.command("markers", "collStats", json!({ "collStats": "cold" }), PATIENT).await.map_err(failed)?;
        let table = stats["wiredTiger"]["uri"].as_str().and_then(|uri| uri.strip_prefix("statistics:table:"));
        spots.add(stage, &pod.name, table.ok_or_else(|| failed("collStats names no file"))?, 1).await?;
    }
    spots.fail_a_drill(stage).await
}
