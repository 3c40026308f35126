use super::*;
use driver_core::top::locks::Lock;
use driver_core::top::{Session, Table, WaitChart, WaitSeries, locks};

fn session(id: &str, blocked_by: &[&str]) -> Session {
    let blocked_by = blocked_by.iter().map(|id| (*id).to_owned()).collect();
    Session { id: id.to_owned(), blocked_by, statement: format!("statement of {id}"), ..Session::default() }
}

fn ordered(sessions: &[Session]) -> Vec<(&str, usize, usize)> {
    blocking::order(sessions).iter().map(|entry| (entry.session.id.as_str(), entry.depth, entry.blocks)).collect()
}

fn shown(snapshot: &Snapshot) -> String {
    let arguments = "orders-0".to_owned();
    let view =
        View { pod: "orders-0", title: String::new(), arguments, paint: Paint::Plain, is_wide: false, width: Some(80) };
    view.render(snapshot, 5)
}

#[test]
fn reader_waits_for_the_queued_migration_and_not_the_holder() {
    let mut sessions = ["other", "reader", "migration", "holder"].map(|id| session(id, &[]));
    let lock = |session, mode, is_granted| Lock { resource: "table", session, mode, is_granted };
    let listed = [
        lock("holder", "S", true),
        lock("migration", "S", true),
        lock("migration", "X", false),
        lock("reader", "S", false),
    ];
    locks::link(&mut sessions, &listed, |a, b| a == "X" || b == "X");
    assert_eq!(ordered(&sessions), [("holder", 0, 2), ("migration", 1, 1), ("reader", 2, 0), ("other", 0, 0)]);
}

#[test]
fn deadlock_and_vanished_blocker_show_each_session_once() {
    let sessions = [session("c", &["gone"]), session("a", &["b"]), session("b", &["a"])];
    assert_eq!(ordered(&sessions), [("a", 0, 1), ("b", 1, 1), ("c", 0, 0)]);
}

#[test]
fn long_queue_hides_no_other_root_on_a_narrow_terminal() {
    let mut sessions: Vec<Session> = (0..1000).map(|id| session(&id.to_string(), &["first"])).collect();
    let first = Session { transaction_seconds: Some(60.0), ..session("first", &[]) };
    sessions.extend([first, session("second", &[]), session("late", &["second"])]);
    sessions[0].client = "long ".repeat(40);
    let text = shown(&Snapshot { sessions, ..Snapshot::default() });
    for expected in ["(5 of 1003)", "statement of second", "--kill first@"] {
        assert!(text.contains(expected), "{text}");
    }
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
}

#[test]
fn kill_is_offered_only_for_a_blocker_that_lasts() {
    for (idle, age, waited, is_offered) in
        [(false, 0.01, 9.0, false), (false, 9.0, 0.1, true), (true, 9.0, 0.1, false), (true, 9.0, 9.0, true)]
    {
        let root = Session { idle, seconds: Some(age), ..session("root", &[]) };
        let waiter = Session { seconds: Some(waited), ..session("waiter", &["root"]) };
        let text = shown(&Snapshot { sessions: vec![root, waiter], ..Snapshot::default() });
        assert_eq!(text.contains("--kill root@"), is_offered, "{text}");
    }
}

#[test]
fn object_with_the_most_waiters_is_named_first() {
    let waiter = |object: &str| Session { wait_object: object.to_owned(), ..session("waiter", &[]) };
    let sessions = vec![waiter("table a"), waiter("table b"), waiter("table b"), session("other", &[])];
    let text = shown(&Snapshot { sessions, ..Snapshot::default() });
    assert!(text.contains("Locks: 2 sessions wait for table b; 1 session waits for table a\n"), "{text}");
}

#[test]
fn control_characters_stay_text_in_every_format() {
    let odd = "\u{1b}[2J\u{9b}\r\u{202e}";
    let session = Session { user: odd.into(), client: odd.into(), state: odd.into(), ..session(odd, &[]) };
    let session = Session { wait_object: odd.into(), ..session };
    let tables = vec![Table::new(odd, odd, &[odd], [json!([odd])])];
    let waits = WaitChart { step_seconds: 10, classes: vec![WaitSeries { wait: odd.into(), sessions: vec![1.0] }] };
    let snapshot = Snapshot {
        sessions: vec![session.clone()],
        tables,
        notes: vec![odd.into()],
        findings: vec![odd.into()],
        waits,
    };
    let [json, yaml] = [Output::Json, Output::Yaml].map(|output| serialized(&json!(snapshot), output).unwrap());
    assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), json!(snapshot));
    for text in [shown(&snapshot), view::describe(&session), json, yaml] {
        assert!(text.contains("[2J") && !text.contains(['\u{1b}', '\u{9b}', '\r', '\u{202e}']), "{text:?}");
    }
}

#[test]
fn name_fits_neither_a_reused_id_nor_another_member() {
    let first = session("7", &[]);
    let later = Session { incarnation: "later".to_owned(), ..first.clone() };
    assert_ne!(handle("orders-0", &first), handle("orders-0", &later));
    assert_ne!(handle("orders-0", &first), handle("orders-1", &first));
}

#[test]
fn chart_stacks_the_classes_and_names_the_largest_first() {
    let class = |wait: &str, sessions: [f32; 4]| WaitSeries { wait: wait.to_owned(), sessions: sessions.into() };
    let classes = vec![class("cpu", [2.0, 1.0, 1.0, 1.0]), class("replication", [0.0, 2.0, 2.0, 2.0])];
    let text = chart::render(&WaitChart { step_seconds: 10, classes }, 3, 80, Paint::Plain).unwrap();
    let expected = ["   3.0 │ RRR", "       │cRRR", "       │cccc", "   now: R replication 2.0, c cpu 1.0"];
    assert_eq!(text.lines().skip(1).collect::<Vec<_>>(), expected);
}
