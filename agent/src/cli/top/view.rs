//! A snapshot as text. Everything in it comes from the database's clients, and is escaped here.

use super::blocking::{self, Entry};
use super::chart;
use crate::cli::output::paint::{Paint, Tone};
use crate::cli::output::table::{self, Cell};
use crate::cli::output::text::duration;
use driver_core::top::{Session, Snapshot, Table};
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The rows of each section in a single reading.
pub(super) const USUAL_ROWS: usize = 15;
const USUAL_WIDTH: usize = 200;
const LONGEST_CELL: usize = 48;
/// Columns give way until the last one has so many characters.
const LEAST_TEXT: usize = 30;
const DISPENSABLE: [&str; 12] = [
    "CLIENT",
    "DATABASE",
    "OBJECT",
    "ROWS",
    "CACHED MIB",
    "DIRTIED MIB",
    "ERRORS",
    "LOCK SECONDS",
    "USER",
    "WAIT",
    "TXN",
    "BLOCKS",
];
const CHART_HEIGHT: usize = 6;
const DEEPEST_INDENT: usize = 6;

pub(super) struct View<'a> {
    pub(super) pod: &'a str,
    pub(super) title: String,
    /// What names the member on a command line.
    pub(super) arguments: String,
    pub(super) paint: Paint,
    pub(super) is_wide: bool,
    pub(super) width: Option<usize>,
}

/// A session's name for `--kill`. It fits no later session with that ID, and none on another member.
pub(super) fn handle(pod: &str, session: &Session) -> String {
    if session.protected {
        return session.id.clone();
    }
    let digest = Sha256::digest(format!("{pod}/{}/{}", session.id, session.incarnation));
    format!("{}@{}", session.id, hex::encode(&digest[..4]))
}

/// Control characters, and those that reorder the text around them.
pub(super) fn steers_terminal(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// The text on one line, with such characters spelled out.
pub(super) fn escaped(text: &str) -> String {
    let mut line = String::new();
    for character in text.split_whitespace().collect::<Vec<_>>().join(" ").chars() {
        if steers_terminal(character) {
            line.extend(character.escape_unicode());
        } else {
            line.push(character);
        }
    }
    line
}

fn cut(text: &str, most: usize) -> String {
    if text.chars().count() <= most {
        return text.to_owned();
    }
    text.chars().take(most.saturating_sub(1)).chain(['…']).collect()
}

fn time(seconds: Option<f64>) -> String {
    match seconds {
        None => String::new(),
        Some(seconds) if seconds < 1.0 => format!("{:.0} ms", seconds.max(0.0) * 1000.0),
        Some(seconds) => duration(seconds as u64),
    }
}

/// What a user must see before ending a session.
pub(super) fn describe(session: &Session) -> String {
    let facts = [
        ("user", &session.user),
        ("database", &session.database),
        ("client", &session.client),
        ("state", &session.state),
        ("time", &time(session.seconds)),
        ("transaction", &time(session.transaction_seconds)),
        ("statement", &session.statement),
    ];
    let known = facts.iter().filter(|(_, value)| !value.is_empty());
    known.map(|(name, value)| format!("{name:<13}{}\n", escaped(value))).collect()
}

impl View<'_> {
    /// Unless the view is wide, each section has at most `most` rows.
    pub(super) fn render(&self, snapshot: &Snapshot, most: usize) -> String {
        let most = if self.is_wide { usize::MAX } else { most };
        let (trees, mut others): (Vec<_>, Vec<_>) =
            blocking::order(&snapshot.sessions).into_iter().partition(Entry::is_in_tree);
        others.retain(|entry| self.is_wide || !entry.session.idle);
        let mut parts = vec![format!("{}\n{}", escaped(&self.title), counts(&snapshot.sessions))];
        if !snapshot.findings.is_empty() {
            let line =
                |finding: &String| format!("{} {}\n", self.paint.tone(Tone::Busy, "bottleneck:"), escaped(finding));
            parts.push(snapshot.findings.iter().map(line).collect());
        }
        let width = self.width.unwrap_or(USUAL_WIDTH);
        if let Some(objects) = blocking::locked_objects(&snapshot.sessions) {
            let line = format!("Locks: {}", escaped(&objects));
            let line = if self.is_wide { line } else { cut(&line, width) };
            parts.push(line + "\n");
        }
        if let Some(root) = trees.first() {
            parts.push(self.sessions("Blocking, root first", &trees, most) + &self.advice(root, &snapshot.sessions));
        }
        parts.extend(chart::render(&snapshot.waits, CHART_HEIGHT.min(most), width, self.paint));
        if !others.is_empty() {
            parts.push(self.sessions("Sessions, oldest first", &others, most));
        }
        let tables = snapshot.tables.iter().filter(|table| self.is_wide || !table.is_wide_only);
        parts.extend(tables.map(|table| self.table(table, most)));
        let clients = clients(&snapshot.sessions);
        if !clients.is_empty() {
            let heading = ["SESSIONS", "IDLE", "USER", "CLIENT"];
            parts.push(self.section("Clients", &heading, &clients[..most.min(clients.len())], clients.len()));
        }
        parts.extend(snapshot.notes.iter().map(|note| format!("note: {}\n", escaped(note))));
        parts.join("\n")
    }

    fn advice(&self, root: &Entry<'_>, sessions: &[Session]) -> String {
        if root.blocks == 0 || root.session.protected {
            return String::new();
        }
        if !blocking::lasts(root.session, sessions) {
            return format!(
                "The root blocks {}, but only briefly so far. Look again before you end it.\n",
                root.blocks
            );
        }
        let name = escaped(&handle(self.pod, root.session));
        let fact = self.paint.tone(Tone::Bad, &format!("The root blocks {}.", root.blocks));
        format!("{fact} To end it: pilot top {} --kill {name}\n", self.arguments)
    }

    fn sessions(&self, title: &str, entries: &[Entry<'_>], most: usize) -> String {
        // One long queue must not push the other blockers out of sight.
        let mut shown: Vec<usize> = (0..entries.len()).collect();
        shown.sort_by_key(|index| (entries[*index].blocks == 0, entries[*index].depth));
        shown.truncate(most);
        shown.sort_unstable();
        let rows: Vec<Vec<String>> = shown.into_iter().map(|index| self.row(&entries[index])).collect();
        let heading =
            ["SESSION", "BLOCKS", "USER", "DATABASE", "CLIENT", "STATE", "TIME", "TXN", "WAIT", "OBJECT", "STATEMENT"];
        self.section(title, &heading, &rows, entries.len())
    }

    fn row(&self, entry: &Entry<'_>) -> Vec<String> {
        let session = entry.session;
        let indent = match entry.depth.min(DEEPEST_INDENT) {
            0 => String::new(),
            depth => format!("{}└ ", " ".repeat(depth - 1)),
        };
        vec![
            indent + &escaped(&handle(self.pod, session)),
            if entry.blocks == 0 { String::new() } else { entry.blocks.to_string() },
            escaped(&session.user),
            escaped(&session.database),
            escaped(&session.client),
            escaped(&session.state),
            time(session.seconds),
            time(session.transaction_seconds),
            escaped(&session.wait),
            escaped(&session.wait_object),
            escaped(&session.statement),
        ]
    }

    fn table(&self, table: &Table, most: usize) -> String {
        let heading: Vec<String> = table.columns.iter().map(|column| heading(column)).collect();
        let heading: Vec<&str> = heading.iter().map(String::as_str).collect();
        let mut rows = Vec::new();
        for row in table.rows.iter().take(most) {
            rows.push(table.columns.iter().map(|column| row.get(column).map(cell).unwrap_or_default()).collect());
        }
        self.section(&escaped(&table.title), &heading, &rows, table.rows.len())
    }

    /// Lays out escaped rows, without the columns that are empty or do not fit.
    fn section(&self, title: &str, heading: &[&str], rows: &[Vec<String>], total: usize) -> String {
        if rows.is_empty() {
            return format!("{title}: none\n");
        }
        let width = if self.is_wide { usize::MAX } else { self.width.unwrap_or(USUAL_WIDTH) };
        let longest = if self.is_wide { usize::MAX } else { LONGEST_CELL };
        let content = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
        let needed = |column: &usize| content(*column).min(longest).max(heading[*column].len()) + 2;
        let mut columns: Vec<usize> = (0..heading.len()).filter(|column| content(*column) > 0).collect();
        let last = columns.pop();
        for name in DISPENSABLE {
            if columns.iter().map(needed).sum::<usize>() + LEAST_TEXT > width {
                columns.retain(|column| heading[*column] != name);
            }
        }
        let mut cells = Vec::new();
        for row in rows {
            let cut_cells = columns.iter().map(|column| cut(&row[*column], longest));
            cells.push(cut_cells.chain(last.map(|last| row[last].clone())).map(Cell::plain).collect());
        }
        let heading: Vec<&str> = columns.iter().chain(&last).map(|column| heading[*column]).collect();
        let part = if total > rows.len() { format!(" ({} of {total})", rows.len()) } else { String::new() };
        let mut text = format!("{title}{part}\n");
        for (index, line) in table::render(Paint::Plain, &heading, &cells).lines().enumerate() {
            text.push_str(&self.paint.tone(if index == 0 { Tone::Dim } else { Tone::Plain }, &cut(line, width)));
            text.push('\n');
        }
        text
    }
}

fn counts(sessions: &[Session]) -> String {
    let mut states: BTreeMap<&str, usize> = BTreeMap::new();
    for session in sessions {
        let state = if !session.blocked_by.is_empty() {
            "blocked"
        } else if session.protected && session.idle {
            "internal"
        } else {
            &session.state
        };
        *states.entry(state).or_default() += 1;
    }
    let counts: Vec<String> = states.iter().map(|(state, count)| format!("{count} {}", escaped(state))).collect();
    if counts.is_empty() { String::new() } else { format!("Sessions: {}\n", counts.join(", ")) }
}

/// Who holds the connections, the most first.
fn clients(sessions: &[Session]) -> Vec<Vec<String>> {
    let mut groups: BTreeMap<(&str, &str), Vec<&Session>> = BTreeMap::new();
    for session in sessions.iter().filter(|session| !session.protected) {
        groups.entry((&session.user, &session.client)).or_default().push(session);
    }
    groups.remove(&("", ""));
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_key(|(_, sessions)| Reverse(sessions.len()));
    let mut rows = Vec::new();
    for ((user, client), sessions) in groups {
        let idle = sessions.iter().filter(|session| session.idle).count();
        rows.push(vec![sessions.len().to_string(), idle.to_string(), escaped(user), escaped(client)]);
    }
    rows
}

/// `MEAN MS` for `meanMs`.
fn heading(column: &str) -> String {
    let mut words = String::new();
    for character in column.chars() {
        if character.is_ascii_uppercase() {
            words.push(' ');
        }
        words.push(character.to_ascii_uppercase());
    }
    escaped(&words)
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => escaped(text),
        Value::Number(number) if number.is_f64() => format!("{:.2}", number.as_f64().unwrap_or_default()),
        Value::Number(_) | Value::Bool(_) | Value::Array(_) | Value::Object(_) => escaped(&value.to_string()),
    }
}
