//! Finds in a private server's log the oplog entry at which its replay has failed.
//!
//! The oplog holds the results of writes, so no setting of a session can make an entry fail. Damaged or diverged data can.

use serde_json::Value;

/// The ID of the message "Writer worker caught exception", which has the entry.
const ENTRY_FAILED: u64 = 21_238;
/// The ID of the message "Failed to apply batch of operations". The server cuts both off after some kilobytes.
const BATCH_FAILED: u64 = 21_235;
/// The starts of the errors that say nothing about the entry.
const CIRCUMSTANCES: [&str; 5] =
    ["OutOfDiskSpace", "ExceededMemoryLimit", "TooManyFilesOpen", "Interrupted", "ShutdownInProgress"];

/// The position before the entry that this line of the log blames, or before its batch.
pub(super) fn position_before(line: &str) -> Option<u64> {
    let message: Value = serde_json::from_str(line).ok()?;
    let field = match message["id"].as_u64()? {
        ENTRY_FAILED => "oplogEntry",
        BATCH_FAILED => "firstOperation",
        _ => return None,
    };
    let attributes = &message["attr"];
    let error = attributes["error"].as_str().unwrap_or_default();
    if CIRCUMSTANCES.iter().any(|name| error.starts_with(name)) {
        return None;
    }
    let timestamp = &attributes[field]["oplogEntry"]["ts"]["$timestamp"];
    let position = (timestamp["t"].as_u64()? << 32) | timestamp["i"].as_u64()?;
    position.checked_sub(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The line is from MongoDB 8.0, without some fields.
    const LINE: &str = r#"{"s":"F","c":"REPL","id":21238,"msg":"Writer worker caught exception","attr":{
        "error":"Location4770503: Unexpected section: z in document diff",
        "oplogEntry":{"oplogEntry":{"op":"u","ns":"shop.t","ts":{"$timestamp":{"t":9,"i":3}},"t":1}}}}"#;

    #[test]
    fn entry_is_blamed_unless_the_machine_was_the_cause() {
        assert_eq!(position_before(LINE), Some(0x9_0000_0002));
        assert_eq!(position_before(&LINE.replace("Location4770503", "OutOfDiskSpace")), None);
        assert_eq!(position_before(&LINE.replace("21238", "51803")), None);
    }
}
