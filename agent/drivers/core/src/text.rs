//! Shows bytes of a database that need not be UTF-8.

/// The text of these bytes, with `\xNN` for each that is not UTF-8. Unlike a replacement character, that tells names apart.
pub fn escaped(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bytes_that_are_not_utf8_are_escaped() {
        assert_eq!(escaped("'café'\n\\".as_bytes()), "'café'\n\\");
        assert_eq!(escaped(b"caf\xe9 cr\xe8me"), r"caf\xe9 cr\xe8me");
    }
}
