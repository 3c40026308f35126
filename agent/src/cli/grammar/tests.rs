use super::{definition, help, parse};
use clap::Command;
use clap::error::ErrorKind;

fn words(typed: &str) -> impl Iterator<Item = &str> {
    std::iter::once("pilot").chain(typed.split(' '))
}

fn parsed(typed: &str) -> String {
    format!("{:?}", parse(words(typed)).unwrap_or_else(|error| panic!("{typed}: {error}")))
}

fn refusal(typed: &str) -> clap::Error {
    parse(words(typed)).expect_err(typed)
}

#[test]
fn cluster_comes_first_and_flags_may_precede_the_command() {
    for (typed, same) in [
        ("-n status status", "status --namespace status"),
        ("-n 5 why", "why --namespace 5"),
        ("--context=a backup -nshop list orders", "backup list --context=a -nshop orders"),
        ("--kubeconfig k -n shop approve", "approve --kubeconfig k -n shop"),
        ("-n shop rbac orders --nodes", "rbac orders --nodes -n shop"),
        ("--url http://a datacenter list", "datacenter list --url http://a"),
        ("--url http://a switchover", "switchover --url http://a"),
        ("job start orders --only repair repair", "job start repair --only repair orders"),
        ("job cancel orders repair", "job cancel repair -o text orders"),
    ] {
        assert_eq!(parsed(typed), parsed(same));
    }
}

#[test]
fn operands_keep_their_places_until_the_cluster_is_known() {
    for (typed, expected) in [
        ("why -n 5 orders-1", r#"subject: Some("orders-1"), member: None"#),
        ("why orders orders-1", r#"subject: Some("orders"), member: Some("orders-1")"#),
        ("replace -yn shop orders orders-2", r#"member: "orders", second: Some("orders-2")"#),
        ("approve orders 7-replace-orders-2", r#"operation: Some("orders"), second: Some("7-replace-orders-2")"#),
        ("job start repair cleanup", r#"kind: "repair", request: RequestArgs { cluster: Some("cleanup")"#),
        ("switchover orders orders-1 -o json", "second: Some("),
        ("switchover orders-1 --cluster orders", r#"second: None, cluster: Some("orders")"#),
        ("backup create -n shop", "cluster: None"),
        ("backup show orders", "backup: None"),
        ("backup list -- orders", r#"cluster: Some("orders")"#),
        ("backup list latest", r#"cluster: Some("latest")"#),
        ("backup restore orders --to latest", "backup: None"),
        ("restore latest", r#"cluster: Some("latest")"#),
        ("restore --to latest", "cluster: None"),
        ("datacenter check east orders", r#"datacenter: "east""#),
        ("expand 20Gi", "size: None"),
        ("expand orders 20Gi", r#"size: Some("20Gi")"#),
        ("connect orders -- -n restore", r#"arguments: ["-n", "restore"]"#),
    ] {
        assert!(parsed(typed).contains(expected), "{}", parsed(typed));
    }
}

#[test]
fn wrong_operands_are_refused_before_any_lookup() {
    for (typed, kind) in [
        ("-n shop crd", ErrorKind::UnknownArgument),
        ("-n staging backup delete -n prod latest -y", ErrorKind::ArgumentConflict),
        ("--context a backup --context b list", ErrorKind::ArgumentConflict),
        ("--kubeconfig a restart --kubeconfig b", ErrorKind::ArgumentConflict),
        ("--url http://a status --url http://b", ErrorKind::ArgumentConflict),
        ("rbac orders --nodes", ErrorKind::MissingRequiredArgument),
        ("--url http://a backup list", ErrorKind::UnknownArgument),
        ("job start orders repiar", ErrorKind::InvalidValue),
        ("job start orders rebuild", ErrorKind::MissingRequiredArgument),
        ("expand orders", ErrorKind::MissingRequiredArgument),
        ("expand orders 20", ErrorKind::ValueValidation),
        ("expand Orders 20Gi", ErrorKind::ValueValidation),
        ("restore", ErrorKind::MissingRequiredArgument),
        ("backup keep orders", ErrorKind::MissingRequiredArgument),
        ("backup list --backup-destination file:///a", ErrorKind::MissingRequiredArgument),
        ("backup export --backup-destination file:///a --to b", ErrorKind::MissingRequiredArgument),
        ("switchover orders orders-1 --cluster orders", ErrorKind::ArgumentConflict),
    ] {
        assert_eq!(refusal(typed).kind(), kind, "{typed}");
    }
}

#[test]
fn only_the_commands_of_a_pod_need_linux() {
    for typed in ["install /bin", "top-relay /socket", "client run /tmp"] {
        assert_eq!(parse(words(typed)).unwrap().name_in_pod(), typed.split(' ').next());
    }
    for typed in ["status", "top orders", "connect orders", "backup list orders"] {
        assert_eq!(parse(words(typed)).unwrap().name_in_pod(), None);
    }
}

#[test]
fn every_visible_command_is_in_one_group_of_the_help() {
    let pilot = help::visible(&definition());
    let mut visible: Vec<&str> = pilot.get_subcommands().map(Command::get_name).collect();
    let mut grouped: Vec<&str> = help::GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
    visible.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(visible, grouped);
}

#[test]
fn every_command_on_a_cluster_takes_it_first_and_has_json() {
    let mut pilot = help::visible(&definition());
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

#[test]
fn unknown_command_gets_a_hint_and_never_an_internal_command() {
    for (typed, expected) in [
        ("psql", "`pilot connect`"),
        ("-n shop psql", "`pilot connect`"),
        ("scale orders 5", "`members`"),
        ("upgrade", "`version`"),
        ("init", "`pilot render`"),
        ("uninstall", "`helm uninstall`"),
        ("stauts", "'status'"),
        ("instal", "unrecognized subcommand"),
    ] {
        let error = refusal(typed).to_string();
        assert!(error.contains(expected) && !error.contains("'install'"), "{error}");
    }
    assert_eq!(refusal("--help").kind(), ErrorKind::DisplayHelp);
}

#[test]
fn mistyped_backup_is_explained() {
    assert!(refusal("restore lastest -n shop").to_string().contains("Did you mean `latest`?"));
    assert!(refusal("backup delete yesterday").to_string().contains("`pilot backup list`"));
    assert!(!refusal("expand orders").to_string().contains("backup"));
}

#[test]
fn help_shows_no_required_operand_in_brackets() {
    help::with_required_operands(definition()).debug_assert();
    for (command, operand) in [
        ("expand", "SIZE"),
        ("backup delete", "BACKUP"),
        ("backup keep orders", "BACKUP"),
        ("replace", "MEMBER"),
        ("job start", "KIND"),
        ("datacenter check", "DATACENTER"),
    ] {
        let help = refusal(&format!("{command} --help")).to_string();
        assert!(help.contains(&format!("\n  <{operand}>")) && !help.contains(&format!("[{operand}]")), "{help}");
    }
    assert!(refusal("help backup show").to_string().contains("\n  [BACKUP]"));
}

#[test]
fn commands_of_pods_and_jobs_have_help_but_are_not_listed() {
    let list = refusal("--help").to_string();
    for name in ["agent", "launch", "install", "setup", "first-size", "repair-pods"] {
        assert!(!list.contains(&format!("\n  {name} ")), "{list}");
        assert_eq!(refusal(&format!("{name} --help")).kind(), ErrorKind::DisplayHelp);
    }
}

#[test]
fn questions_and_waits_are_skipped_by_the_same_flags() {
    assert!(parsed("old-data remove -y").contains("yes: true"));
    for command in
        ["restart", "switchover", "pause", "resume", "job start repair", "datacenter remove", "backup create"]
    {
        assert!(parsed(&format!("{command} --no-wait")).contains("no_wait: true"), "{command}");
    }
    assert_eq!(refusal("pause --no-wait --timeout 5s").kind(), ErrorKind::ArgumentConflict);
}
