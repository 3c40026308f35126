//! Whether somebody types what the documentation tells people to type.

mod layout;
mod links;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{read_dir, read_to_string};
use std::path::Path;
use std::process::Command;

/// The repository.
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

const KUBERNETES_TESTS: &str = "simulation/acceptance/tests/kubernetes/cassandra";
/// Its files that look commands up in pages of their own, not in those of `typed.rs`.
const OWN_PAGES: [&str; 3] = ["/backup.rs", "/cli.rs", "/maintenance.rs"];
/// Pages that are generated from the source, and tested there.
const GENERATED: &[&str] = &[
    "docs/reference/cassandracluster.md",
    "docs/reference/cli.md",
    "docs/reference/elasticsearchcluster.md",
    "docs/reference/etcdcluster.md",
    "docs/reference/mongodbcluster.md",
    "docs/reference/mysqlcluster.md",
    "docs/reference/opensearchcluster.md",
    "docs/reference/policy.md",
    "docs/reference/postgresqlcluster.md",
    "docs/reference/shared-fields.md",
    "docs/reference/state.md",
];
/// How the commands begin that `Story::pages_to_look` runs.
const READ_ONLY: &[&str] =
    &["kubectl -n shop get ", "kubectl -n shop exec ", "kubectl -n shop logs ", "kubectl get --raw "];

/// Which file types the command that begins so. The beginning stands in that file, as it is here or word by word.
const TYPED: &[(&str, &[&str])] = &[
    (
        "simulation/acceptance/adopt/namespace.py",
        &["pilot adopt -n shop orders --image ", "pilot adopt -n shop orders --undo"],
    ),
    ("simulation/acceptance/top/cluster.py", &["pilot top -n shop orders --once", "pilot top -n shop orders --all"]),
    ("simulation/acceptance/secure/cluster.py", &["pilot list -n shop"]),
    (
        "simulation/acceptance/secure/test_restored_namespace.py",
        &[
            "pilot approve -n shop 0-accept-copies-orders",
            "helm get values -n shop-copy ",
            "kubectl -n shop-copy delete secret ",
            "helm install -n shop-copy ",
        ],
    ),
    (
        "simulation/acceptance/secure/test_scenarios.py",
        &[
            "pilot certificate show ",
            "pilot certificate rotate-ca ",
            "pilot certificate drop-old-ca ",
            "pilot logs -n shop orders ",
            "kubectl -n shop logs -l pilotmesh.io/set=orders",
        ],
    ),
    (
        "simulation/acceptance/standby/runbook.py",
        &[
            "helm install orders bootstrap/chart --kube-context east ",
            "helm install orders bootstrap/chart --kube-context west ",
            "helm upgrade orders bootstrap/chart --kube-context east ",
            "pilot status --context west",
            "pilot demote --context east",
        ],
    ),
    ("simulation/acceptance/adopt/test_chart.py", &["pilot adopt -n shop orders --values"]),
    (
        "simulation/acceptance/secure/test_deployment.py",
        &["pilot wait -n shop orders --timeout ", "pilot wait -n shop orders --for serving"],
    ),
    (".github/workflows/manual.yaml", &[".ci/manual"]),
    (".ci/run", &["cargo test --workspace", ".ci/lint"]),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/backup.rs",
        &[
            "kubectl -n shop create secret generic orders-backup-keys ",
            "pilot backup create ",
            "pilot backup verify ",
            "pilot backup list ",
            "pilot restore -n shop orders latest --only ",
            "pilot restore -n shop orders latest --replace",
            "pilot restore -n shop orders latest --as ",
            "pilot backup wait ",
        ],
    ),
    (
        "simulation/e2e/src/suites.rs",
        &[
            "cargo run --bin sandbox",
            "cargo run --bin sandbox -- --database opensearch",
            "cargo run --bin sandbox -- --database etcd",
            "cargo run --bin sandbox -- --database mongodb",
            "cargo run --bin sandbox -- --database mysql",
            "cargo run --bin sandbox -- --database postgresql",
        ],
    ),
    (
        "simulation/e2e/src/suites/tests.rs",
        &[
            "cargo test --workspace --test simulation decoders::",
            "cargo test --workspace --test acceptance conformance::",
        ],
    ),
    ("simulation/tests/simulation/release.rs", &[".ci/release "]),
    // These two read the flags and run nothing: it would take half an hour, or as long as one likes.
    ("simulation/src/bench/cli.rs", &["cargo run --bin bench"]),
    ("simulation/src/bin/fuzz.rs", &["cargo run -p simulation --bin fuzz"]),
    (
        "agent/tests/agent/install_page.rs",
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
        "simulation/tests/simulation/sandbox_cli/pages.rs",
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
        "simulation/acceptance/tests/kubernetes/cassandra/adopt.rs",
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
        "simulation/acceptance/tests/kubernetes/cassandra/inject.rs",
        &[
            "kubectl -n shop apply -f orders-with-pilots.yaml",
            "kubectl -n shop apply edit-last-applied ",
            "kubectl -n shop port-forward ",
            "kubectl -n shop set image pod/",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/platform.rs",
        &["pilot inject -f docs/examples/orders.yaml --image registry.example/pilot:0.5.0 --all --follow-members | "],
    ),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/readme.rs",
        &["helm install orders bootstrap/chart -n shop --create-namespace --set members="],
    ),
    ("simulation/acceptance/tests/kubernetes/cluster.rs", &["kubectl create namespace ", "kubectl label namespace "]),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/document.rs",
        &[
            "pilot crd | kubectl apply ",
            "pilot render --document -f docs/examples/orders-cluster.yaml ",
            "pilot render --document=config-map -f docs/examples/orders-cluster.yaml ",
            "kubectl -n shop get cassandraclusters",
            "kubectl -n shop get pilots",
            "kubectl -n shop wait ",
            "kubectl -n shop autoscale cassandracluster ",
            "kubectl -n shop edit configmap ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/helm.rs",
        &[
            "kubectl -n shop exec -it orders-0 -c database -- cqlsh -u ",
            "kubectl -n shop delete cassandracluster ",
            "helm install orders bootstrap/chart -n shop -f ",
            "helm test orders ",
            "helm upgrade orders bootstrap/chart -n shop -f docs/examples/orders-values.yaml --set policy",
            "helm upgrade orders bootstrap/chart -n shop -f docs/examples/orders-values.yaml --set storage",
            "helm rollback orders 1 ",
            "helm uninstall orders ",
            "kubectl -n shop create secret generic orders-pilot-role ",
            "kubectl -n shop create secret generic orders-superuser ",
            "kubectl -n shop get pvc,",
            "kubectl -n shop get statefulset orders -o jsonpath=",
            "kubectl -n shop patch statefulset orders --type=merge ",
            "kubectl -n shop delete pvc -l ",
            "kubectl -n shop delete configmap,lease ",
            "kubectl -n shop delete secret ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/losses.rs",
        &[
            "pilot approve -n shop  ",
            "pilot approve -n shop 7-repair-and-replace-orders-2",
            "kubectl -n shop annotate --overwrite pvc data-orders-2 pilotmesh.io/approve=7-",
            "kubectl -n shop annotate --overwrite pvc data-orders-2 pilotmesh.io/approve=9-",
            "kubectl -n shop annotate --overwrite pvc data-orders-0 ",
        ],
    ),
    ("simulation/acceptance/tests/kubernetes/cassandra/pages.rs", &["kubectl -n shop delete statefulset/"]),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/pairs.rs",
        &[
            "kubectl -n shop exec orders-0 -c database -- nodetool removenode ",
            "pilot approve -n shop 7-repair-and-replace-orders-1+",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/power.rs",
        &[
            "pilot rbac orders -n shop --nodes",
            "kubectl taint nodes worker-3 ",
            "kubectl -n shop delete --force pod ",
            "kubectl -n shop delete pvc data-orders-2 ",
            "kubectl -n shop delete pod orders-2",
        ],
    ),
    ("simulation/acceptance/tests/kubernetes/cassandra/drift.rs", &["kubectl -n shop annotate service orders "]),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/racks.rs",
        &[
            "kubectl -n shop get statefulsets ",
            r#"kubectl -n shop patch cassandracluster orders --type=json -p '[{"op":"add"#,
            r#"kubectl -n shop patch cassandracluster orders --type=json -p '[{"op":"remove"#,
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/rolls.rs",
        &[
            "kubectl -n shop set image statefulset/orders pilot=",
            "kubectl -n shop set image statefulset/orders database=",
            "kubectl -n shop rollout restart ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/story.rs",
        &[
            "pilot render -f docs/examples/orders-cluster.yaml --all | ",
            "kubectl -n shop create secret generic orders-mesh-keys ",
            "kubectl -n shop apply -f orders-manifest.yaml",
            "kubectl -n shop scale statefulset orders --replicas=4",
            "kubectl -n shop scale statefulset orders --replicas=3",
            "kubectl -n shop delete pod orders-1",
            "kubectl -n shop scale cassandracluster ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/cli.rs",
        &[
            "pilot status -n shop orders",
            "pilot why -n shop orders",
            "pilot doctor -n shop orders",
            "pilot doctor -n shop orders --bundle ",
            "pilot replace -n shop orders-3",
            "pilot plan -n shop orders --members 3",
            "pilot status -n shop orders --watch ",
            "pilot policy test orders.yaml orders.jsonl",
            "pilot policy test orders.yaml -n shop orders",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/cassandra/maintenance.rs",
        &[
            "pilot job start ",
            "pilot job list ",
            "pilot job cancel ",
            "pilot pause ",
            "pilot resume ",
            "pilot expand ",
            "pilot approve -n shop 7-finalize-upgrade-orders",
            "kubectl -n shop scale statefulset orders --replicas=0",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/search/pools.rs",
        &[
            "kubectl -n shop create secret generic orders-pilot-user ",
            "kubectl -n shop create secret generic orders-admin ",
            "kubectl -n shop create secret generic orders-tls ",
            "helm install orders bootstrap/chart -n shop -f docs/examples/opensearch-values.yaml",
            "helm upgrade orders bootstrap/chart -n shop -f docs/examples/opensearch-values.yaml",
            "kubectl -n shop get opensearchclusters",
            "kubectl -n shop rollout restart statefulset/orders",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/search/adopt.rs",
        &[
            "helm get manifest orders ",
            "pilot inject -f running.yaml ",
            "pilot rbac orders-master ",
            "kubectl -n shop create secret generic orders-master-mesh-keys ",
            "kubectl -n shop create configmap orders-master-policy ",
            "kubectl -n shop apply -f adopted.yaml",
            "kubectl -n shop delete pod orders-master-2",
            "kubectl -n shop exec orders-master-0 ",
            "pilot inject -f adopted.yaml --remove ",
        ],
    ),
    (
        "simulation/acceptance/tests/kubernetes/search/groups.rs",
        &[
            "for release in orders orders-hot; ",
            "pilot inject -f releases.yaml ",
            "kubectl -n shop scale statefulset/orders-hot ",
        ],
    ),
    ("simulation/acceptance/tests/kubernetes/etcd/install.rs", &["etcdctl() ", "etcdctl put ", "etcdctl get greeting"]),
    (
        "simulation/acceptance/tests/kubernetes/voters/install.rs",
        &["kubectl -n shop create secret generic orders-application "],
    ),
    ("simulation/acceptance/tests/kubernetes/voters/operations.rs", &["pilot switchover -n shop "]),
    ("simulation/acceptance/tests/kubernetes/etcd/adopt.rs", &["pilot inject -f etcd.yaml "]),
    ("simulation/acceptance/tests/kubernetes/mongodb/adopt.rs", &["pilot inject -f mongodb.yaml "]),
    (
        "simulation/acceptance/tests/acceptance/model_kubernetes/kubectl.rs",
        &[
            "kubectl -n shop get pvc -l ",
            "kubectl -n shop get statefulset orders -o yaml ",
            "kubectl -n shop delete statefulset orders ",
            "kubectl -n shop create -f ",
        ],
    ),
];

/// Of these files each types all commands that begin so, however they go on.
const TYPE_ALL: &[&str] =
    &["agent/tests/agent/install_page.rs", "simulation/src/bench/cli.rs", "simulation/src/bin/fuzz.rs"];

/// Typed by the second test below, as they stand.
const HERE: &[&str] = &[
    "cargo simulate ",
    "cargo test -p acceptance --test in_process -- --seed ",
    "CONFORMANCE_ONLY=",
    "host=",
    "RUSTFLAGS=",
    "\"target/$host/dist/pilot\" image ",
];

/// Not typed as they stand, and why.
const NOT_TYPED: &[(&str, &str)] = &[
    (
        "helm install orders bootstrap/chart -n shop --create-namespace --timeout 11m --set database=",
        "the kubernetes-secure suites pass these values in a file, with their own images",
    ),
    (
        "kubectl -n shop patch secret orders-admin-login ",
        "the kubernetes-secure suites patch in a password with special characters",
    ),
    ("kubectl -n shop create secret generic orders-s3 ", "S3 is tested in the sandbox, with the mounted files"),
    ("helm upgrade --install orders ", "the deployment tests pass values of their own"),
    ("helm rollback orders -n shop ", "the deployment tests roll back with the default timeout"),
    ("helm install orders bootstrap/chart -n shop -f values.yaml ", "the adoption tests use `helm upgrade --install`"),
    (
        "kubectl -n shop create secret generic orders-superuser --from-literal=username=shop ",
        "it needs the reader's own password",
    ),
    ("kubectl -n shop get pdb ", "it only reads the PodDisruptionBudget"),
    ("kubectl -n shop logs job/orders-wait", "the deployment tests read this log in their own namespace"),
    ("kubectl -n shop logs job/orders-names", "the deployment tests read this log under another cluster's name"),
    (
        "kubectl -n shop annotate --overwrite pvc -l app.kubernetes.io/instance=orders ",
        "the chart's tests put this annotation on a PVC of the model API",
    ),
    ("pilot replace -n shop orders-3 --give-up ", "the unit tests of `pilot replace` give up a keyspace of their own"),
    ("kubectl -n default get endpointslice ", "it only reads the API server's addresses"),
    ("pilot render -f orders.yaml", "the chart's tests check the files that the reader copies"),
    ("pilot approve -n shop restore-", "the tests approve the name that the restore prints"),
    ("pilot backup list orders ", "the cassandra-backup suite reads a destination with its own server's address"),
    ("pilot restore -n shop orders 2030", "the cassandra-restores suite chooses between its own clusters"),
    ("pilot backup drops ", "the suites that end with -drops run it in the sandbox"),
    ("pilot backup release ", "the cassandra-restores suite runs it in the sandbox"),
    ("kubectl -n shop get secret orders-backup-keys ", "it only reads a key"),
    ("kubectl -n shop create secret generic --from-file=", "the tests keep their key's Secret"),
    ("pilot backup export ", "the cassandra-backup suite runs it with its own server's address"),
    ("pilot render -f docs/examples/orders-datacenter.yaml ", "its seeds are the reader's own nodes"),
    (
        "kubectl -n shop create secret generic orders-pilot-role --from-literal=username=pilot_dc2 ",
        "the kubernetes-datacenters suite patches this name into its Secret",
    ),
    ("kubectl -n shop create secret generic orders-superuser --from-file=", "it needs the reader's own password"),
    ("pilot job start rebuild ", "the datacenters suites run it with their own names"),
    ("pilot job cancel rebuild ", "the datacenters suites let their rebuilds finish"),
    ("pilot datacenter ", "the datacenters suites run these with their own names, but not `--cancel`"),
    ("pilot approve -n shop remove-datacenter-", "the tests approve the name that the condition shows"),
    ("cargo e2e", "it takes hours"),
    ("cargo soak", "it takes hours, and runs this test"),
    ("cargo test --workspace --test decisions learning::", "it is a measurement, which is run by hand"),
    ("cargo run --bin sandbox -- up ", "it stays: simulation/tests/simulation/sandbox_cli.rs runs the built program"),
    ("cargo run --bin sandbox -- chaos ", "the chaos suites run the test build with the same flags"),
    ("export KUBECONFIG", "names that the reader has to fill in"),
    ("CONFORMANCE_RECORD=1 ", "it writes down anew what the others are compared with"),
    ("sudo ctr ", "it is typed on a node"),
    ("cargo install ", "it writes into the reader's home directory"),
    ("pilot connect -n shop orders", "the kubernetes-secure suites pass statements of their own"),
    ("kubectl -n shop get pods -l pilotmesh.io/pooler-of=", "it only lists pods"),
    ("\"target/$host/dist/pilot\" image registry.example/pilot:0.5.0 --push", "the registry suite pushes to its own"),
    ("kubectl -n shop create secret generic old-orders ", "the import suites create it for their own source"),
    ("pilot follow ", "the import and standby suites run it in their own namespaces"),
    ("pilot promote ", "the import and standby suites run it in their own namespaces"),
    ("kind ", "it needs a container engine"),
    ("kubectl -n shop exec -it orders-0 -c database -- psql ", "the kubernetes-secure suites use `pilot connect`"),
    ("docker ", "it needs a container engine and a registry"),
    ("kubectl drain ", "the tests drain the node that their member runs on"),
    ("kubectl -n shop patch secret orders-mesh-keys ", "key rotation is tested on the mounted files only"),
    ("kubectl -n shop get secret orders-tls ", "it only reads a certificate"),
    ("kubectl -n shop get secret orders-certificate ", "it only reads the CA's certificate"),
    ("kubectl -n shop port-forward pod/orders-0 9200", "the tests reach the server at its own address"),
    ("password=$(kubectl -n shop get secret ", "it only reads a Secret"),
    ("etcdctl ", "stock etcdctl"),
    ("kubectl -n shop create secret generic orders-key ", "the kubernetes-mongodb suite creates it with its own key"),
    ("kubectl -n shop patch secret orders-application ", "the kubernetes-mysql suite applies the same patch"),
    ("pilot inject -f mysql.yaml ", "the kubernetes-mysql suite runs it with its own file and image"),
    ("pilot inject -f postgresql.yaml ", "the kubernetes-postgresql suite runs it with its own file and image"),
    (
        "pilot restore -n shop orders latest --as shop_restored ",
        "the postgresql-backup suite restores a database of its own",
    ),
    ("pilot restore -n shop orders latest --only shop", "the postgresql-backup suite restores a database of its own"),
    ("helm uninstall orders-test ", "the tests uninstall `orders` with the same command"),
    ("kubectl -n shop delete pvc,secret -l app.kubernetes.io/instance=orders-test", "the tests delete their namespace"),
    ("kubectl -n shop delete configmap,lease orders-test-pilots", "the tests delete those of `orders`"),
    ("kubectl -n shop delete secret orders-test-backup-keys ", "the tests delete their namespace"),
    ("pilot restore -n shop orders --to ", "the MongoDB suites restore to times of their own"),
    ("pilot backup drill ", "the sandbox suites run drills with queries of their own"),
    ("pilot backup keep ", "the drill suites keep and release a backup of their own"),
    ("pilot old-data ", "the archive suites run it in the sandbox"),
    ("curl -s localhost:7300/state ", "it needs a port-forward, and the sandbox's page runs such a query"),
    ("curl -sN localhost:7300/state/watch ", "it runs until you stop it"),
    ("api() ", "it defines a shell function around curl"),
    ("api ", "requests to the stock API of OpenSearch and Elasticsearch"),
    ("pilot restore -n shop orders latest --only products", "the search suites restore their own index"),
    ("kubectl -n shop exec orders-1 -c database -- du ", "it only reads disk use"),
    ("kubectl -n shop exec orders-0 -c database -- nodetool clearsnapshot ", "stock nodetool"),
    ("kubectl -n shop delete -f orders-manifest.yaml ", "the tests delete their namespace instead"),
    ("kubectl delete clusterrole,", "the tests delete these objects from their manifest instead"),
    ("pilot crd | kubectl delete ", "other tests on the same cluster need the CRDs"),
];

fn read(path: impl AsRef<Path>) -> String {
    let path = Path::new(ROOT).join(path);
    read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The files under `folder` with one of these extensions, relative to the repository.
fn files(folder: &str, extensions: &[&str]) -> Vec<String> {
    let mut found = Vec::new();
    for entry in read_dir(Path::new(ROOT).join(folder)).expect("a folder") {
        let entry = entry.expect("an entry");
        let path = format!("{folder}/{}", entry.file_name().display());
        if entry.path().is_dir() && entry.file_name() != "target" {
            found.extend(files(&path, extensions));
        } else if path.rsplit_once('.').is_some_and(|(_, extension)| extensions.contains(&extension)) {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// Every Markdown page, including the generated references.
fn pages() -> Vec<String> {
    let mut pages = files("docs", &["md"]);
    pages.extend(["README.md", "CONTRIBUTING.md", "SECURITY.md", "CHANGELOG.md"].map(str::to_owned));
    pages
}

/// The pages that a file of the Kubernetes tests includes.
fn included_pages(file: &str) -> Vec<String> {
    let source = read(format!("{KUBERNETES_TESTS}/{file}"));
    let paths = source.split("include_str!(\"../../../../../").skip(1).filter_map(|rest| rest.split('"').next());
    paths.map(str::to_owned).collect()
}

/// The read-only commands that `Story::pages_to_look` runs.
fn read_only_commands() -> BTreeSet<String> {
    let (pages, source) = (included_pages("pages.rs"), read(format!("{KUBERNETES_TESTS}/pages.rs")));
    assert!(READ_ONLY.iter().all(|begin| source.contains(&format!("\"{begin}\""))), "update READ_ONLY");
    let on_pages = commands().into_iter().filter(|(page, _)| pages.contains(page)).map(|(_, command)| command);
    on_pages.filter(|command| READ_ONLY.iter().any(|begin| command.starts_with(begin))).collect()
}

/// Each command of each page, with the page: those of its shell blocks, and those within sentences that name a namespace and so are whole.
fn commands() -> Vec<(String, String)> {
    let mut commands = Vec::new();
    for page in pages().into_iter().filter(|page| !GENERATED.contains(&page.as_str())) {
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

/// The Kubernetes tests take hours, so this checks offline that their lookups will succeed and are unambiguous.
#[test]
fn each_lookup_of_the_kubernetes_tests_finds_exactly_one_command() {
    let pages: Vec<String> = included_pages("typed.rs").iter().map(read).collect();
    let lines = pages.iter().flat_map(|page| page.lines()).map(str::trim_start);
    let within = lines.clone().flat_map(|line| line.split('`').skip(1).step_by(2));
    let candidates: Vec<&str> = lines.chain(within).collect();

    let uses_typed =
        |file: &str| file.starts_with(KUBERNETES_TESTS) && !OWN_PAGES.iter().any(|own| file.ends_with(own));
    let registered = TYPED.iter().filter(|(file, _)| uses_typed(file));
    let mut lookups: BTreeSet<String> = registered.flat_map(|(_, all)| *all).map(|begin| (*begin).to_owned()).collect();
    for source in files(KUBERNETES_TESTS, &["rs"]).iter().filter(|file| uses_typed(file)).map(read) {
        let arguments = ["types(", "told("].into_iter().flat_map(|call| source.split(call).skip(1));
        let literals = arguments.filter_map(|rest| rest.trim_start().strip_prefix('"')?.split('"').next());
        lookups.extend(literals.map(str::to_owned));
    }
    assert!(!lookups.is_empty(), "the lookups were misread");
    let mut faults = Vec::new();
    for begin in lookups {
        let found = candidates.iter().filter(|line| line.starts_with(&begin));
        let found: BTreeSet<&str> = found.map(|line| line.split("  #").next().unwrap_or(line).trim()).collect();
        if found.len() != 1 {
            faults.push(format!("`{begin}` must match one command in the pages of typed.rs, but matches {found:?}"));
        }
    }
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
    assert!(!read_only_commands().is_empty(), "`pages_to_look` finds no command");
}

#[test]
fn every_command_of_every_page_is_typed_by_a_test() {
    let mut faults = Vec::new();
    let mut needed: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    let read_only = read_only_commands();
    for (page, command) in commands() {
        match beginning(&command) {
            Some(begin) => {
                needed.entry(begin).or_default().insert(command);
            }
            None if read_only.contains(&command) => {}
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
#[ignore = "takes some twenty minutes: `cargo soak --shard pages`"]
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
