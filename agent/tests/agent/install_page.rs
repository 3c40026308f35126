//! Every `pilot` command of the installation pages does what they say.

#![allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

/// In this order, because later pages use files that earlier ones write.
const PAGES: [&str; 6] = [
    include_str!("../../../docs/tasks/install.md"),
    include_str!("../../../docs/tasks/inject.md"),
    include_str!("../../../docs/reference/inject.md"),
    include_str!("../../../docs/databases/cassandra/adopt.md"),
    include_str!("../../../docs/tasks/uninstall.md"),
    include_str!("../../../docs/tasks/policy.md"),
];

/// What a line of the page came to.
struct Ran {
    out: String,
    remarks: String,
}

/// Runs all lines that begin with `pilot`, in order, in a folder where the repository's files are seen as on the page.
fn run() -> BTreeMap<String, Ran> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let folder = tempfile::tempdir().unwrap();
    for name in ["docs", "policies"] {
        std::os::unix::fs::symlink(root.join(name), folder.path().join(name)).unwrap();
    }
    let mut ran = BTreeMap::new();
    for line in commands() {
        let (command, file) = match line.split_once(" > ") {
            Some((command, file)) => (command, Some(file)),
            None => (line, None),
        };
        let output = Command::new(env!("CARGO_BIN_EXE_pilot"))
            .args(command.split_whitespace().skip(1))
            .current_dir(folder.path())
            .output()
            .unwrap();
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        let (out, remarks) = (text(&output.stdout), text(&output.stderr));
        assert!(output.status.success(), "`{line}` ended with {}: {remarks}", output.status);
        // Helm values are only checked, and give a pipe into kubectl nothing.
        let wrote_files = remarks.contains("wrote the component") && folder.path().join("pilots/objects.yaml").exists();
        assert_eq!(out.is_empty(), remarks.contains("has valid Helm values") || wrote_files, "`{line}`: {remarks}");
        if let Some(file) = file {
            std::fs::write(folder.path().join(file), &out).unwrap();
        }
        ran.insert(line.to_owned(), Ran { out, remarks });
    }
    ran
}

/// The lines of the shell blocks that begin with `pilot`, without a pipe into `kubectl`.
fn commands() -> Vec<&'static str> {
    let mut shell = false;
    let mut commands = Vec::new();
    for line in PAGES.iter().flat_map(|page| page.lines()).map(str::trim) {
        match line {
            "```sh" => shell = true,
            "```" => shell = false,
            line if shell && line.starts_with("pilot ") => commands.push(line.split(" | ").next().unwrap()),
            _ => {}
        }
    }
    commands
}

fn of<'r>(ran: &'r BTreeMap<String, Ran>, begins: &str) -> &'r Ran {
    ran.iter().find(|(line, _)| line.starts_with(begins)).map(|(_, ran)| ran).unwrap_or_else(|| panic!("{begins}"))
}

#[test]
fn every_command_of_the_page_is_run_and_does_what_the_page_says() {
    let ran = run();
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let file = |name: &str| std::fs::read_to_string(root.join(name)).unwrap();

    // The example renders to the names that the other pages use.
    let rendered = &of(&ran, "pilot render -f docs/examples/orders-cluster.yaml --all > ").out;
    for name in ["orders", "orders-members", "orders-pilot", "orders-policy", "orders-settings"] {
        assert!(rendered.contains(&format!("\n  name: {name}\n")), "{name}: {rendered}");
    }
    assert!(of(&ran, "pilot render -n shop orders").out.contains("\nkind: StatefulSet\n"));
    assert!(of(&ran, "pilot render --document -f").out.contains("\nkind: CassandraCluster\n"));
    assert!(of(&ran, "pilot render --document=config-map").out.contains("\n  name: orders-cluster\n"));

    // The diff and the remarks, the rights named beforehand, and back again.
    let inject = "pilot inject -f docs/examples/orders.yaml --image registry.example/pilot:0.5.0";
    let example = "pilot inject -f docs/examples/inject/statefulset.yaml --values docs/examples/inject/values.yaml";
    let diff = of(&ran, &format!("{example} --diff"));
    for line in ["-  replicas: 3", "+    type: OnDelete"] {
        assert!(diff.out.contains(&format!("\n{line}\n")), "{}", diff.out);
    }
    for page in ["README.md", "docs/tasks/inject.md"] {
        let shown = file(page);
        assert!(diff.remarks.lines().all(|note| shown.contains(note)), "{page} lacks one of:\n{}", diff.remarks);
    }
    let with = of(&ran, &format!("{inject} --follow-members=false --secure=false > "));
    for what in ["CASSANDRA_NUM_TOKENS has no effect", "pilot rbac orders", "orders-mesh-keys"] {
        assert!(with.remarks.contains(what), "{what}: {}", with.remarks);
    }
    let component = &of(&ran, &format!("{inject} --component")).out;
    assert!(
        component.contains("\nkind: Component\n") && component.contains("podManagementPolicy: Parallel"),
        "{component}"
    );
    let back = &of(&ran, "pilot inject -f orders-with-pilots.yaml --remove").out;
    assert!(!back.contains("pilot"), "{back}");
    let objects = |text: &str| -> Vec<serde_json::Value> {
        text.split("---\n").map(|document| serde_saphyr::from_str(document).unwrap()).collect()
    };
    assert_eq!(objects(back), objects(&file("docs/examples/orders.yaml")));

    // A set that runs keeps how it is rolled and configured, and is given back to the letter.
    let diff =
        &of(&ran, "pilot inject -f docs/examples/orders.yaml --adopt --image registry.example/pilot:0.5.0 --diff").out;
    assert!(diff.contains("- --adopt\n") && !diff.contains("OnDelete") && !diff.contains("Parallel"), "{diff}");
    let plain = &of(&ran, "pilot inject -f orders-adopted.yaml --remove").out;
    assert_eq!(objects(plain), objects(&file("docs/examples/orders.yaml")));

    let rights = &of(&ran, "pilot rbac orders -n shop").out;
    assert!(rights.contains("name: orders-pilot\n  namespace: shop\n"), "{rights}");

    assert!(of(&ran, "pilot policy check").out.contains("postgresql.yaml: valid"));
    assert!(of(&ran, "pilot policy diff").out.contains("spec."));
    assert!(of(&ran, "pilot policy explain").out.contains("election.lease"));
}

#[test]
fn every_page_makes_the_keys_with_the_name_of_the_one_that_sends() {
    let made: Vec<&str> =
        PAGES.iter().flat_map(|page| page.lines()).filter(|line| line.contains("-mesh-keys --from")).collect();
    assert!(!made.is_empty(), "{made:?}");
    for line in made {
        let (_, command) = line.split_once("create secret ").unwrap();
        let secret = command.split(' ').nth(1).unwrap();
        assert!(bootstrap::names::make_keys(secret).ends_with(command), "{line}");
    }
}

#[test]
fn what_is_refused_ends_with_one_and_what_is_misspelt_with_two() {
    let run = |arguments: &[&str]| {
        let output = Command::new(env!("CARGO_BIN_EXE_pilot")).args(arguments).output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned(), output.stdout.is_empty())
    };
    let wrong = Path::new(env!("CARGO_MANIFEST_DIR")).join("../bootstrap/tests/golden/faults.yaml");
    let (code, said, silent) = run(&["render", "-f", wrong.to_str().unwrap()]);
    assert!(code == Some(1) && silent && said.contains("errors in"), "{said}");
    let (code, said, silent) = run(&["rbac", "Orders", "-n", "-x"]);
    assert!(code == Some(2) || (code == Some(1) && silent), "{said}");
    let (code, said, silent) = run(&["rbac", "Orders", "--service-account", "A"]);
    assert!(
        code == Some(1) && silent && said.contains("SET is `Orders`") && said.contains("--service-account is `A`"),
        "{said}"
    );
    // The program of this test is not static, unless all of it is built so.
    let image = std::env::temp_dir().join(format!("pilot-image-{}.tar", std::process::id()));
    let (code, said, silent) = run(&["image", "registry.example/pilot:0.5.0", "-o", image.to_str().unwrap()]);
    assert!(
        cfg!(target_feature = "crt-static") || (code == Some(1) && silent && said.contains("must be static")),
        "{said}"
    );
    assert!(cfg!(target_feature = "crt-static") || !image.exists());
    let (code, said, _) = run(&["first-size", "orders", "--members", "0", "-n", "shop"]);
    assert!(code == Some(2) && said.contains("1..=1000"), "{said}");
    let (code, said, _) = run(&["inject", "-f", "x"]);
    assert!(code == Some(2) && said.contains("--image"), "{said}");
}

#[test]
fn under_the_name_of_a_plugin_of_kubectl_it_is_the_same_program() {
    let folder = tempfile::tempdir().unwrap();
    let plugin = folder.path().join("kubectl-pilot");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_pilot"), &plugin).unwrap();
    let schema = |program: &Path| Command::new(program).args(["render", "--schema"]).output().unwrap();
    let (here, there) = (schema(Path::new(env!("CARGO_BIN_EXE_pilot"))), schema(&plugin));
    assert!(there.status.success() && !there.stdout.is_empty() && here.stdout == there.stdout);
}
