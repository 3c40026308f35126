//! Integration tests of the sandbox, the model database, the decoders, monitoring and the release archive.

mod chaos;
mod decoders;
mod life;
mod model_database;
mod observe;
mod release;
mod released;
mod sandbox;
mod sandbox_cli;

/// The shell's `kill`, because a minimal system has no such program.
fn kill() -> std::process::Command {
    let mut command = std::process::Command::new("bash");
    command.args(["-c", "kill \"$@\"", "kill"]);
    command
}
