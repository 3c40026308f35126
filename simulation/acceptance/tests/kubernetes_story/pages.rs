//! What the pages of the documentation tell people to type, typed.

use crate::story::{Outcome, Story, Told, must};
use std::collections::BTreeSet;

/// All are about a cluster as the manifest makes it, in the namespace `orders`.
const PAGES: [&str; 4] = [
    include_str!("../../../../README.md"),
    include_str!("../../../../docs/kubernetes.md"),
    include_str!("../../../../docs/metrics.md"),
    include_str!("../../../../docs/operations.md"),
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
        let commands = commands(&["kubectl -n orders get ", "kubectl -n orders exec ", "kubectl get --raw "]);
        must(commands.len() == 11, format!("the pages have other commands than they had: {commands:?}"))?;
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
        let commands: Vec<&str> = lines().filter(|line| line.starts_with("kubectl -n orders delete ")).collect();
        must(commands.len() == 3, format!("the page removes a cluster otherwise than it did: {commands:?}"))?;
        for command in &commands {
            self.typed(command)?;
        }
        let left = self.cluster.kubectl(&["get", "pods,pvc,lease", "-o", "name"])?;
        must(left.is_empty(), format!("this is left: {left}"))?;
        self.evidence.fact("the cluster removed as the documentation says", "no pod, claim or Lease is left", true);
        Ok(Told::Shown)
    }
}
