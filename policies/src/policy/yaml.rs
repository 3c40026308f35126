//! The YAML reader of every command: text encodings, one budget for the whole input, and errors in plain words.

use crate::policy::fault::{Fault, FaultKind, Position, quiet_up_to};
use crate::policy::file::{Entry, Node, Written};
use encoding_rs::{Encoding, UTF_8};
use serde_saphyr::budget::BudgetBreach;
use serde_saphyr::{DuplicateKeyPolicy, Error, MergeKeyPolicy, NonFiniteFloatPolicy};
use std::collections::BTreeSet;
use std::io;

/// How unquoted values and merge keys are read. Repeated keys are always kept, for the caller to report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// `yes` and `0440` are strings, and `<<` is an ordinary key.
    Policy,
    /// The same values, but merge keys apply.
    Literal,
    /// As kubectl reads: `yes` is true, `0440` is octal, and merge keys apply.
    Kubectl,
}

/// How much an input may still contain once its aliases are expanded. All of its documents draw on one budget.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Budget {
    values: usize,
    bytes: usize,
    depth: usize,
}

impl Budget {
    /// A budget of this many keys and values, with 32 MiB of text in them, nested at most this deep.
    pub fn new(values: usize, depth: usize) -> Self {
        Self { values, bytes: 32 << 20, depth }
    }

    /// Whether a document has exceeded it, so that reading further ones is pointless.
    pub fn is_spent(&self) -> bool {
        self.values == 0
    }

    fn charge(&mut self, node: &Node) {
        // One value stays, so that only an error spends the budget.
        self.values = self.values.saturating_sub(1).max(1);
        match &node.value {
            Written::Text(text) => self.bytes = self.bytes.saturating_sub(text.len()),
            Written::List(items) => items.iter().for_each(|item| self.charge(item)),
            Written::Map(entries) => entries.iter().flat_map(|e| [&e.key, &e.value]).for_each(|part| self.charge(part)),
            Written::Nothing | Written::Flag(_) | Written::Whole(_) | Written::Fraction(_) => {}
        }
    }
}

/// The text of a file in UTF-8, or in UTF-16 with a byte order mark. The mark is removed.
///
/// # Errors
/// If it is in neither encoding.
pub fn decode(bytes: Vec<u8>) -> io::Result<String> {
    let invalid =
        |problem: &str| io::Error::new(io::ErrorKind::InvalidData, format!("{problem}: save the file as UTF-8"));
    let (encoding, mark) = Encoding::for_bom(&bytes).unwrap_or((UTF_8, 0));
    let bytes = &bytes[mark..];
    match encoding.decode_without_bom_handling_and_without_replacement(bytes) {
        // UTF-16 without its mark, and UTF-32, would be read as text with a zero byte beside each letter.
        Some(text) if text.contains('\0') => Err(invalid("it contains zero bytes")),
        Some(text) => Ok(text.into_owned()),
        None if encoding == UTF_8 => {
            let valid = &bytes[..Encoding::utf8_valid_up_to(bytes)];
            Err(invalid(&format!("line {} is not UTF-8 text", valid.split(|byte| *byte == b'\n').count())))
        }
        None => Err(invalid("it is not valid UTF-16 text")),
    }
}

/// Reads one document.
///
/// # Errors
/// If the text is not one YAML document, or exceeds the budget.
pub fn parse(text: &str, dialect: Dialect, budget: &mut Budget) -> Result<Node, Fault> {
    let is_literal = dialect != Dialect::Kubectl;
    let limits = serde_saphyr::budget! {
        max_depth: budget.depth,
        max_nodes: budget.values,
        max_events: budget.values.saturating_mul(4).saturating_add(4),
        max_total_scalar_bytes: budget.bytes,
        enforce_alias_anchor_ratio: false,
    };
    let options = serde_saphyr::options! {
        budget: limits,
        duplicate_keys: DuplicateKeyPolicy::PassThrough,
        merge_keys: MergeKeyPolicy::AsOrdinary,
        strict_indentation: false,
        strict_booleans: is_literal,
        legacy_octal_numbers: !is_literal,
        leading_zero_numbers_as_strings: is_literal,
        underscored_numbers_as_strings: is_literal,
        non_finite_float_policy: NonFiniteFloatPolicy::AsString,
        reject_unsupported_tags: true,
        with_snippet: false,
        emit_comments: false,
    };
    let mut root = serde_saphyr::from_str_with_options(text, options).map_err(|error| explain(&error, text, budget))?;
    budget.charge(&root);
    if dialect != Dialect::Policy {
        apply_merge_keys(&mut root)?;
    }
    Ok(root)
}

/// Replaces each `<<` with the entries that its mapping does not have itself.
fn apply_merge_keys(node: &mut Node) -> Result<(), Fault> {
    if let Written::List(items) = &mut node.value {
        return items.iter_mut().try_for_each(apply_merge_keys);
    }
    let Written::Map(entries) = &mut node.value else { return Ok(()) };
    for entry in entries.iter_mut() {
        // `{{ name }}` is valid YAML: a mapping whose key is a mapping.
        if matches!(entry.key.value, Written::Map(_)) {
            return Err(unrendered(entry.key.at));
        }
        apply_merge_keys(&mut entry.value)?;
    }
    let merges: Vec<Entry> = entries.extract_if(.., |entry| entry.name() == "<<").collect();
    if merges.is_empty() {
        return Ok(());
    }
    let mut names: BTreeSet<String> = entries.iter().map(Entry::name).collect();
    for Entry { key, value } in merges {
        for source in if let Written::List(sources) = value.value { sources } else { vec![value] } {
            let Written::Map(merged) = source.value else {
                return Err(syntax(key.at, "using `<<` without a mapping", "merge only mappings", "correct the alias"));
            };
            entries.extend(merged.into_iter().filter(|entry| names.insert(entry.name())));
        }
    }
    Ok(())
}

/// What copying from a web page leaves behind, and what to do about it.
const PASTED: [(&str, &str); 2] = [
    ("```", "remove the Markdown fence (```)"),
    ("\u{a0}", "replace the non-breaking space on this line or the one above with a plain space"),
];

/// Words of the parser's messages, and what to do about each. The first match applies.
const REMEDIES: [(&str, &str); 10] = [
    ("tab", "indent with spaces, not tabs"),
    ("anchor", "define the anchor (&name) earlier in the same document, or quote a value that starts with * or &"),
    ("recursi", "reduce the nesting, and use no alias inside its own anchor"),
    ("escape", "write a backslash as \\\\, or use single quotes"),
    ("quote", "close the quotation marks, and put nothing after them"),
    ("bracket", "close each { and [, and separate their items with commas"),
    ("flow", "close each { and [, and separate their items with commas"),
    ("tag", "quote a value that starts with !"),
    ("mapping values", "check the indentation and the colon of the line above, and quote a value that contains \": \""),
    ("character", "quote a value that starts with a symbol, and remove control characters"),
];

fn explain(error: &Error, text: &str, budget: &mut Budget) -> Fault {
    let at =
        error.location().map_or(Position::START, |at| Position { line: at.line().max(1), column: at.column().max(1) });
    let mut cause = error.without_snippet();
    while let Error::AliasError { error, .. } = cause {
        cause = error;
    }
    if matches!(cause, Error::MultipleDocuments { .. }) {
        let remedy = "remove the \"---\" before this position and everything after it";
        return syntax(at, "more than one YAML document", "be one", remedy);
    }
    if matches!(cause, Error::Budget { breach: BudgetBreach::Depth { .. }, .. }) {
        return syntax(
            at,
            "nested too deeply",
            &format!("have at most {} levels", budget.depth),
            "is it the right file?",
        );
    }
    if matches!(cause, Error::Budget { .. } | Error::AliasReplayLimitExceeded { .. }) {
        budget.values = 0;
        let found = "too large with its aliases (*name) expanded";
        return syntax(at, found, "be smaller", "remove nested aliases, or pass only the objects that are needed");
    }
    let number = usize::try_from(at.line - 1).unwrap_or(usize::MAX);
    let is_near = |mark: &str| text.lines().skip(number.saturating_sub(1)).take(2).any(|line| line.contains(mark));
    if is_near("{{") {
        return unrendered(at);
    }
    let message = cause.to_string();
    let remedy = PASTED
        .iter()
        .find(|(mark, _)| is_near(mark))
        .or_else(|| REMEDIES.iter().find(|(word, _)| message.contains(word)))
        .map(|(_, remedy)| *remedy);
    let remedy = remedy.unwrap_or("check the indentation, end each key with \": \", and close each { and [");
    // Only the key is shown, because the value may be a password.
    let key = text.lines().nth(number).and_then(|line| line.split_once(':')).map(|(key, _)| key.trim());
    let near = key.map(|key| format!(" near \"{}\"", quiet_up_to(40, key))).unwrap_or_default();
    syntax(at, &format!("malformed{near}"), "be valid YAML", remedy)
}

fn unrendered(at: Position) -> Fault {
    syntax(at, "a template with {{ … }}", "be plain YAML", "render it first, for example with `helm template`")
}

fn syntax(at: Position, found: &str, rule: &str, remedy: &str) -> Fault {
    Fault {
        at,
        path: String::new(),
        kind: FaultKind::Syntax,
        found: found.into(),
        rule: rule.into(),
        remedy: remedy.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_spellings_keep_their_released_meaning() {
        let read = |text| parse(text, Dialect::Policy, &mut Budget::new(100, 10)).unwrap().value;
        assert_eq!(read("0X10"), Written::Whole(16));
        assert_eq!(read("!str 5"), Written::Text("5".to_owned()));
    }
}
