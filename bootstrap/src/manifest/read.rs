//! A file of manifests, cut into its documents: each with its text as written, and its tree. A `List`, as `kubectl get` prints
//! several objects, is as many documents as it has items.

use super::node::NodeExt;
use super::split;
use super::tree::{Map, Value};
use policies::policy::fault::{Fault, FaultKind, Faults, Position, quiet};
use policies::policy::file::{MAX_OBJECT_DEPTH, Node, Written};
use policies::policy::yaml::{self, Budget, Dialect};

/// The largest file that is read, in bytes.
pub const MAX_FILE_BYTES: usize = 16 * 1024 * 1024;
/// The most keys and values in a file, with its aliases expanded.
const MAX_VALUES: usize = 1_000_000;
const MAX_DOCUMENTS: usize = 10_000;
/// Reading stops after this many malformed documents.
const MAX_MALFORMED: usize = 5;

/// One document of a file.
#[derive(Debug, Clone, PartialEq)]
pub struct Document {
    /// The line of the file on which its text begins, from 1.
    pub line: u64,
    /// The text between the lines that part documents, as it was written; empty for an item of a `List`, which has none of its own.
    pub text: String,
    /// What it says; none where it is empty or nothing but comments.
    pub object: Option<Map>,
}

/// Cuts a file and reads each document.
///
/// # Errors
/// With a fault for every document that cannot be read or is no mapping.
pub fn objects(text: &str, source: &str) -> Result<Vec<Document>, Faults> {
    Ok(trees(text, source, Dialect::Kubectl)?.iter().map(Tree::document).collect())
}

/// A [`Document`] whose values still have their positions in the file.
pub(crate) struct Tree {
    line: u64,
    text: String,
    pub(crate) node: Option<Node>,
}

impl Tree {
    pub(crate) fn document(&self) -> Document {
        let object = self.node.as_ref().and_then(|node| Value::from(node).map_mut().map(std::mem::take));
        Document { line: self.line, text: self.text.clone(), object }
    }
}

/// Reads the documents of a file, within one budget.
pub(crate) fn trees(text: &str, source: &str, dialect: Dialect) -> Result<Vec<Tree>, Faults> {
    let too_large = |found: &str, rule| failure(source, syntax(1, found.into(), rule, "split the file"));
    if text.len() > MAX_FILE_BYTES {
        return Err(too_large("too large", format!("be no longer than {MAX_FILE_BYTES} bytes")));
    }
    let documents = split::documents(text);
    if documents.len() > MAX_DOCUMENTS {
        return Err(too_large("too long", format!("have at most {MAX_DOCUMENTS} documents")));
    }
    // Aliases may add 100,000 values to those that a file of this length could hold anyway.
    let mut budget = Budget::new((100_000 + text.len() / 4).min(MAX_VALUES), MAX_OBJECT_DEPTH);
    let (mut trees, mut faults) = (Vec::new(), Vec::new());
    for (line, text) in documents {
        match yaml::parse(&text, dialect, &mut budget) {
            Ok(mut node) => {
                node.shift(line - 1);
                collect(line, text, node, &mut trees, &mut faults);
            }
            Err(fault) => faults.push(Fault { at: Position { line: fault.at.line + line - 1, ..fault.at }, ..fault }),
        }
        // A malformed document is not charged to the budget, so their number is limited too.
        if budget.is_spent() || faults.len() >= MAX_MALFORMED {
            break;
        }
    }
    Faults::collect(source, faults).map_or(Ok(trees), Err)
}

/// Adds an object, or the items of a list.
fn collect(line: u64, text: String, mut node: Node, trees: &mut Vec<Tree>, faults: &mut Vec<Fault>) {
    let is_list = node.scalar_at("kind").is_some_and(|kind| kind.ends_with("List"));
    if let Some(Node { value: Written::List(items), .. }) = node.find_mut("items").filter(|_| is_list) {
        return items.drain(..).for_each(|item| collect(item.at.line, String::new(), item, trees, faults));
    }
    match node.value {
        Written::Map(_) => trees.push(Tree { line, text, node: Some(node) }),
        Written::Nothing => trees.push(Tree { line, text, node: None }),
        Written::Flag(_) | Written::Whole(_) | Written::Fraction(_) | Written::Text(_) | Written::List(_) => {
            faults.push(syntax(
                node.at.line,
                node.value.describe(),
                "be a Kubernetes object".into(),
                "is it the right file?",
            ));
        }
    }
}

/// What a file holds, for a message: `Service orders (v1), Deployment web (apps/v1)`.
pub(crate) fn contents<'a>(mut objects: impl Iterator<Item = &'a Map>) -> String {
    let describe = |object: &Map| {
        let text = |field| object.get(field).and_then(Value::text).map(quiet);
        let Some(kind) = text("kind") else {
            let keys: Vec<String> = object.entries().iter().take(4).map(|entry| quiet(&entry.key)).collect();
            return format!("a mapping that has no kind ({})", keys.join(", "));
        };
        let name = object.get("metadata").and_then(Value::name).map_or("without a name".to_owned(), quiet);
        format!("{kind} {name} ({})", text("apiVersion").unwrap_or("no apiVersion".to_owned()))
    };
    let shown = objects.by_ref().take(8).map(describe).collect::<Vec<_>>().join(", ");
    match objects.count() {
        0 if shown.is_empty() => "no objects".to_owned(),
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// A report of one error.
pub(crate) fn failure(source: &str, fault: Fault) -> Faults {
    Faults { source: source.replace(char::is_control, "\u{fffd}"), faults: vec![fault], omitted: 0 }
}

pub(crate) fn syntax(line: u64, found: String, rule: String, remedy: &str) -> Fault {
    Fault {
        at: Position { line, column: 1 },
        path: String::new(),
        kind: FaultKind::Syntax,
        found,
        rule,
        remedy: remedy.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_cut_where_documents_part_and_each_keeps_its_text() {
        let file = "# first\n---\nkind: A\n--- # of B\nkind: B\ntext: |\n  ---\n  x\n---\n---\n{kind: C}\n";
        let read = objects(file, "f").unwrap();
        let texts: Vec<&str> = read.iter().map(|d| d.text.as_str()).collect();
        assert_eq!(texts, ["# first\n", "kind: A\n", "    # of B\nkind: B\ntext: |\n  ---\n  x\n", "{kind: C}\n"]);
        assert_eq!(read[0].object, None);
        let lines: Vec<u64> = read.iter().map(|d| d.line).collect();
        assert_eq!(lines, [1, 3, 4, 11]);
    }

    #[test]
    fn the_items_of_a_list_are_read_as_documents_of_their_own() {
        let file = "kind: A\n---\napiVersion: v1\nkind: List\nitems:\n- kind: B\n- kind: C\n---\nkind: D\nitems: [1]\n";
        let read = objects(file, "f").unwrap();
        let kinds: Vec<(u64, &str)> =
            read.iter().map(|d| (d.line, d.object.as_ref().unwrap().get("kind").unwrap().text().unwrap())).collect();
        assert_eq!(kinds, [(1, "A"), (6, "B"), (7, "C"), (9, "D")]);
        let faults = objects("kind: List\nitems:\n- kind: B\n- 7\n", "f.yaml").unwrap_err();
        assert_eq!((faults.count(), faults.faults[0].at.line), (1, 4), "{faults}");
    }

    #[test]
    fn scalars_are_read_as_kubectl_reads_them() {
        let read = objects("a: yes\nb: 'yes'\nc: 0440\nd: &x {e: 1}\nf: {<<: *x, g: 2}\nh: 1.5\n", "f").unwrap();
        let object = Value::from(read[0].object.clone().unwrap());
        assert_eq!(object.at(&["a"]), Some(&Value::Flag(true)));
        assert_eq!(object.text_at(&["b"]), Some("yes"));
        assert_eq!(object.at(&["c"]), Some(&Value::Whole(288)));
        assert_eq!(object.at(&["f", "e"]), Some(&Value::Whole(1)));
    }

    #[test]
    fn every_unreadable_document_is_named_with_its_line_in_the_file() {
        let faults = objects("kind: A\n---\nkind: {\n---\n- a\n---\na: 1\nb: *c\n", "f.yaml").unwrap_err();
        let lines: Vec<u64> = faults.faults.iter().map(|f| f.at.line).collect();
        assert_eq!(faults.count(), 3, "{faults}");
        assert_eq!((lines[1], lines[2]), (5, 8), "{faults}");
    }
}
