//! What people see, pinned; and commands against a served pilot.

use super::agent::AgentArgs;
use super::cluster::fetch::{self, AskArgs};
use super::cluster::state::PilotState;
use super::command::Command;
use super::grammar::parse;
use super::output::paint::Paint;
use super::{policy, status, why};
use crate::golden::check as golden;
use crate::http::sample::{decisions, name, state};
use crate::http::{Board, Health, serve};
use protocol::admin::AdminReports;
use protocol::id::PilotName;
use protocol::search::{self, HealthStatus, SearchReport};
use protocol::view::Liveness;
use std::time::Duration;
use steps::pilot::state::{DecisionsDocument, MemberState, StateDocument};

#[test]
fn the_command_line_is_sound() {
    super::grammar::definition().debug_assert();
}

#[test]
fn short_n_of_why_is_a_count_or_a_namespace() {
    for (line, namespace, last) in [
        ("pilot why -n 5", None, 5),
        ("pilot why -n shop orders", Some("shop"), 10),
        ("pilot why -n shop -n5", Some("shop"), 5),
        ("pilot why --namespace 5 --last 3", Some("5"), 3),
    ] {
        let Command::Why(args) = parse(line.split(' ')).unwrap() else { panic!("{line}") };
        let args = why::resolve(args);
        assert_eq!((args.kube.namespace.as_deref(), args.last), (namespace, last), "{line}");
    }
}

#[test]
fn a_thread_that_hangs_holds_no_program_that_is_done() {
    let (end, ended) = std::sync::mpsc::channel::<()>();
    let (given_up, waited) = std::sync::mpsc::channel();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();
    let done = super::process::finish(runtime, async {
        tokio::task::spawn_blocking(move || {
            // As long as the test has patience, a name service does not answer.
            let answer = ended.recv_timeout(Duration::from_secs(20));
            given_up.send(answer).unwrap();
        });
        7
    });
    assert_eq!((done, waited.try_recv().is_err()), (7, true));
    drop(end);
}

#[test]
fn the_status_screen_is_the_pinned_one() {
    golden("status.txt", &status::render(&state().into(), None, Paint::Plain, false));
    golden("status-wide.txt", &status::render(&state().into(), None, Paint::Plain, true));
}

#[test]
fn status_shows_the_meshs_internals_only_if_it_is_wide() {
    let mut state = crate::http::sample::healthy();
    for report in state.members.iter_mut().flat_map(|member| &mut member.report) {
        std::sync::Arc::make_mut(report).overview.rack = None;
    }
    let [narrow, wide] = [false, true].map(|wide| status::render(&state.clone().into(), None, Paint::Plain, wide));
    for internal in ["epoch", "votes", "VOTE", "HOST-ID", "0f2b8c1e", "a1b2c3d4e5f6", "RACK"] {
        assert!(wide.contains(internal) && !narrow.contains(internal), "{internal} in\n{narrow}\n{wide}");
    }
}

#[test]
fn a_status_without_coordinator_says_so_and_ends_with_three() {
    let mut state = state();
    assert_eq!(status::code(&state), 0);
    state.coordinator.as_mut().unwrap().degraded = Some("2 of 4 promises, 3 are needed".into());
    state.gossip.lonely = true;
    state.me.trouble = Some("disk full\u{1b}[2J".into());
    assert_eq!(status::code(&state), 3);
    let degraded = status::render(&state.clone().into(), None, Paint::Plain, false);
    state.coordinator = None;
    state.cluster = None;
    state.operation = None;
    state.members.clear();
    assert_eq!(status::code(&state), 3);
    golden(
        "status-degraded.txt",
        &format!("{degraded}\n---\n{}", status::render(&state.clone().into(), None, Paint::Plain, false)),
    );
}

#[test]
fn status_names_the_cluster_after_its_first_statefulset() {
    let mut state = state();
    state.me.name = PilotName::parse("orders-b-0").unwrap();
    state.members[0].name = state.me.name.clone();
    let cluster_line =
        |wide| status::render(&state.clone().into(), None, Paint::Plain, wide).lines().nth(2).unwrap().to_owned();
    assert_eq!(cluster_line(false), "cluster      orders");
    assert_eq!(cluster_line(true), "cluster      orders (ID c-5f3a)");
}

#[test]
fn status_shows_the_worst_health_of_the_reachable_members() {
    let mut state = state();
    state.members.retain(|member| member.database.is_some());
    state.members.truncate(2);
    for (member, status) in state.members.iter_mut().zip([HealthStatus::Green, HealthStatus::Red]) {
        let health = search::Health { status, unassigned: 2, initializing: 0, relocating: 1, red_indices: Vec::new() };
        let report = SearchReport { health: Some(health), roles: ["data".into()].into(), ..SearchReport::default() };
        member.liveness = Liveness::Live;
        member.database.as_mut().unwrap().search = Some(Box::new(report));
    }
    let screen = status::render(&state.clone().into(), None, Paint::Plain, false);
    assert!(screen.contains("health       red, shards: 2 unassigned, 0 initializing, 1 relocating\n"), "{screen}");
    assert!(screen.contains(" ROLES ") && screen.contains(" data "), "{screen}");
    state.members.iter_mut().for_each(|member| member.liveness = Liveness::Silent);
    assert!(status::render(&state.clone().into(), None, Paint::Plain, false).contains("health       unknown"));
}

#[test]
fn status_shows_the_pause_and_the_last_backup_and_repair() {
    let mut state = crate::http::sample::healthy();
    let maintenance = state.maintenance.get_or_insert_default();
    (maintenance.paused, maintenance.next_repair) = (true, Some(1));
    let screen = status::render(&state.clone().into(), None, Paint::Plain, false);
    assert!(screen.starts_with("orders is paused: 3 of 3"), "{screen}");
    assert!(screen.contains("last backup  1 d 1 h ago\nverified     none\nlast repair  none\n"), "{screen}");
}

#[test]
fn colours_change_nothing_but_the_colour() {
    let coloured = status::render(&state().into(), None, Paint::Colours, false);
    assert!(coloured.contains("\u{1b}[32mserving\u{1b}[0m"));
    let mut plain = String::new();
    let mut rest = coloured.as_str();
    while let Some((before, after)) = rest.split_once("\u{1b}[") {
        plain.push_str(before);
        rest = after.split_once('m').unwrap().1;
    }
    plain.push_str(rest);
    assert_eq!(plain, status::render(&state().into(), None, Paint::Plain, false));
}

fn why(state: &StateDocument, decisions: &DecisionsDocument, words: &str) -> String {
    let line = ["pilot", "why"].into_iter().chain(words.split(' '));
    let Command::Why(args) = parse(line).unwrap() else { panic!("{words}") };
    why::render(&state.clone().into(), decisions, &why::resolve(args), Paint::Plain)
}

#[test]
fn failed_discovery_is_the_answer_until_a_pilot_is_found() {
    let (mut state, mut decisions) = (state(), decisions());
    let reason = &mut decisions.own[0].reasons[0];
    (reason.rule, reason.fact) = (policies::plan::Rule::PeerDiscovery, "fix Service orders".into());
    assert!(!why(&state, &decisions, "-n 0").contains("fix Service orders"));
    state.members.truncate(1);
    assert!(why(&state, &decisions, "-n 0").contains("problem   fix Service orders"));
}

#[test]
fn internal_steps_are_shown_only_on_request() {
    let mut decisions = decisions();
    decisions.own[0].reasons[0].rule = policies::plan::Rule::StampFirst;
    assert!(!why(&state(), &decisions, "-n 10").contains("StampFirst"));
    assert!(why(&state(), &decisions, "--all").contains("StampFirst"));
}

#[test]
fn reasons_are_told_newest_first_and_in_words() {
    golden("why.txt", &why(&state(), &decisions(), "-n shop"));
    golden("why-orders-3.txt", &why(&state(), &decisions(), "orders-3"));
    let one = why(&state(), &decisions(), "-n 1");
    assert!(one.contains("refuses  orders: size 2") && !one.contains("JoinByGrant"), "{one}");
}

#[test]
fn who_remembers_nothing_says_whom_to_ask() {
    let mut follower = state();
    follower.me.name = name(0);
    let told = why(&follower, &decisions(), "orders-9");
    assert_eq!(
        told.rsplit("\n\n").next().unwrap(),
        "orders-0 has no recorded decision about orders-9: query the coordinator, orders-1 at http://10.0.0.2:7300, which keeps a longer history\n"
    );
}

#[test]
fn a_setting_is_explained_with_its_meaning() {
    let balanced = policies::policy::Policy::default();
    let one: Vec<_> = balanced.explain().into_iter().filter(|e| e.path.ends_with("election.lease")).collect();
    let told = policy::explanation(&one, true, Paint::Plain);
    assert!(told.starts_with("SETTING") && told.lines().count() > 3, "{told}");
}

#[tokio::test]
async fn a_served_state_is_fetched_whole_and_a_missing_pilot_is_told_with_the_remedy() {
    let board = Board::new();
    board.set(state(), AdminReports::new(), decisions(), Health { alive: Ok(()), started: true, ready: vec![] });
    let handle = serve("127.0.0.1:0".parse().unwrap(), board).await.unwrap();
    let ask = AskArgs { url: format!("http://{}/state", handle.address()), timeout: Duration::from_secs(20) };
    assert_eq!(fetch::get::<StateDocument>(&ask, "/state").await.unwrap(), state());
    let other = fetch::get::<DecisionsDocument>(&ask, "/state").await.unwrap_err().to_string();
    assert!(other.contains("another version"), "{other}");
    let error = fetch::get::<StateDocument>(&ask, "/nothing").await.unwrap_err().to_string();
    assert!(error.contains("404"), "{error}");
    drop(handle);
    let error = fetch::get::<StateDocument>(&AskArgs { url: "http://127.0.0.1:1".into(), ..ask.clone() }, "/state")
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("127.0.0.1:1/state") && error.contains("PILOT_URL"), "{error}");
    let error = fetch::get::<StateDocument>(&AskArgs { url: "https://a".into(), ..ask }, "/state").await.unwrap_err();
    let error = error.to_string();
    assert!(error.contains("only http"), "{error}");
}

#[test]
fn pilots_are_injected_with_an_image_that_can_be_one_and_taken_out_without() {
    const ORDERS: &str = include_str!("../../../docs/examples/orders.yaml");
    let inject = |more: &[&str]| {
        let words = ["pilot", "inject", "-f", "orders.yaml", "--follow-members", "--secure=false"];
        let Command::Inject(args) = parse(words.iter().chain(more)).unwrap() else {
            panic!("it is the command to inject")
        };
        super::deploy::inject(&args, ORDERS, "orders.yaml")
    };
    for wrong in ["", " ", "a b", ":1", "registry.example/pilot:{{tag}}"] {
        let told = inject(&["--image", wrong]).unwrap_err();
        assert!(told.starts_with(&format!("--image is `{wrong}` but must be an image name")), "{told}");
    }
    inject(&["--image", "registry.example/pilot:0.5.0"]).unwrap();
    inject(&["--image", "", "--remove"]).unwrap();
}

#[test]
fn what_is_told_to_be_needed_gives_the_rights_to_the_account_that_the_pods_have() {
    const ORDERS: &str = include_str!("../../../docs/examples/orders.yaml");
    let line = ["pilot", "inject", "-f", "orders.yaml", "--image", "pilot:1", "--follow-members", "--secure=false"];
    let Command::Inject(args) = parse(line).unwrap() else { panic!("the command to inject") };
    let told = |text: &str| super::deploy::inject(&args, text, "orders.yaml").unwrap().remarks.join("\n");
    assert!(told(ORDERS).contains("`pilot rbac orders | kubectl apply -f -`"), "{}", told(ORDERS));
    let own = ORDERS.replace("      terminationGrace", "      serviceAccountName: shop\n      terminationGrace");
    assert!(told(&own).contains("`pilot rbac orders --service-account shop | kubectl apply -f -`"), "{}", told(&own));
}

fn agent(line: &[&str]) -> AgentArgs {
    let command = parse(["pilot", "agent"].iter().chain(line)).unwrap();
    let Command::Agent(args) = command else { panic!("{command:?}") };
    *args
}

const RIGHT: [&str; 12] = [
    "--set",
    "orders",
    "--namespace",
    "shop",
    "--pod",
    "orders-2",
    "--pod-uid",
    "u-2",
    "--pod-ip",
    "10.0.0.3",
    "--keys",
    "/keys",
];

#[test]
fn right_arguments_are_taken_with_their_defaults() {
    let (args, entry) = agent(&[&RIGHT[..], &["--seed", "pilots:7302", "--seed", "[::1]:9"]].concat()).check().unwrap();
    let args = args.settings;
    assert_eq!(args.mesh, "shop/orders");
    assert_eq!(args.state_dir.to_str(), Some("/var/lib/cassandra/pilot"));
    assert_eq!(args.http.to_string(), "0.0.0.0:7300");
    assert_eq!(args.stream.to_string(), "0.0.0.0:7301");
    assert_eq!(args.gossip.to_string(), "0.0.0.0:7302");
    assert_eq!(args.seeds, ["pilots:7302", "[::1]:9"]);
    assert_eq!((args.claim_template.as_str(), args.cluster_name.as_str()), ("data", "orders"));
    assert_eq!((entry.name(), args.client_port), ("cassandra", 9042));
}

#[test]
fn a_pod_of_the_other_address_family_listens_on_that_family() {
    let mut args = agent(&RIGHT);
    args.pod_ip = Some("fd00::3".into());
    assert_eq!(args.check().unwrap().0.settings.http.to_string(), "[::]:7300");
}

#[test]
fn all_faults_of_the_arguments_are_named_together() {
    let args = AgentArgs {
        set: Some("Orders".into()),
        pod: Some("orders-x".into()),
        pod_ip: Some("0.0.0.0".into()),
        launcher_socket: format!("/{}", "s".repeat(120)),
        data_dir: "/data".into(),
        http_listen: Some("0.0.0.0:7301".into()),
        gossip_listen: Some("7302".into()),
        seeds: vec!["pilots".into(), "a:b:1".into()],
        claim_template: "data".into(),
        database: "oracle".into(),
        config_dir: "/c".into(),
        data_center: "dc\n1".into(),
        rack: String::new(),
        client_port: "0".into(),
        ..AgentArgs::default()
    };
    golden("agent-faults.txt", &format!("{}\n", args.check().err().unwrap()));
}

#[test]
fn a_pod_of_another_set_is_refused() {
    for pod in ["ordersa-1", "orders", "order-1", "orders-01"] {
        let mut args = agent(&RIGHT);
        args.pod = Some(pod.into());
        let faults = args.check().err().unwrap().to_string();
        assert!(faults.contains("must be a pod of --set"), "{pod}: {faults}");
    }
}

/// Three healthy members, of which `orders-0` has lost this process generation of `orders-2`, relative to the current one.
fn losing_orders_2(generations_ago: u64) -> StateDocument {
    let mut state = crate::http::sample::healthy();
    let generation = protocol::id::Generation(state.members[2].generation.0 - generations_ago);
    let lost = vec![protocol::id::PilotId { name: name(2), generation }];
    let mesh = &mut std::sync::Arc::make_mut(state.members[0].report.as_mut().unwrap()).mesh;
    mesh.silent = lost.clone();
    mesh.ended = lost;
    state
}

#[test]
fn status_names_a_pilot_that_is_missing() {
    let mut state = losing_orders_2(0);
    for liveness in [Liveness::Live, Liveness::Silent] {
        state.members[2].liveness = liveness;
        assert_eq!(notes(&state, &state.members[0]), ["cannot reach orders-2", "saw the pilot exit on orders-2"]);
    }
    // The same holds for a new member that does not vote yet.
    state.roster.pop();
    assert_eq!(notes(&state, &state.members[0]).len(), 2);
    assert_eq!(notes(&state, &state.members[2])[0], "unreachable, showing its last report");
}

#[test]
fn planned_restart_leaves_no_note_in_other_rows() {
    let mut restarting = losing_orders_2(0);
    restarting.members[2].liveness = Liveness::Departed;
    assert_eq!(notes(&restarting, &restarting.members[2]), ["shut down, showing its last report"]);
    let mut killed = losing_orders_2(0);
    killed.members[2].liveness = Liveness::Silent;
    killed.operation = state().operation;
    let operation = killed.operation.as_mut().unwrap();
    operation.kind = "restart".into();
    operation.subject = "orders-2".into();
    operation.step = "orders-2 is starting in its new pod".into();
    assert_eq!(status::step(operation), "starting in its new pod");
    for state in [restarting, killed, losing_orders_2(1)] {
        assert_eq!(notes(&state, &state.members[0]), [""; 0]);
    }
}

#[test]
fn member_that_was_scaled_in_is_shown_as_removed() {
    for liveness in [Liveness::Departed, Liveness::Silent] {
        let mut state = losing_orders_2(0);
        state.roster.pop();
        crate::http::sample::overview(&mut state).desired = Some(2);
        state.policy.differing = vec![name(2)];
        state.members[2].liveness = liveness;
        state.members[2].database.as_mut().unwrap().terminating = true;
        let screen = status::render(&state.clone().into(), None, Paint::Plain, false);
        assert!(screen.starts_with("orders is healthy: 2 of 2") && screen.contains("  removed  "), "{screen}");
        assert_eq!(screen.matches("orders-2").count(), 1, "{screen}");
        assert!(!screen.contains("unreachable"), "{screen}");
    }
}

#[test]
fn only_member_is_not_told_to_check_its_network() {
    let mut state = state();
    state.gossip.lonely = true;
    state.roster.truncate(1);
    state.members.truncate(1);
    let status = status::render(&state.clone().into(), None, Paint::Plain, false);
    assert!(!status.contains("cannot reach any other pilot"), "{status}");
}

#[test]
fn search_member_without_a_pool_is_not_shown_in_a_rack() {
    let mut state = crate::http::sample::healthy();
    let shows_rack =
        |state: &StateDocument| status::render(&state.clone().into(), None, Paint::Plain, true).contains("rack1");
    std::sync::Arc::make_mut(state.members[0].report.as_mut().unwrap()).overview.rack = Some("rack1".into());
    assert!(shows_rack(&state));
    state.members[0].database.as_mut().unwrap().search = Some(Box::default());
    assert!(!shows_rack(&state));
}

fn notes(state: &StateDocument, member: &MemberState) -> Vec<String> {
    status::notes(state, &PilotState::from(state.clone()).admin_view(), member)
}

#[test]
fn status_shows_role_lag_drain_and_health_of_any_database() {
    let mut json = serde_json::json!(crate::http::sample::healthy());
    json["admin"] = serde_json::json!({
        "orders-0": { "role": "primary", "available": true, "columns": [{ "name": "WAL", "value": "0/5A" }] },
        "orders-1": {
            "role": "secondary", "available": false, "lag": { "behind": 9, "millis": 250 },
            "drain": { "state": "running", "remaining": 7 },
        },
        "orders-2": { "lag": "from a newer pilot" },
    });
    let screen = status::render(&fetch::read(&json).unwrap(), None, Paint::Plain, false);
    let row = |name: &str| {
        let line = screen.lines().find(|line| line.starts_with(name)).unwrap();
        line.split_whitespace().collect::<Vec<_>>().join(" ")
    };
    assert!(screen.starts_with("orders needs you: the cluster does not serve all of its data\n"), "{screen}");
    assert!(row("NAME").contains("CRASHES ROLE LAG WAL DISK"), "{screen}");
    assert!(row("orders-0").contains("primary - 0/5A"), "{screen}");
    assert!(row("orders-1").contains("replica 250 ms unknown"), "{screen}");
    assert!(row("orders-1").contains("being drained, 7 remaining"), "{screen}");
    assert!(row("orders-2").contains("unknown unknown unknown"), "{screen}");
}
