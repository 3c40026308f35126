//! What must be shown on real Cassandra: one mesh, story after story, a client writing at QUORUM all the while.
//!
//! The stories build on each other, so this program runs them itself, in order, and prints what the test runner prints.
//! Without a word the gate's part of the first mesh is told; `PILOT_STORIES=first` tells all of it, `=slow`, `=jobs` and `=upgrade` the
//! other meshes, `=all` everything. What is left out is printed as `NOT SHOWN`, with a count.
//!
//! `PILOT_STORIES_BINARY` names another build of `pilot` to run, for example to see a test fail before its fix.

use simulation::sandbox::distribution::{Progress, ensure_cassandra, ensure_cassandra_before};
use simulation::sandbox::engine::{Database, Options, Sandbox};
use simulation::sandbox::layout::Layout;
use simulation::story::{
    Stage, StoryError, cleanup, coordinators, deaths, founding, membership, outages, repair, replacement, returns,
    roll, rows, steps, upgrade,
};
use std::future::Future;
use std::pin::Pin;
use std::process::ExitCode;
use std::time::Instant;

type Told<'a> = Pin<Box<dyn Future<Output = Result<(), StoryError>> + 'a>>;
type Story = (When, &'static str, for<'a> fn(&'a mut Stage) -> Told<'a>);

/// When a story is told.
#[derive(Clone, Copy, PartialEq, Eq)]
enum When {
    /// Whenever its mesh is there.
    Always,
    /// Where its mesh is asked for by name: the gate has not the time for all of them.
    InFull,
}

use When::{Always, InFull};

/// The policy of the gate: quick to drain, short pauses, everything else balanced.
const POLICY: &str = "apiVersion: pilotmesh.io/v1alpha1\nkind: ClusterPolicy\nmetadata: { name: gate }\nspec:\n  restart: { timeToDrain: 10s, stopTimeout: 30s }\n  scale: { settle: 1s }\n  rollout: { settle: 2s }\n";

/// Seconds of grace in which a leave is over before its pod ends, as the stories of the first mesh demand. Cassandra's own waits in a
/// leave are a minute, and with them a busy machine has needed more than 90 seconds.
const AMPLE: u64 = 180;

/// One mesh from nothing, through everything that may befall it.
const FIRST: &[Story] = &[
    (InFull, "nobody_founds_while_one_declared_member_has_not_answered", |s| Box::pin(founding::founding_waits(s))),
    (Always, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Always, "rows_are_written_from_here_to_the_end", |s| Box::pin(rows::write(s))),
    (InFull, "a_member_whose_volume_is_lost_is_replaced_once_a_person_approves_it", |s| {
        Box::pin(replacement::lost_volume(s))
    }),
    (Always, "a_killed_database_is_back_locally_at_once", |s| Box::pin(steps::kill_database(s, "cassandra-1"))),
    (InFull, "a_killed_database_is_back_also_without_api_and_without_its_agent", |s| {
        Box::pin(deaths::kill_database_alone(s))
    }),
    (Always, "a_fourth_member_joins_by_grant", |s| Box::pin(steps::scale(s, 4))),
    (Always, "the_fourth_leaves_confirmed_by_peers_before_its_pod_ends", |s| Box::pin(steps::scale(s, 3))),
    (Always, "the_kept_claim_takes_a_new_identity_and_its_old_data_is_moved_aside", |s| {
        Box::pin(membership::rejoin_on_kept_claim(s))
    }),
    (Always, "the_coordinator_killed_inside_a_leave_is_replaced_and_the_leave_ends_once", |s| {
        Box::pin(steps::kill_coordinator_while_leaving(s, 3))
    }),
    (InFull, "the_leaving_pods_own_agent_killed_leaves_the_rest_to_its_launcher", |s| {
        Box::pin(membership::leave_without_own_agent(s))
    }),
    (Always, "a_scale_in_below_the_replication_factor_is_undone_and_said", |s| {
        Box::pin(membership::refused_scale_in(s))
    }),
    (Always, "an_idle_coordinator_killed_is_replaced_and_no_database_notices", |s| {
        Box::pin(coordinators::kill_idle_coordinator(s))
    }),
    (InFull, "a_write_of_a_stopped_coordinator_is_refused_when_it_wakes", |s| {
        Box::pin(coordinators::late_write_is_refused(s))
    }),
    (InFull, "a_coordinator_cut_off_with_a_minority_refuses_and_the_majority_acts", |s| {
        Box::pin(coordinators::minority_refuses(s))
    }),
    (Always, "without_the_api_everything_serves_and_nothing_is_decided", |s| Box::pin(outages::outage_idle(s))),
    (InFull, "a_join_goes_on_while_the_api_is_away_and_ends_when_it_is_back", |s| {
        Box::pin(outages::outage_in_mid_join(s))
    }),
    (InFull, "who_alone_reaches_the_api_leads", |s| Box::pin(outages::who_reaches_the_api_leads(s))),
    (Always, "all_pods_killed_at_once_return_as_the_same_members_at_new_addresses", |s| {
        Box::pin(returns::all_pods_killed(s))
    }),
    (InFull, "the_founder_replaced_and_all_stopped_one_alone_starts", |s| Box::pin(returns::one_alone_starts(s))),
    (Always, "a_changed_template_rolls_one_member_at_a_time", |s| Box::pin(roll::roll(s))),
    (InFull, "a_crash_loop_is_slowed_down_and_told_and_the_volume_stays", |s| Box::pin(deaths::crash_loop(s))),
    (Always, "no_older_epoch_committed_after_a_newer_stamp", |s| Box::pin(rows::epochs(s))),
    (Always, "no_database_ended_that_nobody_killed", |s| Box::pin(rows::restarts(s))),
    (InFull, "nothing_is_founded_again_where_a_claim_carries_an_identity", |s| {
        Box::pin(founding::record_written_anew(s))
    }),
    (Always, "every_acknowledged_row_is_read_back", |s| Box::pin(rows::all_rows(s))),
];

/// A mesh whose databases stream slowly and whose pods get little time.
const SLOW: &[Story] = &[
    (Always, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Always, "a_fourth_member_joins_by_grant", |s| Box::pin(steps::scale(s, 4))),
    (Always, "data_enough_for_a_slow_leave_is_written", |s| Box::pin(rows::write_much(s))),
    (Always, "a_leave_cut_off_by_a_short_grace_is_resumed_after_the_pod_is_back_and_ends_once", |s| {
        Box::pin(membership::leave_cut_off(s))
    }),
    (Always, "every_acknowledged_row_is_read_back", |s| Box::pin(rows::all_rows(s))),
    (Always, "no_older_epoch_committed_after_a_newer_stamp", |s| Box::pin(rows::epochs(s))),
    (Always, "no_database_ended_that_nobody_killed", |s| Box::pin(rows::restarts(s))),
];

/// A mesh that is taken to the next major version of its database and back, with rows written all the while.
const UPGRADE: &[Story] = &[
    (Always, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Always, "rows_are_written_from_here_to_the_end", |s| Box::pin(rows::write(s))),
    (Always, "all_members_are_taken_to_the_next_major_version", |s| Box::pin(upgrade::to_version(s, "5.0.9"))),
    (Always, "and_back_while_their_data_allows_it", |s| Box::pin(upgrade::to_version(s, "4.1.10"))),
    (Always, "and_to_the_next_again", |s| Box::pin(upgrade::to_version(s, "5.0.9"))),
    (Always, "their_data_is_written_anew", |s| Box::pin(upgrade::write_anew(s))),
    (Always, "from_then_on_the_older_version_is_refused_and_nothing_is_lost", |s| {
        Box::pin(upgrade::refused_downgrade(s, "4.1.10", "5.0.9"))
    }),
    (Always, "no_older_epoch_committed_after_a_newer_stamp", |s| Box::pin(rows::epochs(s))),
    (Always, "no_database_ended_that_nobody_killed", |s| Box::pin(rows::restarts(s))),
    (Always, "every_acknowledged_row_is_read_back", |s| Box::pin(rows::all_rows(s))),
];

/// Cleanup and repair, each with the failure that it prevents and with interruptions.
const JOBS: &[Story] = &[
    (Always, "three_members_form_one_after_the_other", |s| Box::pin(steps::form(s, 3))),
    (Always, "deleted_rows_stay_deleted_after_scaling_out_and_in", |s| Box::pin(cleanup::deleted_rows_stay_deleted(s))),
    (Always, "scale_in_waits_for_a_cleanup_that_is_interrupted", |s| {
        Box::pin(cleanup::scale_in_waits_for_interrupted_cleanup(s))
    }),
    (Always, "repair_covers_the_lost_ranges_once_despite_interruptions", |s| {
        Box::pin(repair::interrupted_repair_resumes(s))
    }),
];

fn main() -> ExitCode {
    if let Some(code) = simulation::sandbox::multicall::run_as_pilot() {
        return code;
    }
    let runtime = match tokio::runtime::Runtime::new() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("no runtime: {error}");
            return ExitCode::FAILURE;
        }
    };
    runtime.block_on(run())
}

async fn run() -> ExitCode {
    let asked = std::env::var("PILOT_STORIES").ok();
    let only = asked.clone().unwrap_or_else(|| "first".to_owned());
    let begun = Instant::now();
    let before = |only: &str| match only {
        "upgrade" | "all" => ensure_cassandra_before(Progress::Shown).map(Some),
        _ => Ok(None),
    };
    let (home, before) = match ensure_cassandra(Progress::Shown).and_then(|home| Ok((home, before(&only)?))) {
        Ok(homes) => homes,
        Err(error) => {
            eprintln!("{error}");
            println!("test result: FAILED. 0 passed; 1 failed; 0 ignored; 0 measured; 0 filtered out");
            return ExitCode::FAILURE;
        }
    };
    let mut passed = 0u32;
    let mut failed = 0u32;
    let mut left_out = 0u32;
    for (stage_name, stories, octet, grace, streaming) in [
        ("first", FIRST, 51u8, AMPLE, None),
        ("slow", SLOW, 52, 20, Some(1u32)),
        ("upgrade", UPGRADE, 53, 90, None),
        ("jobs", JOBS, 54, AMPLE, None),
    ] {
        if stage_name != only && only != "all" {
            println!(
                "NOT SHOWN: {} stories on the {stage_name} mesh (PILOT_STORIES={stage_name} shows them)",
                stories.len()
            );
            left_out += u32::try_from(stories.len()).unwrap_or(0);
            continue;
        }
        let told: Vec<&Story> = stories.iter().filter(|(when, ..)| *when == Always || asked.is_some()).collect();
        let untold = stories.len() - told.len();
        if untold > 0 {
            println!("NOT SHOWN: {untold} stories on the {stage_name} mesh (PILOT_STORIES={stage_name} shows them)");
            left_out += u32::try_from(untold).unwrap_or(0);
        }
        println!("\nrunning {} stories on the {stage_name} mesh", told.len());
        let folder = match tempfile::tempdir() {
            Ok(folder) => folder,
            Err(error) => {
                eprintln!("no folder: {error}");
                return ExitCode::FAILURE;
            }
        };
        let options = Options {
            layout: Layout::new(folder.path().join("sandbox")),
            replicas: 3,
            // An upgrade begins with the version before.
            database: Database::Cassandra(before.clone().filter(|_| stage_name == "upgrade").unwrap_or(home.clone())),
            images: before.iter().chain([&home]).cloned().collect(),
            policy: POLICY.to_owned(),
            pilot: std::env::var_os("PILOT_STORIES_BINARY").map(Into::into),
            stock_timing: std::env::var_os("PILOT_STOCK_TIMING").is_some(),
            grace,
            octet,
            streaming,
        };
        let sandbox = match Sandbox::start(options).await {
            Ok(sandbox) => sandbox,
            Err(error) => {
                eprintln!("{error}");
                return ExitCode::FAILURE;
            }
        };
        let mut stage = Stage::new(sandbox);
        let mut broken = false;
        for (_, name, story) in told {
            if broken {
                println!("test {stage_name}::{name} ... FAILED (an earlier story failed, this one was not begun)");
                failed += 1;
                continue;
            }
            let at = Instant::now();
            match story(&mut stage).await {
                Ok(()) => {
                    passed += 1;
                    println!("test {stage_name}::{name} ... ok ({:.0} s)", at.elapsed().as_secs_f64());
                }
                Err(error) => {
                    failed += 1;
                    broken = true;
                    println!("test {stage_name}::{name} ... FAILED ({:.0} s)\n    {error}", at.elapsed().as_secs_f64());
                }
            }
        }
        println!("\n{}", stage.evidence.render());
        if broken {
            rows::print_logs(stage.sandbox.options().layout.root());
        }
        stage.sandbox.shutdown().await;
    }
    println!(
        "test result: {}. {passed} passed; {failed} failed; 0 ignored; 0 measured; {left_out} filtered out; finished in {:.2}s\n",
        if failed == 0 { "ok" } else { "FAILED" },
        begun.elapsed().as_secs_f64()
    );
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
