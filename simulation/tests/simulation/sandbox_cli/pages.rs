//! What the pages tell people to type beside a running sandbox, typed.

use super::{Up, folder, pilots, text, wait_until};
use std::process::Command;

const PAGES: [&str; 1] = [include_str!("../../../../docs/start/sandbox.md")];
/// Finds a kubectl, and fetches one where there is none.
const FINDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../.ci/kubectl");

/// The first command that begins so.
fn told(begin: &str) -> &'static str {
    let line = PAGES.iter().flat_map(|page| page.lines()).find(|line| line.starts_with(begin));
    line.unwrap_or_else(|| panic!("no page tells to type `{begin}` any more"))
}

#[test]
fn what_the_pages_do_with_other_programs_can_be_done() {
    let found = Command::new("sh")
        .args(["-ec", "\"$0\"; \"${0%/*}/fetch\" jq; command -v curl >&2", FINDER])
        .output()
        .expect("sh starts");
    if !found.status.success() {
        summary::missing_tool("documented commands for the sandbox", "install kubectl, curl and jq");
        return;
    }
    let programs = text(&found.stdout);
    let folder = folder();
    let up = Up::start(folder.path(), &["--database", "model", "--replicas", "3"]);
    let ready = up.ready();
    let config = told("export KUBECONFIG=…/").replace('…', folder.path().to_str().expect("text"));
    let folders = programs.lines().map(|program| program.rsplit_once('/').expect("a folder").0);
    let bin = folders.collect::<Vec<_>>().join(":");
    let path = format!("{bin}:{}", std::env::var("PATH").unwrap_or_default());
    let types = |begin: &str| {
        let line = told(begin);
        let typed = Command::new("sh")
            .args(["-ec", &format!("{config}\n{line}")])
            .env("PATH", &path)
            .env("HOME", folder.path())
            .env("POD_IP", pilots(&ready)[0]["address"].as_str().expect("an address"))
            .output()
            .expect("sh starts");
        assert!(typed.status.success(), "{line}: {}", text(&typed.stderr));
        text(&typed.stdout)
    };
    let shown = types("kubectl get pods,pvc,");
    assert!(
        ["pod/cassandra-2", "data-cassandra-2", "cassandra-pilots"].iter().all(|one| shown.contains(one)),
        "{shown}"
    );
    // The one asked may still have to hear of the last one that came up.
    wait_until("a state with three that serve", || {
        types("curl -s http://$POD_IP:7300/state ").matches("\"phase\": \"serving\"").count() == 3
    });
    types("kubectl scale statefulset cassandra ");
    up.event("a fourth pilot", |event| pilots(event).len() == 4);
    let shown = types("kubectl delete pod cassandra-1");
    assert!(shown.contains("deleted"), "{shown}");
    let shown = types("kubectl get configmap cassandra-pilots ");
    assert!(shown.contains("\"roster\""), "{shown}");
    up.stop("-TERM");
}
