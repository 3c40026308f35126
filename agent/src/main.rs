//! The binary `pilot`.

use std::process::ExitCode;

fn main() -> ExitCode {
    agent::cli::run_from(std::env::args_os())
}
