//! Notes whose lists the user must be able to read in full. A task's own log is not kept.

use crate::backup::part::Move;
use crate::sql::{Name, identifier};
use driver_core::backup::notes::{about, listed};
use driver_core::server_text::withhold;

/// So many names fit into one of the texts that `pilot errors` prints.
const NAMES_IN_TEXT: usize = 25;

/// As [`about`]. If the list is cut, `pilot errors` has all of it, and the note says so.
pub(super) fn about_all(start: &str, names: &[String]) -> Option<String> {
    let note = about(start, names)?;
    if listed(names) == names.join(", ") {
        return Some(note);
    }
    let mut directions = String::new();
    for some in names.chunks(NAMES_IN_TEXT) {
        directions = withhold(format!("{start} {}", some.join(", ")));
    }
    Some(format!("{note}. The full list: {directions}"))
}

/// A qualified name as the user knows it, if it is in one of these staged schemas.
pub(super) fn unstaged(name: &Name, schemas: &[Move]) -> String {
    let name = name.to_string();
    for Move { from, to } in schemas {
        if let Some(rest) = name.strip_prefix(&identifier(from)) {
            return format!("{}{rest}", to.escape_debug());
        }
    }
    name
}
