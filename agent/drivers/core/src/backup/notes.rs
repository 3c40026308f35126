//! Lists of names in the notes of a step, which share about 500 bytes.

use std::fmt::Display;

/// A list ends with the first name that takes it beyond this many bytes.
const LIST_BYTES: usize = 40;

/// The first few names, and the number of the others.
pub fn listed(names: impl IntoIterator<Item = impl Display>) -> String {
    let mut text = String::new();
    let mut more = 0_usize;
    for name in names {
        if text.len() > LIST_BYTES {
            more += 1;
        } else if text.is_empty() {
            text = name.to_string();
        } else {
            text = format!("{text}, {name}");
        }
    }
    match more {
        0 => text,
        more => format!("{text} and {more} more"),
    }
}

/// A note that ends with these names, if there are any.
pub fn about(start: &str, names: impl IntoIterator<Item = impl Display>) -> Option<String> {
    let names = listed(names);
    if names.is_empty() {
        return None;
    }
    Some(format!("{start} {names}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_list_is_cut_and_counted() {
        assert_eq!(listed(["a", "b"]), "a, b");
        assert_eq!(listed(vec!["x".repeat(30); 5]), format!("{0}, {0} and 3 more", "x".repeat(30)));
        assert_eq!(about("drops", Vec::<String>::new()), None);
    }
}
