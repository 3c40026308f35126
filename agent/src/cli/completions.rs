//! `pilot completions`: prints a shell's completion script.

use super::{Done, say};
use clap::Args;
use clap_complete::Shell;

/// Arguments of `pilot completions`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  source <(pilot completions bash)   in ~/.bashrc
  source <(pilot completions zsh)    in ~/.zshrc, after compinit
  pilot completions fish > ~/.config/fish/completions/pilot.fish")]
pub struct CompletionsArgs {
    /// The shell.
    pub shell: Shell,
}

pub(super) fn run(args: &CompletionsArgs) -> Done {
    say(&script(args.shell))
}

fn script(shell: Shell) -> String {
    // The generator panics if it cannot write, as into a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut super::grammar::help::visible(&super::command()), "pilot", &mut script);
    String::from_utf8_lossy(&script).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bash_completes_commands_and_flags() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, script(Shell::Bash)).expect("written");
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
