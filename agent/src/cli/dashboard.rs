//! `pilot dashboard`: opens a member's status page through a port-forward.

use super::cluster::KubeArgs;
use super::cluster::member::Member;
use super::cluster::source::http_port;
use super::operands::narrow_to_member;
use super::output::{Done, Output, Reply, say};
use anyhow::Context;
use clap::Args;
use serde_json::json;
use std::io::IsTerminal;
use std::net::SocketAddr;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};

const RETRY_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, Args)]
#[command(after_help = "\
Each page charts its own member. The command runs until you interrupt it, and reconnects if the pod restarts.
It needs kubectl, and the permission to create pods/portforward.")]
pub(super) struct DashboardArgs {
    /// The cluster, for its primary, or one of its pods. Default: the only cluster in the namespace.
    cluster: Option<String>,
    /// The member, if the first operand is its cluster.
    #[arg(hide = true)]
    member: Option<String>,
    #[command(flatten)]
    kube: KubeArgs,
    /// The port on 127.0.0.1. Default: a free one.
    #[arg(long)]
    port: Option<u16>,
    /// Only print the address. This is the default without a terminal.
    #[arg(long)]
    no_browser: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

pub(super) async fn run(mut args: DashboardArgs) -> Done {
    narrow_to_member(&mut args.kube, args.cluster.as_mut(), args.member.as_deref()).await?;
    let member = Member::find(&args.kube, args.cluster.as_deref()).await?;
    if member.sandbox_socket().is_some() {
        let address = member.pod["status"]["podIP"].as_str().unwrap_or_default().parse()?;
        announce(&args, &member, SocketAddr::new(address, http_port(&member.pod)))?;
        return Ok(Reply::default());
    }
    // Returning ends kubectl too.
    let mut terminations = signal(SignalKind::terminate())?;
    tokio::select! {
        result = forward(&args, &member) => result,
        _ = tokio::signal::ctrl_c() => Ok(Reply::default()),
        _ = terminations.recv() => Ok(Reply::default()),
    }
}

async fn forward(args: &DashboardArgs, member: &Member) -> Done {
    let pod = member.kubectl();
    let port = http_port(&member.pod);
    let opened = pod.forward(args.port, port).await;
    let mut tunnel = opened.with_context(|| format!("cannot forward a port to {}", pod.name))?;
    let address = tunnel.address;
    announce(args, member, address)?;
    eprintln!("press Ctrl-C to stop");
    loop {
        tunnel.closed().await?;
        eprintln!("lost the connection to {}: reconnecting", pod.name);
        tunnel = loop {
            tokio::time::sleep(RETRY_EVERY).await;
            match pod.forward(Some(address.port()), port).await {
                Ok(tunnel) => break tunnel,
                Err(error) => eprintln!("retrying: {error:#}"),
            }
        };
    }
}

fn announce(args: &DashboardArgs, member: &Member, address: SocketAddr) -> anyhow::Result<()> {
    let url = format!("http://{address}/");
    let text = || format!("the status page of {} is at {url}\n", member.name());
    let reply = args.output.reply(&json!({ "pod": member.name(), "url": url }), text)?;
    if !args.no_browser && std::io::stdout().is_terminal() {
        let mut opener = Command::new(if cfg!(target_os = "macos") { "open" } else { "xdg-open" });
        // In its own group, the browser survives Ctrl-C.
        opener.arg(&url).process_group(0).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        if opener.spawn().is_err() {
            eprintln!("found no browser: open the address yourself");
        }
    }
    say(&reply.out)
}
