//! As much of a shell's syntax as start scripts use. Nothing is run, and what cannot be resolved keeps its `$`.

use regex::{Captures, Regex};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// A longer text is not expanded, which limits the growth of nested references.
const LONGEST: usize = 4096;

static REFERENCE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\$\{(\w+)\}|\$\((\w+)\)|\$(\w+)").expect("the pattern is valid"));

/// Replaces `$NAME`, `${NAME}` and `$(NAME)` for which there is a value.
pub(crate) fn expand(text: &str, variables: &BTreeMap<String, String>) -> String {
    if text.len() > LONGEST {
        return text.to_owned();
    }
    let value = |reference: &Captures<'_>| {
        let name = reference.iter().skip(1).flatten().next().map_or("", |name| name.as_str());
        let known = variables.get(name).filter(|value| value.len() <= LONGEST);
        known.cloned().unwrap_or_else(|| reference[0].to_owned())
    };
    REFERENCE.replace_all(text, value).into_owned()
}

/// The simple commands of a script, as words without their quotes.
pub(crate) fn commands(script: &str) -> Vec<Vec<String>> {
    let mut splitter = Splitter::default();
    let mut characters = script.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' if splitter.quote != Some('\'') => {
                splitter.word.extend(characters.next().filter(|next| *next != '\n'))
            }
            '#' if splitter.word.is_empty() && splitter.quote.is_none() => {
                characters.find(|next| *next == '\n');
                splitter.end_command();
            }
            _ => splitter.read(character),
        }
    }
    splitter.end_command();
    splitter.commands
}

#[derive(Default)]
struct Splitter {
    commands: Vec<Vec<String>>,
    words: Vec<String>,
    word: String,
    quote: Option<char>,
    /// How many `$(` are open. A substitution stays in one word.
    depth: usize,
    is_in_backticks: bool,
}

impl Splitter {
    fn read(&mut self, character: char) {
        let is_literal = self.quote.is_some() || self.depth > 0 || self.is_in_backticks;
        match character {
            _ if self.quote == Some(character) => self.quote = None,
            '"' | '\'' if self.quote.is_none() => self.quote = Some(character),
            '`' => {
                self.word.push_str(if self.is_in_backticks { ")" } else { "$(" });
                self.is_in_backticks = !self.is_in_backticks;
            }
            '(' if self.depth > 0 || self.word.ends_with('$') => {
                self.depth += 1;
                self.word.push(character);
            }
            ')' if self.depth > 0 => {
                self.depth -= 1;
                self.word.push(character);
            }
            '\n' | ';' | '&' | '|' if !is_literal => self.end_command(),
            ' ' | '\t' if !is_literal => self.end_word(),
            _ => self.word.push(character),
        }
    }

    fn end_word(&mut self) {
        if !self.word.is_empty() {
            self.words.push(std::mem::take(&mut self.word));
        }
    }

    fn end_command(&mut self) {
        self.end_word();
        if !self.words.is_empty() {
            self.commands.push(std::mem::take(&mut self.words));
        }
    }
}
