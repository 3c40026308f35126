//! Splitting a file into the texts of its documents.

use serde::de::IgnoredAny;

/// The documents that are not blank, each with the number of its first line.
pub(super) fn documents(text: &str) -> Vec<(u64, String)> {
    let mut documents = json_stream(text).unwrap_or_else(|| yaml_stream(text));
    documents.retain(|(_, text)| !text.trim().is_empty());
    documents
}

/// JSON objects that follow each other without a separator, as `jq` and some kubectl commands print them.
fn json_stream(text: &str) -> Option<Vec<(u64, String)>> {
    let mut objects = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    let (mut documents, mut start, mut line) = (Vec::new(), 0, 1);
    while objects.next().transpose().ok()?.is_some() {
        let object = &text[start..objects.byte_offset()];
        documents.push((line, format!("{object}\n")));
        line += object.matches('\n').count() as u64;
        start = objects.byte_offset();
    }
    Some(documents)
}

/// In YAML, `---` and `...` at the start of a line end a document wherever they stand, even within a string.
fn yaml_stream(text: &str) -> Vec<(u64, String)> {
    let mut documents = vec![(1, String::new())];
    let line_end = if text.contains('\n') { '\n' } else { '\r' };
    for (number, line) in (1_u64..).zip(text.split_inclusive(line_end)) {
        // Each of several concatenated files may bring its own byte order mark.
        let line = line.trim_start_matches('\u{feff}').replace(line_end, "\n");
        let marker = line.strip_prefix("---").or_else(|| line.strip_prefix("..."));
        match (marker.filter(|rest| rest.is_empty() || rest.starts_with(char::is_whitespace)), documents.last_mut()) {
            (Some(rest), _) if rest.trim().is_empty() => documents.push((number + 1, String::new())),
            (Some(rest), _) => documents.push((number, format!("   {rest}"))),
            (None, Some((_, document))) if !line.starts_with("%YAML ") => document.push_str(&line),
            (None, _) => {}
        }
    }
    documents
}
