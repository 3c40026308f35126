//! Parses the manual's `pilot` command lines, without running them.

use crate::cli::command::Command;
use crate::cli::{container, grammar};
use clap::error::ErrorKind;
use std::path::{Path, PathBuf};

/// Every page but the CLI reference, which is generated from the parser.
fn pages() -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let mut pages = vec![root.join("README.md"), root.join("SECURITY.md")];
    for entry in walkdir::WalkDir::new(root.join("docs")) {
        let path = entry.unwrap().into_path();
        if path.extension().is_some_and(|extension| extension == "md") && !path.ends_with("reference/cli.md") {
            pages.push(path);
        }
    }
    pages
}

/// Splits a command as a shell does, up to a pipe, a redirection or a comment.
fn words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote: Option<char> = None;
    for character in line.chars() {
        match (quote, character) {
            (None, '|' | '>' | '<' | '#' | '&' | ';') => break,
            (None, '\'' | '"') => quote = Some(character),
            (None, ' ' | '\n') => words.push(std::mem::take(&mut word)),
            (Some(open), _) if open == character => quote = None,
            _ => word.push(character),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

fn parse(line: &str) -> Result<(), clap::Error> {
    if let Command::Task(words) = grammar::parse(words(line))? {
        container::find(words[0].to_str().unwrap()).unwrap().definition().try_get_matches_from(words)?;
    }
    Ok(())
}

fn is_unknown(error: &clap::Error) -> bool {
    matches!(error.kind(), ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand)
}

fn shell_commands(page: &str) -> Vec<&str> {
    let blocks = page.split("```").filter_map(|part| part.strip_prefix("sh\n"));
    blocks.flat_map(str::lines).flat_map(|line| line.split(" | ")).map(str::trim).collect()
}

fn inline_code(page: &str) -> Vec<&str> {
    let prose = page.split("```").step_by(2);
    prose.flat_map(|part| part.split('`').skip(1).step_by(2)).collect()
}

fn assert_parsed(extract: fn(&str) -> Vec<&str>, is_mistake: fn(&clap::Error) -> bool) {
    let mut checked = std::collections::BTreeSet::new();
    let mut mistakes = Vec::new();
    for page in pages() {
        let text = std::fs::read_to_string(&page).unwrap().replace("\\\n", " ");
        for line in extract(&text) {
            if !line.starts_with("pilot ") || !checked.insert(line.to_owned()) {
                continue;
            }
            if let Some(error) = parse(line).err().filter(is_mistake) {
                mistakes.push(format!("{}: `{line}`: {error}", page.display()));
            }
        }
    }
    assert!(checked.len() > 50, "only {} commands were found", checked.len());
    assert!(mistakes.is_empty(), "\n{}", mistakes.join("\n"));
}

#[test]
fn every_command_in_a_shell_block_parses() {
    assert_parsed(shell_commands, |error| error.use_stderr());
}

/// A sentence may leave out arguments, or use placeholders.
#[test]
fn sentences_name_only_commands_and_flags_that_exist() {
    assert_parsed(inline_code, is_unknown);
}

#[test]
fn misspelled_command_or_flag_is_a_mistake() {
    assert!(is_unknown(&parse("pilot stauts").unwrap_err()));
    assert!(is_unknown(&parse("pilot status --wacth").unwrap_err()));
}
