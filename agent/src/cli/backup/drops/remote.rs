//! Runs the scan in a pilot's container, which has the destination's credentials and keys.

use super::list::List;
use super::time_flags;
use crate::cli::backup::target::Target;
use crate::cli::cluster::member::Member;
use crate::cli::cluster::objects::name_of;
use crate::cli::cluster::{self, Cluster};
use crate::cli::output::text::quiet;
use crate::cli::output::{Done, Output};
use anyhow::{Context, Error, anyhow, bail};
use protocol::primary::{ROLE_LABEL, RoleLabel};
use std::ops::RangeInclusive;
use std::path::Path;
use std::process::Stdio;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::process::{Child, Command};

pub(super) async fn run(target: &Target, times: RangeInclusive<u64>, output: Output) -> Done {
    let cluster = target.connect().await?;
    let record = cluster.record().await?.filter(|record| record.jobs.backup_details.archives_log);
    let Some(record) = record else {
        bail!(
            "cluster {} has no log archive: it needs `backup.destination`, a backup, and a database that restores to a time",
            cluster.name
        );
    };
    let mut arguments = ["backup", "drops", "--relay"].map(str::to_owned).to_vec();
    arguments.push(format!("{}/{}", cluster.name, record.cluster));
    arguments.extend(time_flags(&times));
    let member = choose_member(target, &cluster).await?;
    let mut list = List::new(output, times, member.arguments_for(&cluster.name));
    scan(&member, &arguments, &mut list).await.map_err(|error| anyhow!(quiet(&format!("{error:#}"))))?;
    list.finish()
}

/// The primary's pilot is busy with the archive already.
async fn choose_member(target: &Target, cluster: &Cluster) -> anyhow::Result<Member> {
    let mut pods = cluster.pods().await?;
    pods.retain(|pod| cluster::is_ready(pod) && pod["metadata"]["labels"][ROLE_LABEL] != RoleLabel::Primary.as_str());
    Member::find(&target.kube, Some(pods.first().map_or(cluster.name.as_str(), name_of))).await
}

async fn scan(member: &Member, arguments: &[String], list: &mut List) -> anyhow::Result<()> {
    let mut child = start(member, arguments)?;
    let (Some(output), Some(mut errors)) = (child.stdout.take(), child.stderr.take()) else {
        bail!("the scan has no pipes");
    };
    let read_output = async {
        let mut lines = BufReader::new(output).lines();
        while let Some(line) = lines.next_line().await? {
            let message = serde_json::from_str(&line).context("cannot read the pilot's answer: upgrade this CLI")?;
            list.add(message).map_err(|failure| Error::msg(failure.message))?;
        }
        anyhow::Ok(())
    };
    let mut reason = String::new();
    let read_errors = async { anyhow::Ok(errors.read_to_string(&mut reason).await?) };
    tokio::try_join!(read_output, read_errors)?;
    if child.wait().await?.success() {
        return Ok(());
    }
    let pod = member.name();
    bail!("the scan in {pod} failed: {}. With --backup-destination, it runs on this machine", reason.trim())
}

fn start(member: &Member, arguments: &[String]) -> anyhow::Result<Child> {
    // A sandbox's directory has `pods/POD/shared/launcher.sock`.
    if let Some(sandbox) = member.sandbox_socket().as_deref().and_then(|socket| socket.ancestors().nth(4)) {
        return start_in_sandbox(sandbox, arguments);
    }
    let container = member.agent()["name"].as_str().unwrap_or_default();
    let program = member.agent()["command"][0].as_str().unwrap_or("/pilot");
    let mut words = vec!["--container", container, "--", program];
    words.extend(arguments.iter().map(String::as_str));
    member.kubectl().spawn("exec", &words)
}

/// A sandbox's pilots are local processes, whose variables are not in their pods.
fn start_in_sandbox(sandbox: &Path, arguments: &[String]) -> anyhow::Result<Child> {
    let variables = std::fs::read_to_string(sandbox.join("pilot.env")).unwrap_or_default();
    let mut pilot = Command::new(std::env::current_exe()?);
    // A program that has the pilot built in takes that name as its first argument.
    pilot.args(std::env::args_os().nth(1).filter(|first| first == "pilot"));
    pilot.arg0("pilot").args(arguments).kill_on_drop(true);
    pilot
        .env("PILOT_BACKUP_DESTINATION", format!("file://{}", std::path::absolute(sandbox)?.join("backups").display()));
    pilot.envs(variables.lines().filter_map(|line| line.split_once('=')));
    Ok(pilot.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?)
}
