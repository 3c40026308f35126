//! Prints the findings of a scan as they arrive.

use super::{Message, describe_progress};
use crate::cli::output::text::quiet;
use crate::cli::output::{Done, Output, Reply, document, say};
use anyhow::bail;
use driver_core::backup::drops::{Finding, Gap, Loss, Object, Recovery, Verb, is_selectable};
use policies::job::backup::mark::format_mark;
use policies::job::backup::time;
use protocol::backup::Failure;
use serde_json::{Value, json};
use std::ops::RangeInclusive;
use std::time::Instant;

/// A line names this many objects. The JSON has all.
const SHOWN: usize = 10;
/// The most bytes of names in `--only`, which leaves room for their quotes in a request.
const LONGEST_SELECTION: usize = 250;
/// A view or foreign key returns with the drop that removed it, and only if the tables that were dropped later are back.
const ORDER: &str =
    "to undo several drops, run the newest one's command first, so that views and foreign keys return too\n";

pub(super) struct List {
    output: Output,
    times: RangeInclusive<u64>,
    /// The arguments that name the cluster in a restore.
    cluster: String,
    started: Instant,
    count: u64,
    /// Only YAML keeps the drops until the end.
    drops: Vec<Value>,
    gaps: Vec<Value>,
    histories: Vec<Value>,
    warnings: Vec<String>,
    /// The times from the first history's start to the last one's end.
    scanned: Option<(u64, u64)>,
    /// The time up to which the present history has had nothing but gaps.
    unread_until: Option<u64>,
    /// Whether any of the log could be read.
    has_read: bool,
}

impl List {
    pub(super) fn new(output: Output, times: RangeInclusive<u64>, cluster: String) -> Self {
        Self {
            output,
            times,
            cluster,
            started: Instant::now(),
            count: 0,
            drops: Vec::new(),
            gaps: Vec::new(),
            histories: Vec::new(),
            warnings: Vec::new(),
            scanned: None,
            unread_until: None,
            has_read: false,
        }
    }

    pub(super) fn add(&mut self, message: Message) -> Result<(), Failure> {
        let text = match message {
            Message::Progress { done, total } => {
                eprintln!("{}", describe_progress(done, total, self.started));
                return Ok(());
            }
            Message::Found(Finding::Loss { loss, backup }) => self.add_loss(&loss, backup.as_deref()),
            Message::Found(Finding::History { id, from }) => self.add_history(&id, from),
            Message::Found(Finding::Gap(Gap { from, to, reason })) => {
                if self.unread_until.is_some_and(|until| from <= until) {
                    self.unread_until = Some(to);
                }
                let (from, to) = (time::format(from), time::format(to));
                self.gaps.push(json!({ "from": from, "to": to, "reason": reason }));
                self.warn(format!("the drops from {from} to {to} are unknown: {reason}"))
            }
            Message::Found(Finding::NoNames(reason)) => {
                self.warn(format!("{reason}. Some objects are shown by their IDs"))
            }
            Message::Found(Finding::Reached(reached)) => {
                let reached = reached.min(*self.times.end());
                self.has_read |= self.gaps.is_empty() || self.unread_until < Some(reached);
                self.scanned = self.scanned.map(|(from, to)| (from, to.max(reached)));
                if let Some(history) = self.histories.last_mut() {
                    history["to"] = time::format(reached).into();
                }
                String::new()
            }
        };
        say(&text).map_err(|error| Failure::permanent(format!("{error:#}")))?;
        Ok(())
    }

    fn warn(&mut self, warning: String) -> String {
        let text = if self.output.is_text() { format!("warning: {}\n", quiet(&warning)) } else { String::new() };
        self.warnings.push(warning);
        text
    }

    fn add_history(&mut self, id: &str, from: u64) -> String {
        let from = from.max(*self.times.start());
        self.unread_until = Some(from);
        self.histories.push(json!({ "id": id, "from": time::format(from) }));
        let Some((_, end)) = self.scanned else {
            self.scanned = Some((from, from));
            return String::new();
        };
        self.warn(format!(
            "a new history begins at {}, as after a full restore. The drops above belong to one that ends at {}, and those \
             between the two times are unknown",
            time::format(from),
            time::format(end)
        ))
    }

    fn add_loss(&mut self, loss: &Loss, backup: Option<&str>) -> String {
        self.count += 1;
        let mark = format_mark(loss.mark);
        let command = format!("pilot restore {} --before {mark} {}", self.cluster, flags(loss.recovery.as_ref()));
        let command = backup.map(|_| command);
        if self.output.is_text() {
            return describe(loss, command.as_deref());
        }
        let entry = json!({
            "time": time::format(loss.time),
            "action": loss.verb,
            "objects": loss.objects,
            "dependents": loss.dependents,
            "history": self.histories.last().map(|history| &history["id"]),
            "backup": backup,
            "before": backup.map(|_| mark),
            "command": command,
        });
        if matches!(self.output, Output::Yaml) {
            self.drops.push(entry);
            return String::new();
        }
        format!("{}\n{entry}", if self.count == 1 { r#"{"drops":["# } else { "," })
    }

    pub(super) fn finish(self) -> Done {
        let Some((from, to)) = self.scanned else {
            bail!(
                "the archive has no log in the requested times, which begin at {}: `pilot backup list` shows those that it has",
                time::format(*self.times.start())
            );
        };
        if !self.has_read && self.count == 0 {
            bail!(quiet(&format!("none of the log could be scanned: {}", self.warnings.join("; "))));
        }
        let (from, to) = (time::format(from), time::format(to));
        if self.output.is_text() {
            let except = if self.warnings.is_empty() { "" } else { ", apart from what the warnings say" };
            let order = if self.count > 1 { ORDER } else { "" };
            return Ok(Reply::text(format!(
                "{order}drops and truncations from {from} to {to}{except}: {}\n",
                self.count
            )));
        }
        let mut rest = json!({ "from": from, "to": to, "gaps": self.gaps, "histories": self.histories, "warnings": self.warnings });
        if matches!(self.output, Output::Json) && self.count > 0 {
            return Ok(Reply::text(format!("\n],{}\n", rest.to_string().trim_start_matches('{'))));
        }
        rest["drops"] = self.drops.into();
        Ok(Reply::text(document(&rest, self.output)?))
    }
}

fn describe(loss: &Loss, command: Option<&str>) -> String {
    let verb = match loss.verb {
        Verb::Drop => "drop",
        Verb::Truncate => "truncate",
    };
    let mut lines = vec![format!("{}  {verb} {}", time::format(loss.time), listed(&loss.objects, SHOWN))];
    if !loss.dependents.is_empty() {
        lines.push(format!("  dropped too: {}", listed(&loss.dependents, usize::MAX)));
    }
    lines.push(format!(
        "  {}",
        command.unwrap_or("no backup leads here: restore to an earlier time from `pilot backup list`")
    ));
    if command.is_some_and(|command| command.ends_with("--replace")) {
        lines.push("  this takes ALL databases back to that time, because this cannot be restored alone".to_owned());
    }
    lines.iter().map(|line| quiet(line) + "\n").collect()
}

fn listed(objects: &[Object], most: usize) -> String {
    let shown: Vec<String> =
        objects.iter().take(most).map(|object| format!("{} {}", object.kind, object.name)).collect();
    match objects.len() - shown.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// The flags that bring the objects back. A name that `--only` cannot take needs the whole backup, and so an approval.
fn flags(recovery: Option<&Recovery>) -> String {
    match recovery {
        Some(Recovery::Copy(name)) if is_selectable(name) => {
            format!("--only={} --as={}", quoted(name), quoted(&format!("{name}_before")))
        }
        Some(Recovery::InPlace(names)) if names.iter().all(|name| is_selectable(name)) => {
            if names.iter().map(|name| name.len() + 3).sum::<usize>() <= LONGEST_SELECTION {
                return format!("--only={}", quoted(&names.join(",")));
            }
            let database = names[0].split('.').next().unwrap_or_default();
            let is_shared = names.iter().all(|name| name.split('.').next() == Some(database));
            flags(is_shared.then(|| Recovery::Copy(database.to_owned())).as_ref())
        }
        Some(_) | None => "--replace".to_owned(),
    }
}

/// A word for a shell.
fn quoted(word: &str) -> String {
    if word.chars().all(|c| c.is_ascii_alphanumeric() || "_-.,".contains(c)) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_place(names: &[&str]) -> String {
        flags(Some(&Recovery::InPlace(names.iter().map(|name| (*name).to_owned()).collect())))
    }

    #[test]
    fn scan_that_could_read_nothing_fails() {
        let mut list = List::new(Output::Json, 0..=u64::MAX, "orders".to_owned());
        let gap = Gap { from: 10, to: 40, reason: "no key".to_owned() };
        for finding in [Finding::History { id: "h".to_owned(), from: 10 }, Finding::Gap(gap), Finding::Reached(40)] {
            list.add(Message::Found(finding)).unwrap();
        }
        assert!(list.finish().is_err_and(|error| format!("{error:#}").ends_with("no key")));
    }

    #[test]
    fn name_stays_text_in_the_printed_command() {
        assert_eq!(in_place(&["shop.a", "shop.b"]), "--only=shop.a,shop.b");
        assert_eq!(in_place(&["shop.$(a)'b"]), r"--only='shop.$(a)'\''b'");
        assert_eq!(flags(Some(&Recovery::Copy("-shop".to_owned()))), "--only=-shop --as=-shop_before");
    }

    #[test]
    fn names_that_a_request_cannot_hold_widen_the_restore() {
        assert_eq!(in_place(&["shop.orders"; 30]), "--only=shop --as=shop_before");
        assert_eq!(in_place(&["shop.old orders"]), "--replace");
    }
}
