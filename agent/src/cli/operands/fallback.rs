//! Lets a command that queries the local pilot use the kubeconfig, if this machine has none.

use crate::cli::cluster::{Cluster, KubeArgs};
use bootstrap::pod::HTTP_PORT;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// Adds no flag, but tells a typed `--url` from the default. Declare it before that flag, whose field takes it out of the matches.
#[derive(Debug, Clone, Copy)]
pub(in crate::cli) struct Fallback {
    has_default_url: bool,
}

impl Fallback {
    /// Chooses the kubeconfig's namespace, if the command line says nothing about where the cluster is.
    pub(in crate::cli) async fn apply(self, kube: &mut KubeArgs, cluster: Option<&str>) {
        // In a pod, a pilot that does not listen is a failure to report.
        let is_in_pod = std::env::var_os("POD_NAME").is_some();
        if !self.has_default_url || cluster.is_some() || kube.is_given() || is_in_pod {
            return;
        }
        if TcpStream::connect_timeout(&(Ipv4Addr::LOCALHOST, HTTP_PORT).into(), ANSWER_WITHIN).is_ok() {
            return;
        }
        // Without any cluster, the command reports that no pilot listens.
        let Ok(Ok(clusters)) = tokio::time::timeout(ANSWER_WITHIN, Cluster::all(kube, false)).await else { return };
        if let Some(cluster) = clusters.first() {
            eprintln!("using namespace {} of the current kubeconfig context", cluster.namespace);
            kube.namespace = Some(cluster.namespace.clone());
        }
    }
}

impl FromArgMatches for Fallback {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self { has_default_url: matches.value_source("url") == Some(ValueSource::DefaultValue) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for Fallback {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

#[cfg(test)]
mod tests {
    use crate::cli::grammar::parse;

    #[test]
    fn typed_url_prevents_the_fallback() {
        for command in ["status", "why", "datacenter list"] {
            for (line, expected) in [
                (format!("pilot {command}"), true),
                (format!("pilot {command} --url http://127.0.0.1:7300"), false),
                (format!("pilot --url http://127.0.0.1:7300 {command}"), false),
            ] {
                let parsed = format!("{:?}", parse(line.split(' ')).unwrap());
                assert!(parsed.contains(&format!("has_default_url: {expected}")), "{line}: {parsed}");
            }
        }
    }
}
