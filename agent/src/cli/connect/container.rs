//! `pilot client`: the part of `pilot connect` that runs in the database's container, which may have no shell.

use crate::cli::output::FAILED;
use anyhow::Context;
use bootstrap::access::client::ClientProgram;
use clap::Subcommand;
use driver_core::volume::Volume;
use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::Duration;
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};

const PROGRAM: &str = "client-program.json";
const PRIVATE: u32 = 0o600;
const LONGEST_SILENCE: Duration = Duration::from_secs(60);

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum ClientCommand {
    /// Store the program from standard input in a new directory, and remove that when no more lines arrive.
    Prepare { directory: PathBuf },
    /// Run that program for as long as the directory exists.
    Run { directory: PathBuf },
}

pub(in crate::cli) async fn run(command: ClientCommand) -> anyhow::Result<u8> {
    match command {
        ClientCommand::Prepare { directory } => prepare(&directory).map(|()| 0),
        ClientCommand::Run { directory } => {
            let program: ClientProgram = serde_json::from_slice(&fs::read(directory.join(PROGRAM))?)?;
            fs::remove_file(directory.join(PROGRAM))?;
            let result = run_client(&program, &directory).await;
            remove(&directory)?;
            result
        }
    }
}

fn prepare(directory: &Path) -> anyhow::Result<()> {
    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || std::io::stdin().lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
    let json = lines.recv_timeout(LONGEST_SILENCE)?;
    DirBuilder::new().mode(0o700).create(directory)?;
    Volume::new(directory).replace(&directory.join(PROGRAM), json.as_bytes(), PRIVATE)?;
    println!("stored");
    let mut silence = Duration::ZERO;
    while directory.exists() && silence < LONGEST_SILENCE {
        match lines.recv_timeout(super::POLL_EVERY) {
            Ok(_) => silence = Duration::ZERO,
            Err(mpsc::RecvTimeoutError::Timeout) => silence += super::POLL_EVERY,
            Err(mpsc::RecvTimeoutError::Disconnected) => break,
        }
    }
    Ok(remove(directory)?)
}

fn remove(directory: &Path) -> std::io::Result<()> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

async fn removal(directory: &Path) {
    while directory.exists() {
        tokio::time::sleep(super::POLL_EVERY).await;
    }
}

pub(super) fn exit_code(code: Option<i32>) -> u8 {
    code.and_then(|code| u8::try_from(code).ok()).unwrap_or(FAILED)
}

async fn run_client(program: &ClientProgram, directory: &Path) -> anyhow::Result<u8> {
    for (name, content) in &program.files {
        Volume::new(directory).replace(&directory.join(name), content.as_bytes(), PRIVATE)?;
    }
    let (name, arguments) = program.command.split_first().context("no client is named")?;
    // Ctrl-C cancels the client's statement, and must not end this process.
    let _interrupts = signal(SignalKind::interrupt())?;
    let mut hangups = signal(SignalKind::hangup())?;
    let mut client = Command::new(name);
    // The client's history may hold passwords, so it goes with the directory.
    client.args(arguments).envs(&program.variables).env("HOME", directory).kill_on_drop(true);
    let mut child =
        client.spawn().with_context(|| format!("cannot run {name}, which the database's image must have"))?;
    let code = tokio::select! {
        status = child.wait() => status?.code(),
        _ = hangups.recv() => None,
        () = removal(directory) => None,
    };
    Ok(exit_code(code))
}
