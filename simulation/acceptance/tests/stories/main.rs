//! Scenarios in the sandbox. Each line of [`LINES`] runs on one cluster, while a client writes at QUORUM.
//!
//! | variable | meaning |
//! | --- | --- |
//! | `PILOT_STORIES` | comma-separated selectors: `all`, `LINE`, or `LINE::TEXT` for the scenarios whose names contain the text; default: [`DEFAULT`]. A filter on the command line takes precedence. |
//! | `PILOT_STORIES_BINARY` | another build of `pilot` to run, for example to see a test fail before its fix |
//! | `PILOT_RESTORE_SEEDS` | the seeds of `cassandra-random-restores`, as `FIRST..END` |
//! | `PILOT_E2E_ETCD`, `PILOT_E2E_ETCD_BEFORE` | directories with etcd 3.5 and 3.4, instead of Debian's packages |
//! | `PILOT_E2E_MONGODB`, `PILOT_E2E_MONGODB_BEFORE` | directories with `mongod` 8.0 and 7.0, instead of conda-forge's packages |
//! | `PILOT_E2E_PYMONGO` | a directory with a `python3` that has pymongo |
//! | `PILOT_E2E_MYSQL`, `PILOT_E2E_MYSQL_NEXT` | directories with `mysqld` and `mysql` 8.4 and 9, instead of conda-forge's packages |
//! | `PILOT_E2E_PYMYSQL` | a directory with a `python3` that has PyMySQL and `cryptography` |
//! | `PILOT_POSTGRESQL` | the major version of the `postgresql` lines: `15`, `16`, `17`, or by default `18` |
//! | `PILOT_E2E_POSTGRESQL_18`, `PILOT_E2E_POSTGRESQL_17` | directories with `postgres` and its tools, instead of conda-forge's packages; with `_BEFORE`, the start of a minor upgrade |
//! | `PILOT_E2E_DJANGO` | a directory with a `python3` that has Django and the database's driver |
//! | `PILOT_E2E_KUBE_APISERVER` | the `kube-apiserver` of `etcd-apiserver` |
//! | `PILOT_E2E_KEEP` | keep the logs and data of a line that passed |
//! | `PILOT_STOCK_TIMING` | use Cassandra's default delays |
//!
//! Different lines can run at the same time in separate processes.

mod backup;
mod datacenters;
mod etcd;
#[path = "../support/harness.rs"]
mod harness;
mod mongodb;
mod mysql;
mod postgresql;
mod released;
mod search;

use harness::Harness;
use libtest_mimic::Trial;
use simulation::database::{Server, model};
use simulation::sandbox::distribution::{FetchError, Progress, ensure_cassandra, ensure_cassandra_before};
use simulation::sandbox::engine::{Options, Sandbox};
use simulation::sandbox::layout::Layout;
use simulation::scenario::ScenarioError;
use simulation::scenario::runner::Needs::{Check, Members, Nothing, Previous, Setup};
use simulation::scenario::runner::{self, Scenario, Summary};
use simulation::scenario::sandbox::policy::without_schedules;
use simulation::scenario::sandbox::{
    Stage, cleanup, coordinators, deaths, exclusions, founding, healthy, maintenance, membership, outages, primary,
    repair, replacement, returns, roll, rows, steps, tune, upgrade,
};
use std::error::Error;
use std::process::ExitCode;
use std::sync::Arc;
use tokio::runtime::Runtime;

type Story = Scenario<Stage, Result<(), ScenarioError>>;
type FindServer = fn() -> Result<Arc<dyn Server>, FetchError>;

/// Scenarios that share a cluster, and how that cluster is set up.
struct Line {
    name: &'static str,
    stories: &'static [Story],
    /// Fetches the database that the cluster starts with.
    database: FindServer,
    /// Whether the cluster is later upgraded to the current Cassandra.
    upgrades: bool,
    /// The second octet of the pods' addresses, which differs so that lines can run side by side.
    octet: u8,
    /// The pods' grace period in seconds.
    grace: u64,
    /// The streaming limit in MiB per second.
    streaming: Option<u32>,
    /// Additions to `cassandra.yaml`, or the server settings of a search database.
    settings: Option<&'static str>,
}

const SMOKE_LINE: Line = Line {
    name: "smoke",
    stories: SMOKE,
    database: || Ok(Arc::new(ensure_cassandra(Progress::Shown)?)),
    upgrades: false,
    octet: 55,
    grace: AMPLE,
    streaming: None,
    settings: None,
};

const LINES: &[Line] = &[
    Line { name: "model", stories: MODEL, database: || model::ENTRY.server(Progress::Shown), octet: 56, ..SMOKE_LINE },
    Line {
        name: "model-primary",
        stories: PRIMARY,
        database: || model::WITH_PRIMARY.server(Progress::Shown),
        octet: 63,
        ..SMOKE_LINE
    },
    SMOKE_LINE,
    // The repair before a replacement starts one JVM for each token range.
    Line { name: "first", stories: FIRST, octet: 51, settings: Some("num_tokens: 4\n"), ..SMOKE_LINE },
    Line { name: "slow", stories: SLOW, octet: 52, grace: 20, streaming: Some(1), ..SMOKE_LINE },
    Line {
        name: "upgrade",
        stories: UPGRADE,
        database: || Ok(Arc::new(ensure_cassandra_before(Progress::Shown)?)),
        upgrades: true,
        octet: 53,
        grace: 90,
        ..SMOKE_LINE
    },
    Line { name: "maintenance", stories: MAINTENANCE, octet: 47, settings: Some("num_tokens: 4\n"), ..SMOKE_LINE },
    Line { name: "jobs", stories: JOBS, octet: 54, ..SMOKE_LINE },
    Line { name: "tune", stories: TUNE, octet: 57, ..SMOKE_LINE },
];

/// What a plain `cargo test` runs: these scenarios of these lines, with their setup and checks. Other lines are ignored tests.
const DEFAULT: &[(&str, &[&str])] = &[
    ("model", &["a_fourth_member_joins", "the_fourth_leaves", "an_idle_coordinator", "a_changed_template"]),
    ("model-primary", &["switchover_moves", "label_follows_a_failover"]),
    ("smoke", &["a_killed_database", "restored_from_a_backup"]),
    ("opensearch-smoke", &["scale_in_drains"]),
    ("elasticsearch-smoke", &["scale_in_drains"]),
    ("etcd", &["killed_server"]),
    ("mongodb", &["killed_primary_is_replaced_on_request"]),
    ("mysql", &["killed_primary_is_replaced_and_rejoins"]),
    ("postgresql", &["killed_primary_is_succeeded"]),
];

/// The policy of the gate: quick to drain, short pauses, everything else balanced.
const POLICY: &str = "apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: { name: gate }\nspec:\n  restart: { timeToDrain: 10s, stopTimeout: 30s }\n  scale: { bounds: { min: 1 }, settle: 1s }\n  rollout: { settle: 2s }\n";

/// Seconds of grace in which a leave is over before its pod ends, as the stories of the first mesh demand. Cassandra's own waits in a
/// leave are a minute, and with them a busy machine has needed more than 90 seconds.
const AMPLE: u64 = 180;

/// Hand-overs and routing, on the built-in database with a primary.
const PRIMARY: &[Story] = &[
    (Setup, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(rows::write(s))),
    (Members(3), "switchover_moves_the_primary_and_its_label", |s| Box::pin(primary::switchover(s))),
    (Members(3), "rolling_restart_hands_over_once", |s| Box::pin(primary::rolling_restart(s))),
    (Members(3), "primary_hands_over_when_its_pod_is_deleted", |s| Box::pin(primary::deleted_pod(s))),
    (Members(3), "primary_hands_over_before_its_removal", |s| Box::pin(primary::scale_in(s))),
    (Members(3), "label_follows_a_failover", |s| Box::pin(primary::failover(s))),
    (Check, "no_older_epoch_committed_after_a_newer_stamp", |s| Box::pin(rows::epochs(s))),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(rows::all_rows(s))),
];

/// The basic operations on the built-in database, which starts in a moment.
const MODEL: &[Story] = &[
    (Setup, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(rows::write(s))),
    (Members(3), "a_fourth_member_joins_by_grant", |s| Box::pin(steps::scale(s, 4))),
    (Members(4), "the_fourth_leaves_confirmed_by_peers_before_its_pod_ends", |s| Box::pin(steps::scale(s, 3))),
    (Members(3), "an_idle_coordinator_killed_is_replaced_and_no_database_notices", |s| {
        Box::pin(coordinators::kill_idle_coordinator(s))
    }),
    (Members(3), "a_changed_template_rolls_one_member_at_a_time", |s| Box::pin(roll::roll(s))),
    (Members(3), "plan_predicts_a_scale_out", |s| Box::pin(tune::plan_predicts_scaling(s, 4))),
    (Members(4), "rule_scales_in_and_yields_when_reverted", |s| Box::pin(tune::rule_scales_in_and_yields(s))),
    (Members(4), "plan_predicts_a_scale_in", |s| Box::pin(tune::plan_predicts_scaling(s, 3))),
    (Check, "no_older_epoch_committed_after_a_newer_stamp", |s| Box::pin(rows::epochs(s))),
    (Members(3), "no_database_ended_that_nobody_killed", |s| Box::pin(rows::restarts(s))),
    (Members(3), "nothing_is_founded_again_where_a_claim_carries_an_identity", |s| {
        Box::pin(founding::record_written_anew(s))
    }),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(rows::all_rows(s))),
];

/// The basic operations on real Cassandra: start, restart, join, cleanup and decommission.
const SMOKE: &[Story] = &[
    (Setup, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(rows::write(s))),
    (Members(3), "healthy_cluster_raises_no_alarm", |s| Box::pin(healthy::raises_no_alarm(s))),
    (Members(3), "a_killed_database_is_back_locally_at_once", |s| Box::pin(steps::kill_database(s, "cassandra-1"))),
    (Members(3), "a_fourth_member_joins_by_grant", |s| Box::pin(steps::scale(s, 4))),
    (Members(4), "the_fourth_leaves_confirmed_by_peers_before_its_pod_ends", |s| Box::pin(steps::scale(s, 3))),
    (Members(3), "no_database_ended_that_nobody_killed", |s| Box::pin(rows::restarts(s))),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(rows::all_rows(s))),
    RESTORE,
];

const RESTORE: Story = (Nothing, "deleted_data_is_restored_from_a_backup", |s| {
    Box::pin(simulation::scenario::sandbox::backup::delete_and_restore(s))
});

/// One mesh from nothing, through everything that may befall it.
const FIRST: &[Story] = &[
    (Nothing, "nobody_founds_while_one_declared_member_has_not_answered", |s| Box::pin(founding::founding_waits(s))),
    (Setup, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(rows::write(s))),
    (Members(3), "a_member_whose_volume_is_lost_is_replaced_once_a_person_approves_it", |s| {
        Box::pin(replacement::lost_volume(s))
    }),
    (Members(3), "a_killed_database_is_back_locally_at_once", |s| Box::pin(steps::kill_database(s, "cassandra-1"))),
    (Members(3), "a_killed_database_is_back_also_without_api_and_without_its_agent", |s| {
        Box::pin(deaths::kill_database_alone(s))
    }),
    (Members(3), "a_fourth_member_joins_by_grant", |s| Box::pin(steps::scale(s, 4))),
    (Members(4), "the_fourth_leaves_confirmed_by_peers_before_its_pod_ends", |s| Box::pin(steps::scale(s, 3))),
    (Previous, "the_kept_claim_takes_a_new_identity_and_its_old_data_is_moved_aside", |s| {
        Box::pin(membership::rejoin_on_kept_claim(s))
    }),
    (Members(4), "the_coordinator_killed_inside_a_leave_is_replaced_and_the_leave_ends_once", |s| {
        Box::pin(steps::kill_coordinator_while_leaving(s, 3))
    }),
    (Members(3), "the_leaving_pods_own_agent_killed_leaves_the_rest_to_its_launcher", |s| {
        Box::pin(membership::leave_without_own_agent(s))
    }),
    (Members(3), "a_scale_in_below_the_replication_factor_is_undone_and_said", |s| {
        Box::pin(membership::refused_scale_in(s))
    }),
    (Members(3), "an_idle_coordinator_killed_is_replaced_and_no_database_notices", |s| {
        Box::pin(coordinators::kill_idle_coordinator(s))
    }),
    (Members(3), "a_write_of_a_stopped_coordinator_is_refused_when_it_wakes", |s| {
        Box::pin(coordinators::late_write_is_refused(s))
    }),
    (Members(3), "a_coordinator_cut_off_with_a_minority_refuses_and_the_majority_acts", |s| {
        Box::pin(coordinators::minority_refuses(s))
    }),
    (Members(3), "without_the_api_everything_serves_and_nothing_is_decided", |s| Box::pin(outages::outage_idle(s))),
    (Members(3), "a_join_goes_on_while_the_api_is_away_and_ends_when_it_is_back", |s| {
        Box::pin(outages::outage_in_mid_join(s))
    }),
    (Members(3), "who_alone_reaches_the_api_leads", |s| Box::pin(outages::who_reaches_the_api_leads(s))),
    (Members(3), "all_pods_killed_at_once_return_as_the_same_members_at_new_addresses", |s| {
        Box::pin(returns::all_pods_killed(s))
    }),
    (Members(3), "the_founder_replaced_and_all_stopped_one_alone_starts", |s| Box::pin(returns::one_alone_starts(s))),
    (Members(3), "a_changed_template_rolls_one_member_at_a_time", |s| Box::pin(roll::roll(s))),
    (Members(3), "a_crash_loop_is_slowed_down_and_told_and_the_volume_stays", |s| Box::pin(deaths::crash_loop(s))),
    (Check, "no_older_epoch_committed_after_a_newer_stamp", |s| Box::pin(rows::epochs(s))),
    (Members(3), "no_database_ended_that_nobody_killed", |s| Box::pin(rows::restarts(s))),
    (Members(3), "nothing_is_founded_again_where_a_claim_carries_an_identity", |s| {
        Box::pin(founding::record_written_anew(s))
    }),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(rows::all_rows(s))),
];

/// A mesh whose databases stream slowly and whose pods get little time.
const SLOW: &[Story] = &[
    (Setup, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Members(3), "a_fourth_member_joins_by_grant", |s| Box::pin(steps::scale(s, 4))),
    (Members(4), "data_enough_for_a_slow_leave_is_written", |s| Box::pin(rows::write_much(s))),
    (Previous, "a_leave_cut_off_by_a_short_grace_is_resumed_after_the_pod_is_back_and_ends_once", |s| {
        Box::pin(membership::leave_cut_off(s))
    }),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(rows::all_rows(s))),
    (Check, "no_older_epoch_committed_after_a_newer_stamp", |s| Box::pin(rows::epochs(s))),
    (Members(3), "no_database_ended_that_nobody_killed", |s| Box::pin(rows::restarts(s))),
];

/// A mesh that is taken to the next major version of its database and back, with rows written all the while.
const UPGRADE: &[Story] = &[
    (Setup, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(rows::write(s))),
    (Members(3), "all_members_are_taken_to_the_next_major_version", |s| Box::pin(upgrade::to_version(s, "5.0.9"))),
    (Previous, "newer_schema_prevents_a_rollback", |s| Box::pin(upgrade::newer_schema_prevents_a_rollback(s))),
    (Previous, "and_back_while_their_data_allows_it", |s| Box::pin(upgrade::to_version(s, "4.1.10"))),
    (Previous, "and_to_the_next_again", |s| Box::pin(upgrade::to_version(s, "5.0.9"))),
    (Previous, "their_data_is_written_anew", |s| Box::pin(upgrade::write_anew(s))),
    (Previous, "from_then_on_the_older_version_is_refused_and_nothing_is_lost", |s| {
        Box::pin(upgrade::refused_downgrade(s, "4.1.10", "5.0.9"))
    }),
    (Check, "no_older_epoch_committed_after_a_newer_stamp", |s| Box::pin(rows::epochs(s))),
    (Members(3), "no_database_ended_that_nobody_killed", |s| Box::pin(rows::restarts(s))),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(rows::all_rows(s))),
];

/// Scheduled and requested repairs.
const MAINTENANCE: &[Story] = &[
    (Setup, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Members(3), "scheduled_repair_makes_a_replica_whole", |s| {
        Box::pin(maintenance::scheduled_repair_makes_a_replica_whole(s))
    }),
    (Members(3), "jobs_leave_out_tables", |s| Box::pin(exclusions::jobs_leave_out_tables(s))),
    (Members(3), "hung_repair_is_divided_and_can_be_cancelled", |s| {
        Box::pin(maintenance::hung_repair_is_divided_and_can_be_cancelled(s))
    }),
    (Members(3), "pilots_stand_down_for_auto_repair", |s| Box::pin(maintenance::auto_repair_takes_over(s))),
];

/// Rules and plans, on any real database.
const TUNE: &[Story] = &[
    (Setup, "three_members_form", |s| Box::pin(steps::form(s, 3))),
    (Setup, "rows_are_written_from_here_to_the_end", |s| Box::pin(rows::write(s))),
    (Members(3), "rule_scales_out_under_load", |s| Box::pin(tune::rule_scales_out_under_load(s))),
    (Members(4), "plan_predicts_a_scale_in", |s| Box::pin(tune::plan_predicts_scaling(s, 3))),
    (Members(3), "plan_predicts_a_rollout", |s| Box::pin(tune::plan_predicts_rollout(s))),
    (Check, "every_acknowledged_row_is_read_back", |s| Box::pin(rows::all_rows(s))),
];

/// Cleanup and repair, each with the failure that it prevents and with interruptions.
const JOBS: &[Story] = &[
    (Setup, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Members(3), "deleted_rows_stay_deleted_after_scaling_out_and_in", |s| {
        Box::pin(cleanup::deleted_rows_stay_deleted(s))
    }),
    (Members(3), "scale_in_waits_for_a_cleanup_that_is_interrupted", |s| {
        Box::pin(cleanup::scale_in_waits_for_interrupted_cleanup(s))
    }),
    (Members(3), "repair_covers_the_lost_ranges_once_despite_interruptions", |s| {
        Box::pin(repair::interrupted_repair_resumes(s))
    }),
];

fn main() -> ExitCode {
    if let Some(code) = simulation::sandbox::multicall::run_as_pilot() {
        return code;
    }
    run().unwrap_or_else(|error| {
        eprintln!("{error}");
        ExitCode::FAILURE
    })
}

fn run() -> Result<ExitCode, Box<dyn Error>> {
    let names: Vec<&str> = all_lines().map(|line| line.name).chain(datacenters::names()).collect();
    let mut harness = Harness::new(&names);
    if harness.filters.is_empty()
        && let Ok(selectors) = std::env::var("PILOT_STORIES")
    {
        harness.filters = filters_of(&selectors, &names)?;
        harness.arguments.exact = true;
        harness.arguments.include_ignored = true;
    }
    for (name, texts) in DEFAULT {
        if let Some(text) = texts.iter().find(|text| !has_scenario(name, text)) {
            return Err(format!("DEFAULT: no scenario matches {name}::{text}").into());
        }
    }
    let runtime = Arc::new(Runtime::new()?);
    let mut trials: Vec<Trial> = all_lines().filter_map(|line| line.trial(&harness, &runtime)).collect();
    trials.extend(datacenters::trials(&harness, &runtime));
    Ok(harness.run(trials))
}

/// The exact filters for a value of `PILOT_STORIES`. Each of its selectors must match a scenario.
fn filters_of(selectors: &str, names: &[&str]) -> Result<Vec<String>, String> {
    let mut filters = Vec::new();
    for (name, text) in selectors.split(',').map(runner::parse_selector) {
        let lines = if name == "all" { names.to_vec() } else { vec![name] };
        if !lines.iter().any(|line| has_scenario(line, text)) {
            return Err(format!("PILOT_STORIES: no scenario matches {name}::{text}; the lines are {names:?}"));
        }
        filters.extend(lines.iter().map(|line| format!("{line}::{text}")));
    }
    Ok(filters)
}

fn has_scenario(name: &str, text: &str) -> bool {
    all_lines().any(|line| line.name == name && !runner::select(line.stories, &[text]).is_empty())
        || datacenters::has_scenario(name, text)
}

fn keep_if_wanted(folder: tempfile::TempDir, passed: bool) {
    if !passed || std::env::var_os("PILOT_E2E_KEEP").is_some() {
        println!("the logs and data are kept in {}", folder.keep().display());
    }
}

fn all_lines() -> impl Iterator<Item = &'static Line> {
    [LINES, search::LINES, backup::LINES, etcd::LINES, mongodb::LINES, mysql::LINES, postgresql::LINES, released::LINES]
        .into_iter()
        .flatten()
}

impl Line {
    /// The test that runs its selected scenarios, if there are any.
    fn trial(&'static self, harness: &Harness, runtime: &Arc<Runtime>) -> Option<Trial> {
        let default = DEFAULT.iter().find(|(name, _)| *name == self.name);
        let is_plain_run = harness.filters.is_empty() && !harness.arguments.include_ignored;
        let stories = match default {
            Some((_, texts)) if is_plain_run => runner::select(self.stories, texts),
            Some(_) | None => runner::select(self.stories, &harness.texts(self.name)),
        };
        if stories.is_empty() {
            return None;
        }
        let runtime = Arc::clone(runtime);
        let trial = Trial::ignorable_test(self.name, move || {
            if let Some(why) = self.obstacle() {
                return Ok(harness::skip(stories.len(), &format!("sandbox scenarios, {}", self.name), &why));
            }
            let mut summary = Summary::default();
            let started = runtime.block_on(self.run(&stories, &mut summary));
            started.map_err(|error| format!("cannot start the sandbox: {error}"))?;
            harness::conclude(&summary)
        });
        Some(trial.with_ignored_flag(default.is_none()))
    }

    /// Why it cannot run on this machine.
    fn obstacle(&self) -> Option<String> {
        if self.name == "cassandra-backup" && simulation::sandbox::s3::S3Server::find().is_none() {
            return Some("minio is not in PATH: set PILOT_E2E_MINIO=$(.ci/fetch minio)".to_owned());
        }
        etcd::obstacle(self.name).or_else(|| postgresql::obstacle(self.name))
    }

    async fn run(&self, stories: &[Story], summary: &mut Summary) -> Result<(), Box<dyn Error>> {
        println!("\nrunning {} stories on the {} mesh", stories.len(), self.name);
        let database = (self.database)()?;
        let images = if self.upgrades {
            vec![ensure_cassandra_before(Progress::Shown)?, ensure_cassandra(Progress::Shown)?]
        } else {
            Vec::new()
        };
        let folder = tempfile::tempdir()?;
        // The pilot whose backups are recorded may be one that rejects `never`.
        let is_recording = std::env::var_os("PILOT_RECORD_RELEASE").is_some();
        let policy = if is_recording { POLICY.to_owned() } else { without_schedules(POLICY) };
        let options = Options {
            layout: Layout::new(folder.path().join("sandbox")),
            replicas: 3,
            database,
            images,
            policy,
            pilot: std::env::var_os("PILOT_STORIES_BINARY").map(Into::into),
            stock_timing: std::env::var_os("PILOT_STOCK_TIMING").is_some(),
            grace: self.grace,
            octet: self.octet,
            streaming: self.streaming,
        };
        let sandbox = Sandbox::start_with_settings(options, self.settings).await?;
        let mut stage = Stage::new(sandbox);
        let passed = runner::run(self.name, &mut stage, stories, summary).await;
        println!("\n{}", stage.evidence.render());
        stage.sandbox.shutdown().await;
        keep_if_wanted(folder, passed);
        Ok(())
    }
}
