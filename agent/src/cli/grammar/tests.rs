use super::*;
use crate::cli::command;

fn rewritten(typed: &str) -> String {
    let line = Line::read(&command(), format!("pilot {typed}").split(' ').map(OsString::from).collect());
    command().try_get_matches_from(&line.words).unwrap_or_else(|error| panic!("{typed}: {error}"));
    (1..line.words.len()).map(|index| line.word(index)).collect::<Vec<_>>().join(" ")
}

#[test]
fn cluster_comes_first_and_flags_may_precede_the_command() {
    for (typed, expected) in [
        ("-n status status", "status --namespace status"),
        ("-n 5 why", "why --namespace 5"),
        ("--context=a backup -nshop list orders", "backup list --context=a -nshop orders"),
        ("job start orders --only repair repair", "job start repair --only repair orders"),
        ("switchover orders orders-1 -o json", "switchover --cluster=orders orders-1 -o json"),
        ("approve orders 7-replace-orders-2", "approve --cluster=orders 7-replace-orders-2"),
        ("replace -yn shop orders orders-2", "replace -yn shop orders-2"),
        ("backup create -n shop", "backup create cluster -n shop"),
        ("restore latest", "backup restore cluster latest"),
        ("restore --to latest", "backup restore cluster --to latest"),
        ("expand 20Gi", "expand cluster 20Gi"),
    ] {
        assert_eq!(rewritten(typed), expected);
    }
}

#[test]
fn released_command_lines_stay_as_they_are() {
    for typed in [
        "why -n 5 orders-1",
        "job start repair cleanup",
        "switchover orders-1 --cluster orders",
        "backup show orders",
        "backup list -- orders",
        "backup list latest",
        "backup restore orders --to latest",
        "datacenter check east orders",
        "expand orders 20Gi",
        "connect orders -- -n restore",
    ] {
        assert_eq!(rewritten(typed), typed);
    }
}

#[test]
fn every_visible_command_is_in_one_group_of_the_help() {
    let pilot = help::visible(&command());
    let mut visible: Vec<&str> = pilot.get_subcommands().map(Command::get_name).collect();
    let mut grouped: Vec<&str> = help::GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
    visible.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(visible, grouped);
}

#[test]
fn every_command_on_a_cluster_takes_it_first_and_has_json() {
    let mut pilot = help::visible(&command());
    pilot.build();
    let names = help::GROUPS[..4].iter().flat_map(|(_, names)| names.iter());
    let mut pending: Vec<Command> = names.map(|name| pilot.find_subcommand(name).unwrap().clone()).collect();
    while let Some(mut command) = pending.pop() {
        pending.extend(command.get_subcommands().filter(|inner| inner.get_name() != "help").cloned());
        let usage = command.render_usage().to_string();
        // `pilot errors` runs in a member's pod, and reads only that pod's files.
        let others = ["pilot list", "pilot errors", "export", "connect"];
        if command.has_subcommands() || others.iter().any(|name| usage.contains(name)) {
            continue;
        }
        assert!(usage.contains("[OPTIONS] [CLUSTER]"), "{usage}");
        assert!(command.get_arguments().any(|flag| flag.get_short() == Some('o')), "{usage}");
    }
}

#[test]
fn long_path_of_a_faulty_file_is_printed_whole() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("long".repeat(40));
    std::fs::write(&path, "spec: [").unwrap();
    let error = format!("{:#}", crate::cli::policy::valid(path.to_str().unwrap()).unwrap_err());
    assert!(error.contains(&format!("{}:1:", path.display())), "{error}");
}

fn words(typed: &str) -> Vec<OsString> {
    format!("pilot {typed}").split(' ').map(OsString::from).collect()
}

#[test]
fn unknown_command_gets_a_hint_and_never_an_internal_command() {
    for (typed, expected) in [
        ("psql", "`pilot connect`"),
        ("scale orders 5", "`members`"),
        ("upgrade", "`version`"),
        ("init", "`pilot render`"),
        ("uninstall", "`helm uninstall`"),
        ("stauts", "'status'"),
        ("instal", "unrecognized subcommand"),
    ] {
        let error = help::unknown_command(&command(), &words(typed)).unwrap();
        assert!(error.contains(expected) && !error.contains("'install'"), "{error}");
    }
    assert_eq!(help::unknown_command(&command(), &words("--help")), None);
}

#[test]
fn mistyped_backup_is_explained() {
    let hint = |typed| help::missing_backup(&Line::read(&command(), words(typed)));
    assert!(hint("restore lastest -n shop").unwrap().ends_with("Did you mean `latest`?"));
    assert!(hint("backup delete yesterday").unwrap().contains("`pilot backup list`"));
    assert_eq!(hint("expand orders"), None);
}
