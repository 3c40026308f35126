//! `pilot completions`: prints a shell's completion script.

use super::help;
use crate::cli::output::{Done, Reply};
use clap::Command;
use clap_complete::Shell;

pub(in crate::cli) fn run(shell: Shell, pilot: &Command) -> Done {
    // The generator panics if it cannot write, as into a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut help::visible(pilot), "pilot", &mut script);
    Ok(Reply::text(String::from_utf8(script)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::command::Cli;
    use clap::CommandFactory;

    #[test]
    fn bash_completes_commands_and_flags() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, run(Shell::Bash, &Cli::command()).expect("a script").out).expect("written");
        let complete = r#"source "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1))
            _pilot pilot "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"; echo "${COMPREPLY[*]}""#;
        for (typed, expected) in
            [("pilot repl", "replace\n"), ("pilot to", "top\n"), ("pilot status --names", "--namespace\n")]
        {
            let mut bash = std::process::Command::new("bash");
            let output = bash.args(["-c", complete]).arg(file.path()).args(typed.split(' ')).output().expect("bash");
            assert_eq!(String::from_utf8_lossy(&output.stdout), expected, "{output:?}");
        }
    }
}
