//! OpenSearch and Elasticsearch: damaged and partial backups, a lost cluster's application, and allocation filters.

use super::search::{add, ask, expect_documents, get, invert_data, stored_indices};
use super::*;
use http::Method;
use serde_json::{Value, json};
use simulation::sandbox::backups::folder;
use simulation::sandbox::process::signal;
use simulation::scenario::sandbox::steps;
use std::fs;

pub(super) const DAMAGE: &[crate::Story] = stories![
    Setup application_is_backed_up,
    Nothing selected_index_brings_only_its_pipeline,
    Nothing red_index_makes_a_partial_backup_unless_excluded,
    Nothing backup_at_the_shard_limit_saves_the_data,
    Nothing drill_at_the_shard_limit_blames_no_backup,
    Nothing oversized_definitions_make_a_partial_backup,
    Nothing broad_template_does_not_spoil_the_backup,
    Nothing emptied_destination_takes_backups_again,
    Nothing backups_of_a_deleted_list_stop_counting,
    Nothing corrupt_index_is_not_replaced,
    Nothing backup_after_a_lost_file_is_a_full_copy,
    Setup new_cluster_gets_a_working_application,
    Nothing new_cluster_gets_all_but_the_damaged_indices,
    Nothing drill_finds_truncated_metadata,
    Nothing retention_reads_what_it_keeps,
];

pub(super) const ALLOCATION: &[crate::Story] = stories![
    Setup three_members_form,
    Nothing exclusions_of_user_and_pilots_both_hold,
    Nothing member_with_the_only_copy_gets_a_spare,
];

const PINNED_TO: &str = "index.routing.allocation.require._id";
const REQUIRED_NAME: &str = "index.routing.allocation.require._name";
const ALLOWED_ON: &str = "index.routing.allocation.include._name";
const EXCLUDED_NAME: &str = "cluster.routing.allocation.exclude._name";

fn pod_name(stage: &Stage, ordinal: u32) -> String {
    format!("{}-{ordinal}", stage.sandbox.set_name())
}

async fn put(stage: &Stage, path: &str, body: Value) -> Outcome {
    ask(stage, Method::PUT, path, body).await.map(drop)
}

async fn post(stage: &Stage, path: &str) -> Outcome {
    ask(stage, Method::POST, path, Value::Null).await.map(drop)
}

async fn delete(stage: &Stage, path: &str) -> Outcome {
    await_due_backup(stage).await?;
    ask(stage, Method::DELETE, path, Value::Null).await.map(drop)
}

async fn set(stage: &Stage, name: &str, value: Value) -> Outcome {
    put(stage, "/_cluster/settings", json!({ "persistent": { name: value } })).await
}

async fn back_up(stage: &Stage) -> Outcome<String> {
    Ok(backup(stage, "create").await?["summary"]["name"].as_str().ok_or("the backup has no name")?.to_owned())
}

fn expect_text(found: &Value, expected: &str) -> Outcome {
    ensure(found.to_string().contains(expected), format!("`{expected}` is not in {found}"))
}

/// The folder of an index in the repository that has this backup.
pub(super) fn stored(stage: &Stage, backup: &str, index: &str) -> Outcome<PathBuf> {
    let first = stored_indices(stage).with_file_name("");
    stored_below(first, backup, index)
}

fn stored_below(first: PathBuf, backup: &str, index: &str) -> Outcome<PathBuf> {
    for root in (2..=8).map(|number| first.join(format!("repository-{number}"))).chain([first.clone()]) {
        let Ok(generation) = fs::read(root.join("index.latest")) else { continue };
        let list = root.join(format!("index-{}", u64::from_be_bytes(generation[..].try_into()?)));
        let list: Value = serde_json::from_slice(&fs::read(list)?)?;
        if list["snapshots"].to_string().contains(backup) {
            return Ok(root.join("indices").join(list["indices"][index]["id"].as_str().ok_or("no such index")?));
        }
    }
    Err(format!("no repository has {backup}").into())
}

fn remove_files(folder: PathBuf, prefix: &str) -> Outcome {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(prefix) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

async fn application_is_backed_up(stage: &mut Stage) -> Outcome {
    // A pod that is still being started would outlive its sandbox.
    stage.until("the first pilots", PATIENCE, |seen| seen.states.len() == 3).await?;
    start_single(stage, "").await?;
    set_policy(stage, "keep: 50").await?;
    let node = stage.seen().identity(&pod_name(stage, 0)).ok_or("no node ID")?;
    for name in ["tidy", "a%20b%3F", "declared"] {
        put(stage, &format!("/_ingest/pipeline/{name}"), json!({ "description": "old", "processors": [] })).await?;
    }
    let component = json!({ "template": { "settings": { "default_pipeline": "a b?" } } });
    put(stage, "/_component_template/piped", component).await?;
    let template = json!({ "index_patterns": ["events*"], "data_stream": {}, "composed_of": ["piped"] });
    put(stage, "/_index_template/events", template).await?;
    put(stage, "/_template/daily", json!({ "index_patterns": ["daily-*"], "aliases": { "days": {} } })).await?;
    if has_scripts(stage) {
        put(stage, "/_scripts/one", json!({ "script": { "lang": "painless", "source": "1" } })).await?;
        put(stage, "/_search/pipeline/ranked", json!({ "request_processors": [] })).await?;
    }
    put(stage, "/orders", json!({ "settings": { "default_pipeline": "tidy" }, "aliases": { "shop": {} } })).await?;
    for name in ["orders", "orders-old", "shrinking", "invoices", "events", "events-debug"] {
        add(stage, name).await?;
    }
    put(stage, "/shrinking,events/_settings", json!({ PINNED_TO: node, ALLOWED_ON: "*-0" })).await?;
    put(stage, "/events/_settings", json!({ REQUIRED_NAME: "gone" })).await?;
    put(stage, "/events-debug/_settings", json!({ REQUIRED_NAME: "*-0" })).await?;
    post(stage, "/orders-old/_close?wait_for_active_shards=1").await?;
    back_up(stage).await?;
    expect_text(&backup(stage, "drill").await?, "6 indices with 6 documents")
}

/// Elasticsearch's test distribution has no script language.
fn has_scripts(stage: &Stage) -> bool {
    stage.sandbox.set_name() == "opensearch"
}

async fn selected_index_brings_only_its_pipeline(stage: &mut Stage) -> Outcome {
    let declared = "/_ingest/pipeline/declared";
    for path in ["/orders", "/_ingest/pipeline/tidy", declared] {
        delete(stage, path).await?;
    }
    expect_text(&backup(stage, "restore latest --only orders").await?, "created pipeline tidy")?;
    ensure(get(stage, declared).await.is_err(), "a pipeline that the index does not need is back")?;
    put(stage, declared, json!({ "description": "old", "processors": [] })).await
}

async fn red_index_makes_a_partial_backup_unless_excluded(stage: &mut Stage) -> Outcome {
    await_due_backup(stage).await?;
    put(stage, "/scratch?wait_for_active_shards=0", json!({ "settings": { PINNED_TO: "gone" } })).await?;
    fails_with(stage, "create", "lacks shards of scratch").await?;
    let listed = |seen: &Snapshot| Some(state(seen)?.complete.last().filter(|last| last.damaged)?.name.clone());
    let seen = stage.until("the partial backup", PATIENCE, |seen| listed(seen).is_some()).await?;
    let partial = listed(&seen).ok_or("no partial backup")?;
    fails_with(stage, "restore latest --only scratch --only invoices --replace", "lacks shards of scratch").await?;
    set_policy(stage, "keep: 50, exclude: ['scr*', events-debug]").await?;
    let name = back_up(stage).await?;
    let saved = get(stage, &format!("/_snapshot/pilotmesh/{name}")).await?["snapshots"][0]["indices"].to_string();
    ensure(saved.contains("orders-old") && !saved.contains("scratch") && !saved.contains("debug"), saved)?;
    delete(stage, "/scratch,invoices").await?;
    set_policy(stage, "keep: 50").await?;
    fails_with(stage, &format!("restore {partial} --only scratch --only invoices"), "is partial").await?;
    ensure(get(stage, "/scratch").await.is_err(), "an index without its shard was restored")?;
    expect_documents(stage, "invoices", 1).await
}

async fn backup_at_the_shard_limit_saves_the_data(stage: &mut Stage) -> Outcome {
    await_due_backup(stage).await?;
    set(stage, "cluster.max_shards_per_node", json!(1)).await?;
    let created = fails_with(stage, "create", "is partial: it has no templates and pipelines").await;
    set(stage, "cluster.max_shards_per_node", Value::Null).await?;
    created?;
    let newest = get(stage, "/_cat/snapshots/pilotmesh?format=json&s=id:desc").await?;
    let drill = format!("drill {}", newest[0]["id"].as_str().ok_or("no snapshot")?);
    expect_text(&backup(stage, &drill).await?, "a new cluster would also need pipeline a b?, pipeline tidy")
}

/// Whether the cluster state counts each of these backups as good.
async fn await_good(stage: &Stage, expected: &[(&String, bool)]) -> Outcome {
    let agrees = |seen: &Snapshot| {
        let listed = state(seen).map(|state| &state.complete[..]).unwrap_or_default();
        expected
            .iter()
            .all(|(name, is_good)| listed.iter().any(|backup| backup.name == **name && backup.damaged != *is_good))
    };
    Ok(stage.until(&format!("the backups {expected:?}"), PATIENCE / 20, agrees).await.map(drop)?)
}

async fn drill_at_the_shard_limit_blames_no_backup(stage: &mut Stage) -> Outcome {
    let limit = "cluster.max_shards_per_node";
    put(stage, "/wide", json!({ "settings": { "number_of_shards": 3, "number_of_replicas": 0 } })).await?;
    let name = back_up(stage).await?;
    let health = get(stage, "/_cluster/health/*?expand_wildcards=open,hidden").await?;
    let states = ["active_shards", "initializing_shards", "unassigned_shards"];
    let open: u64 = states.iter().filter_map(|state| health[state].as_u64()).sum();
    set(stage, limit, json!(1)).await?;
    fails_with(stage, "drill", "raise `cluster.max_shards_per_node`, and run this again. No damage").await?;
    set(stage, limit, json!(open + 2)).await?;
    fails_with(stage, "drill", "no room to check wide: ").await?;
    await_good(stage, &[(&name, true)]).await?;
    set(stage, limit, json!(open + 3)).await?;
    backup(stage, "drill").await?;
    set(stage, limit, Value::Null).await?;
    delete(stage, "/wide").await?;
    let next = back_up(stage).await?;
    ensure(repository_of(stage, &next)? == repository_of(stage, &name)?, "the repository counts as damaged")
}

/// The newest backup in the cluster state.
fn last_backup(stage: &Stage) -> Outcome<String> {
    Ok(state(&stage.seen()).and_then(|state| state.complete.last()).ok_or("no backup")?.name.clone())
}

async fn oversized_definitions_make_a_partial_backup(stage: &mut Stage) -> Outcome {
    let pipeline = |mib: usize| json!({ "description": "x".repeat(mib << 20), "processors": [] });
    let complete = back_up(stage).await?;
    for (name, mib) in [("huge", 7), ("large-1", 5), ("large-2", 5)] {
        put(stage, &format!("/_ingest/pipeline/{name}"), pipeline(mib)).await?;
    }
    fails_with(stage, "create", "is partial: it lacks pipeline huge, because").await?;
    let has_newer =
        |seen: &Snapshot| state(seen).and_then(|state| state.complete.last()).is_some_and(|last| last.damaged);
    stage.until("the partial backup", PATIENCE / 20, has_newer).await?;
    let partial = last_backup(stage)?;
    await_good(stage, &[(&complete, true), (&partial, false)]).await?;

    // The pilot reads no response of more than 32 MiB.
    for name in ["large-3", "large-4", "large-5", "large-6"] {
        put(stage, &format!("/_ingest/pipeline/{name}"), pipeline(4)).await?;
    }
    fails_with(stage, "create", "is partial: it lacks all ingest pipelines, because").await?;

    for path in ["/_ingest/pipeline/large-*", "/_ingest/pipeline/huge", "/orders", "/_ingest/pipeline/tidy"] {
        delete(stage, path).await?;
    }
    expect_text(&backup(stage, &format!("restore {partial} --only orders")).await?, "created pipeline tidy")?;
    await_due_backup(stage).await
}

/// The folder of the repository that lists this backup.
fn repository_of(stage: &Stage, backup: &str) -> Outcome<PathBuf> {
    Ok(stored(stage, backup, "orders")?.ancestors().nth(2).ok_or("no repository")?.to_owned())
}

async fn backups_of_a_deleted_list_stop_counting(stage: &mut Stage) -> Outcome {
    // From the second round on, the lost list is in a further repository, and the first repository has backups too.
    for (is_cached, is_verified) in [(true, true), (false, true), (true, false), (false, false)] {
        let older = back_up(stage).await?;
        let newer = back_up(stage).await?;
        await_due_backup(stage).await?;
        let folder = repository_of(stage, &newer)?;
        remove_files(folder.clone(), "index-")?;
        remove_files(folder.clone(), "index.latest")?;
        if !is_cached {
            register_again(stage, &folder).await?;
        }
        if is_verified {
            fails_with(stage, "verify", "a new cluster would not find this backup").await?;
            await_good(stage, &[(&older, false), (&newer, false)]).await?;
            await_due_backup(stage).await?;
        }
        let summary = backup(stage, "create").await?["summary"].take();
        ensure(summary["addedBytes"] == summary["bytes"], format!("it is no full copy: {summary}"))?;
        let next = summary["name"].as_str().ok_or("no name")?.to_owned();
        await_good(stage, &[(&older, false), (&newer, false), (&next, true)]).await?;
        if is_cached && !is_verified {
            backup(stage, &format!("delete {older}")).await?;
        }
    }
    backup(stage, "verify").await?;
    expect_text(&backup(stage, "drill").await?, "6 indices with 6 documents")
}

/// Makes the servers forget what they have read from the repository in this folder.
async fn register_again(stage: &Stage, folder: &std::path::Path) -> Outcome {
    let all = get(stage, "/_snapshot").await?;
    let mut repositories = all.as_object().into_iter().flatten();
    let is_there = |found: &Value| found["settings"]["location"].as_str().map(std::path::Path::new) == Some(folder);
    let (name, found) = repositories.find(|(_, found)| is_there(found)).ok_or("no repository is in that folder")?;
    let path = format!("/_snapshot/{name}");
    delete(stage, &path).await?;
    put(stage, &path, json!({ "type": "fs", "settings": found["settings"] })).await
}

async fn broad_template_does_not_spoil_the_backup(stage: &mut Stage) -> Outcome {
    let path = "/_index_template/broad";
    let without_source = json!({ "mappings": { "_source": { "enabled": false } } });
    put(stage, path, json!({ "index_patterns": ["*20*"], "priority": 7, "template": without_source })).await?;
    back_up(stage).await?;
    backup(stage, "drill").await?;
    put(stage, path, json!({ "index_patterns": ["*-*-*"], "priority": 7, "data_stream": {} })).await?;
    back_up(stage).await?;
    delete(stage, path).await
}

async fn drill_finds_truncated_metadata(stage: &mut Stage) -> Outcome {
    for (folder, prefix, finding) in [
        (".", "meta-", "corrupt files of orders"),
        ("../..", "meta-", "corrupt files of events"),
        ("../..", "index-", "a new cluster would not find this backup"),
    ] {
        let name = back_up(stage).await?;
        let first = first_repository(stage).await?;
        for entry in fs::read_dir(stored_below(first, &name, "orders")?.join(folder))? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(prefix) {
                fs::write(entry.path(), &fs::read(entry.path())?[..100])?;
            }
        }
        fails_with(stage, "drill", finding).await?;
    }
    back_up(stage).await?;
    Ok(backup(stage, "drill").await.map(drop)?)
}

async fn retention_reads_what_it_keeps(stage: &mut Stage) -> Outcome {
    start_single(stage, "").await?;
    add(stage, "orders").await?;
    await_due_backup(stage).await?;
    let kept = back_up(stage).await?;
    backup(stage, &format!("keep {kept}")).await?;
    let good = back_up(stage).await?;
    set_policy(stage, "keep: 1").await?;
    let is_only_good = |seen: &Snapshot| state(seen).is_some_and(|it| it.task.is_none() && it.complete.len() == 1);
    stage.until("retention to delete the first backup", PATIENCE, is_only_good).await?;

    set_policy(stage, "keep: 50").await?;
    let shard = stored(stage, &good, "orders")?.join("0");
    let earlier = fs::read_dir(&shard)?.map(|entry| Ok(entry?.path())).collect::<Outcome<Vec<_>>>()?;
    let damaged = back_up(stage).await?;
    for entry in fs::read_dir(&shard)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with("snap-") && !earlier.contains(&entry.path()) {
            fs::remove_file(entry.path())?;
        }
    }
    set_policy(stage, "keep: 1").await?;
    let is_marked = |seen: &Snapshot| {
        state(seen).is_some_and(|it| it.complete.iter().any(|backup| backup.name == damaged && backup.damaged))
    };
    stage.until("retention to find the damage", PATIENCE, is_marked).await?;
    for name in [&kept, &good] {
        backup(stage, &format!("drill {name}")).await?;
    }
    Ok(())
}

async fn first_repository(stage: &Stage) -> Outcome<PathBuf> {
    let repository = get(stage, "/_snapshot/pilotmesh").await?;
    Ok(PathBuf::from(repository["pilotmesh"]["settings"]["location"].as_str().ok_or("no location")?))
}

async fn emptied_destination_takes_backups_again(stage: &mut Stage) -> Outcome {
    let erased = back_up(stage).await?;
    for entry in fs::read_dir(stored_indices(stage).with_file_name(""))? {
        let path = entry?.path();
        fs::remove_file(&path).or_else(|_| fs::remove_dir_all(&path))?;
    }
    back_up(stage).await?;
    backup(stage, "drill").await?;
    let seen = stage.seen();
    let listed = &state(&seen).ok_or("no backups")?.complete;
    ensure(listed.iter().all(|backup| backup.name != erased || backup.damaged), "an erased backup still counts")
}

async fn corrupt_index_is_not_replaced(stage: &mut Stage) -> Outcome {
    let name = back_up(stage).await?;
    invert_data(&stored(stage, &name, "invoices")?)?;
    for index in ["invoices", "orders"] {
        add(stage, index).await?;
    }
    fails_with(stage, &format!("restore {name} --only invoices --replace"), "corrupt files of invoices").await?;
    let pending = backup(stage, &format!("restore {name} --only invoices --only orders --replace")).await?;
    expect_text(&pending, "leaves out invoices")?;
    approve(stage, &pending).await?;
    fails_with(stage, "wait", "leaves out invoices").await?;
    expect_documents(stage, "invoices", 2).await?;
    expect_documents(stage, "orders", 1).await
}

async fn backup_after_a_lost_file_is_a_full_copy(stage: &mut Stage) -> Outcome {
    let earlier = back_up(stage).await?;
    let name = back_up(stage).await?;
    remove_files(stored(stage, &name, "shrinking")?.join("0"), "__")?;
    fails_with(stage, "drill", "corrupt files of shrinking").await?;
    for name in [&name, &earlier] {
        fails_with(stage, &format!("verify {name}"), "corrupt files of shrinking").await?;
    }
    back_up(stage).await?;
    backup(stage, "drill").await?;
    Ok(backup(stage, &format!("delete {name}")).await.map(drop)?)
}

/// Replaces the cluster with an empty one that has the same destination.
async fn lose_cluster(stage: &mut Stage, destination: &std::path::Path) -> Outcome {
    await_due_backup(stage).await?;
    start_single(stage, &format!("PILOT_BACKUP_DESTINATION=file://{}", destination.display())).await
}

/// Replaces the cluster with one of a single member.
async fn start_single(stage: &mut Stage, variables: &str) -> Outcome {
    recreate(stage, 1, variables, None).await?;
    stage.sandbox.hold_starts(false);
    Ok(steps::form(stage, 1).await?)
}

async fn new_cluster_gets_a_working_application(stage: &mut Stage) -> Outcome {
    lose_cluster(stage, &folder(&stage.sandbox.options().layout)).await?;
    put(stage, "/_ingest/pipeline/declared", json!({ "description": "new", "processors": [] })).await?;
    let result = backup(stage, &format!("restore latest --from {}", stage.sandbox.set_name())).await?;
    for note in ["(require._id, require._name)", "own version of pipeline declared", "as in the backup: orders-old"] {
        expect_text(&result, note)?;
    }
    await_due_backup(stage).await?;
    expect_text(&get(stage, "/_ingest/pipeline/declared").await?, "new")?;
    expect_text(&get(stage, "/_resolve/index/orders-old?expand_wildcards=all").await?, "closed")?;
    for (name, kept) in [("shrinking", ALLOWED_ON), ("events", ALLOWED_ON), ("events-debug", REQUIRED_NAME)] {
        expect_documents(stage, name, 1).await?;
        expect_text(&get(stage, &format!("/{name}/_settings?flat_settings=true")).await?, kept)?;
    }
    post(stage, "/events/_rollover").await?;
    for name in ["shop", "events", "daily-1"] {
        add(stage, name).await?;
    }
    if has_scripts(stage) {
        get(stage, "/_scripts/one").await?;
        get(stage, "/orders/_search?search_pipeline=ranked").await?;
    }
    expect_documents(stage, "days", 1).await
}

async fn new_cluster_gets_all_but_the_damaged_indices(stage: &mut Stage) -> Outcome {
    let write_index = add(stage, "events").await?["_index"].take();
    let name = back_up(stage).await?;
    let first = first_repository(stage).await?;
    lose_cluster(stage, first.ancestors().nth(2).ok_or("no destination")?).await?;
    let stored = |index| stored_below(first.clone(), &name, index);
    remove_files(stored(write_index.as_str().ok_or("no write index")?)?.join("0"), "__")?;
    remove_files(stored("invoices")?.join("0"), "snap-")?;
    remove_files(stored("shrinking")?, "meta-")?;
    let command = format!("restore {name} --from {}", stage.sandbox.set_name());
    fails_with(stage, &command, "000002, invoices, shrinking").await?;
    add(stage, "events").await?;
    expect_documents(stage, "events", 2).await?;
    expect_documents(stage, "shop", 2).await?;
    await_readiness(stage, &pod_name(stage, 0), true).await
}

async fn three_members_form(stage: &mut Stage) -> Outcome {
    Ok(steps::form(stage, 3).await?)
}

/// Creates an index whose only copy must be on this pod.
async fn pin(stage: &Stage, index: &str, pod: &str) -> Outcome {
    let settings = json!({ "number_of_replicas": 0, "routing.allocation.require._name": pod });
    put(stage, &format!("/{index}"), json!({ "settings": settings })).await
}

/// Waits until the server says of each index whether its shard may stay on its node.
async fn await_may_remain(stage: &Stage, expected: [(&str, &str); 2]) -> Outcome {
    let agrees = || async {
        for (index, verdict) in expected {
            let shard = json!({ "index": index, "shard": 0, "primary": true });
            let answer = ask(stage, Method::POST, "/_cluster/allocation/explain", shard).await;
            if !answer.is_ok_and(|answer| answer["can_remain_on_current_node"] == verdict) {
                return false;
            }
        }
        true
    };
    Ok(stage.until_true(&format!("the verdicts {expected:?}"), PATIENCE / 5, agrees).await?)
}

async fn exclusions_of_user_and_pilots_both_hold(stage: &mut Stage) -> Outcome {
    let excluded = pod_name(stage, 1);
    pin(stage, "excluded", &excluded).await?;
    pin(stage, "leaving", &pod_name(stage, 2)).await?;
    set(stage, EXCLUDED_NAME, json!(excluded)).await?;
    stage.sandbox.scale(2)?;
    await_may_remain(stage, [("leaving", "no"), ("excluded", "no")]).await?;
    await_exclusion(stage, &excluded).await?;
    set(stage, EXCLUDED_NAME, Value::Null).await?;
    await_may_remain(stage, [("leaving", "no"), ("excluded", "yes")]).await?;
    set(stage, EXCLUDED_NAME, json!(excluded)).await?;
    await_may_remain(stage, [("leaving", "no"), ("excluded", "no")]).await?;
    stage.sandbox.scale(3)?;
    await_may_remain(stage, [("leaving", "yes"), ("excluded", "no")]).await?;
    await_exclusion(stage, &excluded).await?;
    set(stage, EXCLUDED_NAME, Value::Null).await?;
    delete(stage, "/excluded,leaving").await
}

/// Waits until the setting reads as the user wrote it.
async fn await_exclusion(stage: &Stage, pod: &str) -> Outcome {
    let is_plain = || async {
        let settings = get(stage, "/_cluster/settings?flat_settings=true").await;
        settings.is_ok_and(|settings| settings["persistent"][EXCLUDED_NAME] == pod)
    };
    Ok(stage.until_true("the user's value", PATIENCE, is_plain).await?)
}

async fn member_with_the_only_copy_gets_a_spare(stage: &mut Stage) -> Outcome {
    let policy = format!("{}  replace: {{ after: 30s }}\n", stage.sandbox.options().policy);
    fs::write(stage.sandbox.options().layout.policy(), policy)?;
    stage.until("three members", PATIENCE, |seen| seen.is_settled(3)).await?;
    let dead = pod_name(stage, 2);
    pin(stage, "scratch", &dead).await?;
    add(stage, "scratch").await?;
    put(stage, "/orders", json!({ "settings": { "number_of_replicas": 2 } })).await?;
    let containers: Vec<_> = stage.pod(&dead)?.processes.into_keys().collect();
    let server = stage.seen().database_pid(&dead).ok_or("no server")?;
    // With its launcher and pilot suspended, the member stays down.
    for container in &containers {
        stage.sandbox.signal(&dead, container, Signal::Stop);
    }
    signal(server, Signal::Kill);
    let is_kept = |seen: &Snapshot| {
        let condition = seen.record.as_ref().and_then(|record| record.condition("MemberDown"));
        condition.is_some_and(|condition| condition.message.contains("its spare has joined, but it is not retired"))
    };
    stage.until("the spare", PATIENCE / 2, is_kept).await?;
    let is_green =
        || async { get(stage, "/_cluster/health/orders").await.is_ok_and(|health| health["status"] == "green") };
    stage.until_true("replicas on the spare", PATIENCE, is_green).await?;
    fails_with(stage, "create", "lacks shards of scratch").await?;
    for container in &containers {
        stage.sandbox.signal(&dead, container, Signal::Continue);
    }
    stage.until("the spare to leave", PATIENCE, |seen| seen.is_settled(3)).await?;
    expect_documents(stage, "scratch", 1).await
}
