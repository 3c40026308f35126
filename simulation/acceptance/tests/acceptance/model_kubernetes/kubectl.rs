//! Real kubectl against the served model.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command as Program, Output, Stdio};
use std::time::Duration;

use agent::cli::deploy::{self, InjectArgs};
use clap::Parser;
use serde_json::{Value, json};
use simulation::kubernetes::controllers;
use simulation::kubernetes::server::{ServerHandle, real_now};

use super::served::served;
use super::support::stateful_set;

/// Finds a kubectl, and fetches one where there is none.
const FINDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../.ci/kubectl");

/// Where a kubectl is, or why there is none.
fn program() -> Result<PathBuf, String> {
    let found = Program::new(FINDER).stdin(Stdio::null()).output().map_err(|error| format!("{FINDER}: {error}"))?;
    if found.status.success() {
        Ok(PathBuf::from(String::from_utf8_lossy(&found.stdout).trim()))
    } else {
        Err(String::from_utf8_lossy(&found.stderr).trim().to_owned())
    }
}

/// A kubectl that is one user of one server, with a home of its own.
struct Kubectl {
    program: PathBuf,
    home: tempfile::TempDir,
    config: PathBuf,
}

impl Kubectl {
    fn new(program: PathBuf, server: &ServerHandle, user: &str) -> Self {
        let home = tempfile::tempdir().expect("a directory");
        let config = home.path().join("kubeconfig");
        std::fs::write(&config, server.kubeconfig_for(user)).expect("written");
        Self { program, home, config }
    }

    fn run(&self, arguments: &[&str], input: Option<&Value>) -> Output {
        let mut child = Program::new(&self.program)
            .args(arguments)
            .env("HOME", self.home.path())
            .env("KUBECONFIG", &self.config)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("kubectl starts");
        let mut stdin = child.stdin.take().expect("piped");
        if let Some(input) = input {
            stdin.write_all(input.to_string().as_bytes()).expect("written");
        }
        drop(stdin);
        child.wait_with_output().expect("kubectl ends")
    }

    /// What it prints, which must succeed.
    fn says(&self, arguments: &[&str], input: Option<&Value>) -> String {
        let output = self.run(arguments, input);
        let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success(), "kubectl {arguments:?}\n{out}{err}");
        out.into_owned()
    }

    /// Types a line in a shell, as a reader of a page does.
    fn types(&self, line: &str) {
        let folder = self.program.parent().expect("a folder").display();
        let path = format!("{folder}:{}", std::env::var("PATH").unwrap_or_default());
        let mut shell = Program::new("sh");
        shell.args(["-ec", line]).current_dir(self.home.path()).env("PATH", path);
        let output = shell.env("HOME", self.home.path()).env("KUBECONFIG", &self.config).output().expect("sh starts");
        assert!(output.status.success(), "{line}\n{}", String::from_utf8_lossy(&output.stderr));
    }

    fn fails(&self, arguments: &[&str], input: Option<&Value>) -> String {
        let output = self.run(arguments, input);
        assert!(!output.status.success(), "kubectl {arguments:?} was to fail");
        String::from_utf8_lossy(&output.stderr).into_owned()
    }
}

/// A kubectl, or the word that this test shows nothing here.
fn program_for(test: &str) -> Option<PathBuf> {
    let why = match program() {
        Ok(program) => return Some(program),
        Err(why) => why,
    };
    summary::missing_tool(test, &why);
    None
}

/// An object, its lists of objects in the order of their names: kustomize has another one than we. What is said to be nothing it leaves out.
fn in_order(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|_, value| !value.is_null());
            map.values_mut().for_each(in_order);
        }
        Value::Array(items) => {
            items.iter_mut().for_each(in_order);
            items.sort_by_key(|item| ["mountPath", "name"].map(|key| item[key].as_str().map(str::to_owned)));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[test]
fn kustomize_makes_with_the_component_what_inject_makes() {
    const ORDERS: &str = include_str!("../../../../../docs/examples/orders.yaml");
    // A component adds no object, so the input must lack none that an injection would add.
    const OWN_POLICY: &str = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: { name: own }\n\
                              spec: { podSelector: {}, ingress: [{}] }\n";
    let Some(program) = program_for("the component for kustomize") else { return };
    let manifest = format!("{ORDERS}---\n{OWN_POLICY}");
    let inject = |more: &[&str]| {
        let words = ["inject", "-f", "orders.yaml", "--image", "registry.example/pilot:0.5.0"];
        let choices = ["--follow-members", "--secure=false"];
        let arguments = InjectArgs::parse_from(words.iter().chain(&choices).chain(more));
        deploy::inject(&arguments, &manifest, "orders.yaml").expect("injected").out
    };
    for more in [&[][..], &["--adopt"], &["--plain-container"]] {
        let folder = tempfile::tempdir().expect("a directory");
        let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).expect("written");
        write("orders.yaml", &manifest);
        write("kustomization.yaml", "resources: [orders.yaml]\ncomponents: [pilots]\n");
        std::fs::create_dir(folder.path().join("pilots")).expect("made");
        write("pilots/kustomization.yaml", &inject(&[more, &["--component"]].concat()));
        let built = Program::new(&program).arg("kustomize").arg(folder.path()).output().expect("kubectl ends");
        assert!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
        let objects = |text: &str| -> BTreeMap<String, Value> {
            let read = |document: &str| serde_saphyr::from_str::<Value>(document).expect("an object");
            let mut objects: Vec<Value> = text.split("\n---\n").map(read).collect();
            objects.iter_mut().for_each(in_order);
            objects
                .into_iter()
                .map(|object| (format!("{}/{}", object["kind"], object["metadata"]["name"]), object))
                .collect()
        };
        assert_eq!(objects(&String::from_utf8_lossy(&built.stdout)), objects(&inject(more)), "{more:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kubectl_gets_scales_patches_applies_and_deletes() {
    let Some(program) = tokio::task::block_in_place(|| program_for("kubectl against the model")) else { return };
    let server = served().await;
    let kubectl = Kubectl::new(program, &server, "user");
    tokio::task::block_in_place(|| story(&server, &kubectl));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_set_gets_larger_volumes_as_the_page_says_and_its_pods_run_on() {
    let Some(program) = tokio::task::block_in_place(|| program_for("larger volumes")) else { return };
    let server = served().await;
    let kubectl = Kubectl::new(program, &server, "user");
    tokio::task::block_in_place(|| larger_volumes(&server, &kubectl));
}

fn larger_volumes(server: &ServerHandle, kubectl: &Kubectl) {
    const PAGE: &str = include_str!("../../../../../docs/tasks/expand-volumes.md");
    let label = "app.kubernetes.io/instance";
    let set = stateful_set("orders", 3, |set| {
        set["spec"]["selector"]["matchLabels"][label] = json!("orders");
        set["spec"]["template"]["metadata"]["labels"][label] = json!("orders");
        set["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"] = json!("100Gi");
    });
    let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "shop" } });
    kubectl.says(&["apply", "-f", "-"], Some(&namespace));
    kubectl.says(&["-n", "shop", "apply", "-f", "-"], Some(&set));
    settle(server);
    let each = |kind: &str, path: &str| {
        let path = format!("jsonpath={{range .items[*]}}{{{path}}} {{end}}");
        kubectl.says(&["-n", "shop", "get", kind, "-o", &path], None)
    };
    let pods = each("pods", ".metadata.uid");
    assert_eq!(pods.split_whitespace().count(), 3, "{pods}");

    std::thread::scope(|scope| {
        let typing = scope.spawn(|| {
            for begin in [
                "kubectl -n shop get pvc -l ",
                "kubectl -n shop get statefulset orders -o yaml ",
                "kubectl -n shop delete statefulset orders ",
                "kubectl -n shop create -f ",
            ] {
                kubectl.types(PAGE.lines().map(str::trim).find(|line| line.starts_with(begin)).expect(begin));
            }
        });
        // `kubectl delete` waits for the controllers.
        while !typing.is_finished() {
            settle(server);
            std::thread::sleep(Duration::from_millis(10));
        }
    });
    settle(server);
    assert_eq!(each("pods", ".metadata.uid"), pods, "the same pods");
    assert_eq!(each("pvc", ".spec.resources.requests.storage"), "200Gi 200Gi 200Gi ");
    assert_eq!(each("sts", ".spec.volumeClaimTemplates[0].spec.resources.requests.storage"), "200Gi ");
    let owners = each("pods", ".metadata.ownerReferences[0].uid");
    assert_eq!(owners, each("sts", ".metadata.uid").repeat(3), "the new set has taken them in");
}

fn settle(server: &ServerHandle) {
    while controllers::reconcile_all(&mut server.api(), real_now()) {}
}

fn story(server: &ServerHandle, kubectl: &Kubectl) {
    let set = stateful_set("s", 3, |_| {});
    assert_eq!(kubectl.says(&["apply", "-f", "-"], Some(&set)).trim(), "statefulset.apps/s created");
    let revision = || kubectl.says(&["get", "sts", "s", "-o", "jsonpath={.metadata.resourceVersion}"], None);
    let before = revision();
    kubectl.says(&["apply", "-f", "-"], Some(&set));
    assert_eq!(revision(), before, "applied again it changes nothing");
    settle(server);

    let table = kubectl.says(&["get", "pods", "-o", "wide"], None);
    assert!(table.starts_with("NAME"), "{table}");
    assert_eq!(table.lines().count(), 4, "{table}");
    let table = kubectl.says(&["get", "sts,pvc,leases,cm"], None);
    assert!(table.contains("0/3") && table.contains("Bound"), "{table}");
    assert_eq!(kubectl.says(&["get", "sts", "s", "-o", "jsonpath={.spec.replicas}"], None), "3");
    kubectl.says(&["get", "pods", "-l", "app=s", "-o", "json"], None);

    kubectl.says(&["scale", "sts", "s", "--replicas=4"], None);
    settle(server);
    assert_eq!(kubectl.says(&["get", "pods", "-o", "name"], None).lines().count(), 4);
    assert!(kubectl.fails(&["scale", "sts", "s", "--replicas=5", "--current-replicas=9"], None).contains("replicas"));

    kubectl.says(
        &["patch", "sts", "s", "-p", r#"{"spec":{"template":{"spec":{"containers":[{"name":"db","image":"db:2"}]}}}}"#],
        None,
    );
    kubectl.says(
        &[
            "patch",
            "pod",
            "s-0",
            "--type=json",
            "-p",
            r#"[{"op":"replace","path":"/spec/containers/0/image","value":"db:3"}]"#,
        ],
        None,
    );
    kubectl.says(&["patch", "sts", "s", "--type=merge", "-p", r#"{"metadata":{"annotations":{"a":"b"}}}"#], None);
    kubectl.says(&["annotate", "sts", "s", "c=d"], None);
    kubectl.says(&["label", "pod", "s-0", "e=f"], None);
    let image = kubectl.says(&["get", "sts", "s", "-o", "jsonpath={.spec.template.spec.containers[0].image}"], None);
    assert_eq!(image, "db:2");

    let map =
        |value: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "m"}, "data": {"k": value}});
    kubectl.says(&["apply", "--server-side", "--field-manager=helm", "-f", "-"], Some(&map("1")));
    let conflict = kubectl.fails(&["apply", "--server-side", "--field-manager=other", "-f", "-"], Some(&map("2")));
    assert!(conflict.contains("conflict with \"helm\": .data.k"), "{conflict}");
    kubectl.says(&["apply", "--server-side", "--field-manager=other", "--force-conflicts", "-f", "-"], Some(&map("2")));
    kubectl.says(&["wait", "--for=jsonpath={.data.k}=2", "cm/m", "--timeout=10s"], None);
    assert!(kubectl.fails(&["get", "cm", "absent"], None).contains("NotFound"));
    assert!(kubectl.says(&["describe", "sts", "s"], None).contains("Replicas:"));
    assert!(kubectl.says(&["describe", "pod", "s-1"], None).contains("Node:"));
    let mut another = map("1");
    another["metadata"]["name"] = json!("n");
    kubectl.says(&["create", "-f", "-"], Some(&another));
    kubectl.says(&["delete", "cm", "n"], None);
    kubectl.says(&["rollout", "restart", "sts/s"], None);
    kubectl.says(&["api-resources"], None);
    kubectl.says(&["version"], None);
    kubectl.says(&["get", "events"], None);

    kubectl.says(&["delete", "pod", "s-1", "--wait=false"], None);
    assert!(kubectl.says(&["get", "pod", "s-1"], None).contains("Terminating"));
    kubectl.says(&["delete", "pod", "s-1", "--grace-period=0", "--force"], None);
    settle(server);
    kubectl.says(&["delete", "sts", "s"], None);
    settle(server);
    assert!(kubectl.fails(&["get", "sts", "s"], None).contains("NotFound"));
    let writes = server.api().audit().of_user("user").filter(|entry| entry.committed.is_some()).count();
    assert!(writes > 10, "the audit log has what kubectl changed: {writes}");
}
