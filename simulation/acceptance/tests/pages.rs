//! Whether somebody types what the documentation tells people to type.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{read_dir, read_to_string};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The repository.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Which file types the command that begins so. The beginning stands in that file, as it is here or word by word.
const TYPED: &[(&str, &[&str])] = &[
    (".ci/run", &["cargo test --workspace"]),
    (".ci/kubernetes", &["cargo test -p acceptance --test conformance"]),
    (
        "simulation/src/bin/e2e/main.rs",
        &[
            "cargo run --release --bin sandbox",
            "cargo test -p acceptance --test in_process",
            "cargo test -p simulation --test decoders",
        ],
    ),
    // These two read the flags and run nothing: it would take half an hour, or as long as one likes.
    ("simulation/src/bench/cli.rs", &["cargo run --release --bin bench"]),
    ("simulation/src/bin/fuzz.rs", &["cargo run -p simulation --bin fuzz"]),
    (
        "agent/tests/install_page.rs",
        &[
            "pilot render",
            "pilot inject",
            "pilot rbac orders -n shop",
            "pilot policy check",
            "pilot policy diff",
            "pilot policy explain",
        ],
    ),
    (
        "simulation/tests/sandbox_cli/pages.rs",
        &[
            "export KUBECONFIG=…/",
            "kubectl get pods,pvc,",
            "kubectl scale statefulset cassandra ",
            "kubectl delete pod cassandra-1",
            "kubectl get configmap cassandra-pilots ",
            "curl -s http://$POD_IP:7300/state ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/adopt.rs",
        &[
            "kubectl -n shop get -o yaml ",
            "kubectl -n shop patch statefulset orders -p ",
            "kubectl -n shop apply -f orders-rights.yaml",
            "kubectl -n shop create secret generic orders-mesh-keys ",
            "kubectl -n shop create configmap orders-policy ",
            "kubectl -n shop apply -f orders-adopted.yaml",
            "kubectl -n shop rollout status ",
            "kubectl -n shop exec orders-2 ",
            "kubectl -n shop auth can-i delete pods ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/inject.rs",
        &[
            "kubectl -n shop apply -f orders-with-pilots.yaml",
            "kubectl -n orders apply edit-last-applied ",
            "kubectl -n shop port-forward ",
            "kubectl -n orders set image pod/",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/readme.rs",
        &["helm install cassandra ", "kubectl -n shop scale statefulset orders "],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/cluster.rs",
        &["kubectl create namespace ", "kubectl label namespace "],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/document.rs",
        &[
            "pilot crd ",
            "pilot render --document -f orders.yaml ",
            "pilot render --document=config-map -f orders.yaml ",
            "kubectl -n shop get cassandraclusters",
            "kubectl -n shop get pilots",
            "kubectl -n shop wait ",
            "kubectl -n shop autoscale cassandracluster ",
            "kubectl -n shop edit configmap ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/helm.rs",
        &[
            "kubectl -n shop exec -it ",
            "kubectl -n shop delete cassandracluster ",
            "helm install orders ",
            "helm test orders ",
            "helm upgrade orders bootstrap/chart -n shop -f docs/examples/orders-values.yaml --set policy",
            "helm upgrade orders bootstrap/chart -n shop -f docs/examples/orders-values.yaml --set storage",
            "helm rollback orders 1 ",
            "helm uninstall orders ",
            "kubectl -n shop create secret generic orders-pilot-role ",
            "kubectl -n shop create secret generic orders-superuser ",
            "kubectl -n shop get pods -w ",
            "kubectl -n shop get pvc,",
            "kubectl -n shop get statefulset orders -o jsonpath=",
            "kubectl -n shop patch statefulset ",
            "kubectl -n shop delete pvc ",
            "kubectl -n shop delete configmap,lease ",
            "kubectl -n shop delete secret ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/losses.rs",
        &[
            "pilot approve -n orders",
            "pilot approve -n orders 7-repair-and-replace-cassandra-2",
            "kubectl -n orders annotate --overwrite pvc data-cassandra-2 pilotmesh.io/approve=7-",
            "kubectl -n orders annotate --overwrite pvc data-cassandra-2 pilotmesh.io/approve=9-",
            "kubectl -n orders annotate --overwrite pvc data-cassandra-0 ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/pages.rs",
        &["kubectl -n orders get ", "kubectl -n orders exec ", "kubectl get --raw ", "kubectl -n orders delete "],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/pairs.rs",
        &[
            "kubectl -n orders exec cassandra-0 -c database -- nodetool removenode ",
            "pilot approve -n orders 7-repair-and-replace-cassandra-1+",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/power.rs",
        &[
            "pilot rbac cassandra -n orders --nodes",
            "kubectl taint nodes worker-3 ",
            "kubectl -n orders delete --force pod ",
            "kubectl -n orders delete pvc data-cassandra-2 ",
            "kubectl -n orders delete pod cassandra-2",
        ],
    ),
    ("simulation/acceptance/tests/kubernetes_story/drift.rs", &["kubectl -n shop annotate service orders "]),
    (
        "simulation/acceptance/tests/kubernetes_story/racks.rs",
        &[
            "kubectl -n shop get statefulsets ",
            r#"kubectl -n shop patch cassandracluster orders --type=json -p '[{"op":"add"#,
            r#"kubectl -n shop patch cassandracluster orders --type=json -p '[{"op":"remove"#,
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/rolls.rs",
        &[
            "kubectl -n orders set image statefulset/cassandra pilot=",
            "kubectl -n orders set image statefulset/cassandra database=",
            "kubectl -n shop rollout restart ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes_story/story.rs",
        &[
            "pilot render -f docs/examples/cassandra.yaml | ",
            "kubectl -n orders create secret generic cassandra-mesh-keys ",
            "kubectl -n orders apply -f cassandra-statefulset.yaml",
            "kubectl -n orders scale statefulset ",
            "kubectl -n orders delete pod cassandra-1",
            "kubectl -n shop scale cassandracluster ",
        ],
    ),
    (
        "simulation/acceptance/tests/model_kubernetes/kubectl.rs",
        &[
            "kubectl -n shop get pvc -l ",
            "kubectl -n shop get statefulset ",
            "kubectl -n shop delete statefulset ",
            "kubectl -n shop create -f ",
        ],
    ),
];

/// Of these files each types all commands that begin so, however they go on.
const TYPE_ALL: &[&str] = &[
    "agent/tests/install_page.rs",
    "simulation/acceptance/tests/kubernetes_story/pages.rs",
    "simulation/src/bench/cli.rs",
    "simulation/src/bin/fuzz.rs",
];

/// Typed by the second test below, as they stand.
const HERE: &[&str] = &[
    "cargo fmt --check && cargo clippy ",
    "cargo run --release --bin simulate ",
    "cargo test -p acceptance --test in_process -- --seed ",
    "CONFORMANCE_ONLY=",
    "host=",
    "RUSTFLAGS=",
    "file \"target/$host/dist/pilot\"",
    "\"target/$host/dist/pilot\" image ",
];

/// Not typed as they stand, and why.
const NOT_TYPED: &[(&str, &str)] = &[
    ("cargo build --profile dist ", "the same as with RUSTFLAGS, which is typed"),
    ("cargo e2e", "hours, and this test is one of those that it runs"),
    ("cargo run --release --bin simulate -- --hours 2 --fresh", "two hours: the shard fresh-seeds"),
    ("cargo run --release --bin sandbox -- up ", "it stays: simulation/tests/sandbox_cli.rs runs the built program"),
    ("export KUBECONFIG", "names that the reader has to fill in"),
    ("CONFORMANCE_RECORD=1 ", "it writes down anew what the others are compared with"),
    ("sudo ctr ", "it is typed on a node"),
    ("kubectl create namespace shop", "the same as of the namespace orders, which is typed"),
    ("kubectl label namespace shop ", "likewise"),
    (
        "kubectl -n shop create secret generic orders-pilot-role --from-literal=username=cassandra ",
        "the same as with another name and password, which is typed",
    ),
];

fn read(path: impl AsRef<Path>) -> String {
    let path = Path::new(ROOT).join(path);
    read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn pages() -> Vec<String> {
    let docs = read_dir(Path::new(ROOT).join("docs")).expect("the pages");
    let docs = docs.map(|page| format!("docs/{}", page.expect("a page").file_name().display()));
    let mut pages: Vec<String> = docs.filter(|page| page.ends_with(".md")).collect();
    pages.extend(["README.md", "CONTRIBUTING.md"].map(str::to_owned));
    pages.sort();
    pages
}

/// Each command of each page, with the page: those of its shell blocks, and those within sentences that name a namespace and so are whole.
fn commands() -> Vec<(String, String)> {
    let mut commands = Vec::new();
    for page in pages() {
        let text = read(&page).replace("\\\n", " ");
        let mut shell = false;
        for line in text.lines().map(str::trim) {
            let command = line.split(" #").next().unwrap_or(line).trim();
            match line {
                "```sh" => shell = true,
                "```" => shell = false,
                _ if shell && !command.is_empty() && !command.starts_with('#') => {
                    commands.push((page.clone(), command.to_owned()));
                }
                // That page tells of what is past.
                _ if page == "docs/reliability.md" => {}
                _ => {
                    let within = line.split('`').skip(1).step_by(2).filter(|code| code.starts_with("kubectl -n "));
                    commands.extend(within.map(|command| (page.clone(), command.to_owned())));
                }
            }
        }
    }
    commands
}

/// All that the three tables name.
fn beginnings() -> impl Iterator<Item = &'static str> {
    let typed = TYPED.iter().flat_map(|(_, begin)| *begin).chain(HERE).copied();
    typed.chain(NOT_TYPED.iter().map(|(begin, _)| *begin))
}

/// The longest of all beginnings that this command has.
fn beginning(command: &str) -> Option<&'static str> {
    beginnings().filter(|begin| command.starts_with(begin.trim_end())).max_by_key(|begin| begin.len())
}

/// The names in a text that are as long as those of tests: four words at least.
fn names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !(c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_'));
    words.filter(|word| word.split('_').filter(|part| !part.is_empty()).count() > 3).collect()
}

#[test]
fn every_test_that_a_page_names_is_there() {
    let mut sources = Vec::new();
    let mut folders: Vec<_> = ["agent", "bootstrap", "policies", "protocol", "simulation"].map(PathBuf::from).into();
    while let Some(folder) = folders.pop() {
        for entry in read_dir(Path::new(ROOT).join(folder)).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                sources.push(read(path));
            }
        }
    }
    let there: BTreeSet<&str> = sources.iter().flat_map(|source| names(source)).collect();
    let mut named = 0;
    // Metrics have as long names.
    for page in pages().into_iter().filter(|page| page != "docs/metrics.md") {
        let text = read(&page);
        // What is in code, and is one word.
        for name in text.split('`').filter(|code| names(code).contains(code)) {
            named += 1;
            assert!(there.contains(name), "{page} names the test `{name}`, which is not there: what is it called now?");
        }
    }
    assert!(named > 100, "{named}");
}

#[test]
fn every_command_of_every_page_is_typed_by_a_test() {
    let mut faults = Vec::new();
    let mut needed: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for (page, command) in commands() {
        match beginning(&command) {
            Some(begin) => {
                needed.entry(begin).or_default().insert(command);
            }
            None => faults.push(format!(
                "{page}: `{command}` is typed by no test: let one type it, and name its file in TYPED of {}",
                file!()
            )),
        }
    }
    for (file, beginnings) in TYPED {
        let text = read(file);
        for begin in *beginnings {
            let alike = needed.get(begin).filter(|alike| alike.len() > 1 && !TYPE_ALL.contains(file));
            if let Some(alike) = alike {
                faults.push(format!(
                    "{file} types one command that begins `{begin}`, and the pages have several: {alike:?}. Let each be \
                     typed, under a beginning of its own"
                ));
            }
            let words: Vec<String> = begin.split(' ').map(|word| format!("\"{word}\"")).collect();
            if !text.contains(begin) && !text.contains(&words.join(", ")) {
                faults
                    .push(format!("{file} does not type `{begin}` any more: name the file that does, in {}", file!()));
            }
        }
    }
    for begin in beginnings().filter(|begin| !needed.contains_key(begin)) {
        faults.push(format!("no page tells to type `{begin}` any more: take it out of {}", file!()));
    }
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
}

#[test]
#[ignore = "takes some twenty minutes: `cargo e2e --shard pages`"]
fn what_only_builds_or_simulates_works_as_it_stands() {
    let commands: Vec<String> = commands().into_iter().map(|(_, command)| command).collect();
    let here = commands.iter().filter(|command| beginning(command).is_some_and(|begin| HERE.contains(&begin)));
    let script = here.cloned().collect::<Vec<_>>().join(" &&\n");
    let mut shell = Command::new("sh");
    // What cargo tells this very program of its package would have half of everything built again.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"].iter().any(|of| name.to_string_lossy().starts_with(of)) {
            shell.env_remove(name);
        }
    }
    let ended = shell.args(["-xc", &script]).current_dir(ROOT).status().expect("sh starts");
    assert!(ended.success(), "the last command that was told has ended with {ended}");
    let image = Path::new(ROOT).join("pilot.tar");
    let bytes = image.metadata().expect("the pilot's image was made").len();
    std::fs::remove_file(image).expect("it can be removed");
    assert!(bytes <= 15_000_000, "the pilot's image has {bytes} bytes, and is promised to have at most 15 MB");
}
