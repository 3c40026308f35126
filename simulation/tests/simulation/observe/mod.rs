//! What users see of a sandbox cluster: the status page in Chromium, `pilot status --watch`, and the chart's alerts and
//! dashboard in Prometheus. Debian packages the tools as `chromium-driver` and `prometheus`.

mod alerts;
mod browser;
mod dashboard;
mod metrics;
mod page;
mod page_history;
mod watch;

use crate::sandbox::{Sandbox, output};
use serde_json::Value;
use std::path::Path;
use std::process::Command;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const SANDBOX: &str = env!("CARGO_BIN_EXE_sandbox");

fn model_cluster() -> Sandbox {
    Sandbox::start(Path::new(SANDBOX), "--database model")
}

/// Whether these programs are installed. Otherwise reports the test as skipped.
fn has(programs: &[&str]) -> bool {
    let missing = programs.iter().find(|program| Command::new(program).arg("--version").output().is_err());
    if let Some(program) = missing {
        summary::missing_tool("monitoring", &format!("{program} is not in PATH"));
    }
    missing.is_none()
}

fn free_port() -> u16 {
    std::net::TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr()).expect("a port").port()
}

/// Requests JSON from a server that the test has started.
fn curl(url: &str, arguments: &[&str]) -> Result<Value, String> {
    let mut curl = Command::new("curl");
    let output = curl.args(["-sS", "--noproxy", "*", "--max-time", "120", url]).args(arguments).output().expect("curl");
    serde_json::from_slice(&output.stdout).map_err(|_| format!("{output:?}"))
}

/// The object that the chart renders for `orders` in `shop` with these monitoring values. `None` if there is no Helm.
fn rendered(values: &str) -> Option<Value> {
    let helm = Command::new(format!("{ROOT}/.ci/helm")).output().expect("bash");
    if !helm.status.success() {
        summary::missing_tool("monitoring", &String::from_utf8_lossy(&helm.stderr));
        return None;
    }
    let arguments = format!(
        "template --kube-version 1.37.0 orders bootstrap/chart -n shop -f docs/examples/orders-values.yaml -s templates/monitoring.yaml \
         --set {values},monitoring.labels.release=main"
    );
    let mut helm = Command::new(String::from_utf8_lossy(&helm.stdout).trim());
    let object: Value =
        serde_saphyr::from_str(&output(helm.args(arguments.split(' ')).current_dir(ROOT))).expect("YAML");
    assert_eq!(object["metadata"]["labels"]["release"], "main");
    Some(object)
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}
