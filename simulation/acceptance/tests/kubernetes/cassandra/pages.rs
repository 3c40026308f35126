//! What the pages of the documentation tell people to type, typed.

use super::story::{Outcome, Story, Told, must};
use std::collections::BTreeSet;

/// The pages whose read-only commands work on any healthy cluster.
const PAGES: [&str; 3] = [
    include_str!("../../../../../README.md"),
    include_str!("../../../../../docs/databases/cassandra/install.md"),
    include_str!("../../../../../docs/tasks/monitor.md"),
];

/// All lines, without comments.
fn lines() -> impl Iterator<Item = &'static str> {
    PAGES.iter().flat_map(|page| page.lines()).map(|line| line.split("  #").next().unwrap_or(line).trim())
}

/// The commands of all pages that begin so.
fn commands(begin: &[&str]) -> BTreeSet<&'static str> {
    lines().filter(|line| begin.iter().any(|begin| line.starts_with(begin))).collect()
}

impl Story {
    fn typed(&self, command: &str) -> Result<String, String> {
        self.shell(&self.own_words(command).join(" "))
    }

    /// Whatever the pages offer for looking at a cluster shows something.
    pub(crate) async fn pages_to_look(&mut self) -> Outcome {
        let commands =
            commands(&["kubectl -n shop get ", "kubectl -n shop exec ", "kubectl -n shop logs ", "kubectl get --raw "]);
        must(!commands.is_empty(), "the pages have no read-only command")?;
        for command in &commands {
            // Whoever asks at a terminal is told by a pipe.
            let typed = match command.split_once(" -it ") {
                Some((before, after)) => self.typed(&format!("echo 'SHOW VERSION' | {before} -i {after}"))?,
                None => self.typed(command)?,
            };
            must(!typed.is_empty(), format!("`{command}` shows nothing"))?;
        }
        self.evidence.fact("commands of the documentation that only look", commands.len().to_string(), true);
        Ok(Told::Shown)
    }

    /// The cluster removed with its data, as the page says.
    pub(crate) async fn pages_to_remove(&mut self) -> Outcome {
        self.writer = None;
        self.types("kubectl -n shop delete statefulset/", &[])?;
        self.types("kubectl -n shop delete pvc -l ", &[])?;
        self.types("kubectl -n shop delete configmap,lease ", &[])?;
        let left = self.cluster.kubectl(&["get", "pods,pvc,lease", "-o", "name"])?;
        must(left.is_empty(), format!("this is left: {left}"))?;
        self.evidence.fact("the cluster removed as the documentation says", "no pod, claim or Lease is left", true);
        Ok(Told::Shown)
    }
}
