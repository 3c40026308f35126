//! The framing of `OP_MSG`.

use super::{WireError, integer};
use bson::{Document, RawBsonRef, RawDocument, RawDocumentBuf};
use tokio::io::{AsyncRead, AsyncReadExt};

const OP_MSG: i32 = 2013;
/// The header, the flags and the kind of the first section.
const PREFIX: usize = 21;
/// The server's `maxMessageSizeBytes`.
const LONGEST: usize = 48_000_000;

/// The name of a command's array, and its documents.
pub(super) type Sequence<'a> = (&'a str, &'a [&'a RawDocument]);

pub(super) fn encode(id: i32, body: &RawDocument, sequence: Option<Sequence<'_>>) -> Result<Vec<u8>, WireError> {
    let mut message = Vec::new();
    for word in [0, id, 0, OP_MSG, 0] {
        message.extend(word.to_le_bytes());
    }
    message.push(0);
    message.extend_from_slice(body.as_bytes());
    if let Some((name, documents)) = sequence {
        message.push(1);
        let start = message.len();
        message.extend([0; 4]);
        message.extend(name.as_bytes());
        message.push(0);
        for document in documents {
            message.extend_from_slice(document.as_bytes());
        }
        write_length(&mut message[start..])?;
    }
    write_length(&mut message)?;
    Ok(message)
}

/// The fields of both documents, unchanged. Parsing them would drop a field whose name is repeated.
pub(crate) fn join(first: &RawDocument, second: &RawDocument) -> Result<RawDocumentBuf, WireError> {
    let mut bytes = first.as_bytes().to_vec();
    bytes.pop();
    bytes.extend_from_slice(&second.as_bytes()[4..]);
    write_length(&mut bytes)?;
    Ok(RawDocumentBuf::from_bytes(bytes)?)
}

/// Writes the length of a part into its first four bytes.
fn write_length(part: &mut [u8]) -> Result<(), WireError> {
    let length = part.len();
    if length > LONGEST {
        return Err(WireError::Unsafe(format!("a command of {length} bytes is longer than MongoDB accepts")));
    }
    part[..4].copy_from_slice(&(length as u32).to_le_bytes());
    Ok(())
}

/// Reads the reply to the request `id`.
pub(super) async fn read(stream: &mut (impl AsyncRead + Unpin), id: i32) -> Result<RawDocumentBuf, WireError> {
    let mut prefix = [0; PREFIX];
    stream.read_exact(&mut prefix).await?;
    let word = |at: usize| i32::from_le_bytes([prefix[at], prefix[at + 1], prefix[at + 2], prefix[at + 3]]);
    let length = usize::try_from(word(0)).unwrap_or_default();
    let is_reply = word(8) == id && word(12) == OP_MSG && prefix[20] == 0;
    // Of the flags that a reader must know, only that of a checksum can be set without being asked for.
    let flags = word(16) & 0xffff;
    let checksum = if flags == 1 { 4 } else { 0 };
    if !is_reply || flags > 1 || !(PREFIX + checksum..=LONGEST).contains(&length) {
        return Err(WireError::Unreadable("it is no reply to the command".to_owned()));
    }
    let mut body = vec![0; length - PREFIX];
    stream.read_exact(&mut body).await?;
    body.truncate(body.len() - checksum);
    Ok(RawDocumentBuf::from_bytes(body)?)
}

/// The failure in a reply. The server says `ok` also if a write or its write concern has failed.
pub(super) fn check(reply: &RawDocument) -> Result<(), WireError> {
    let ok = reply.get("ok")?;
    let is_ok = ok.and_then(RawBsonRef::as_f64) == Some(1.0) || ok.and_then(RawBsonRef::as_i32) == Some(1);
    let failure = if !is_ok {
        reply
    } else if let Ok(errors) = reply.get_array("writeErrors") {
        errors.get_document(0)?
    } else if let Ok(error) = reply.get_document("writeConcernError") {
        error
    } else {
        return Ok(());
    };
    let failure = Document::try_from(failure)?;
    let code = integer(&failure, "code").and_then(|code| i32::try_from(code).ok()).unwrap_or_default();
    Err(WireError::Server { code, message: failure.get_str("errmsg").unwrap_or("no reason").to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use bson::{doc, rawdoc};

    fn raw(document: Document) -> RawDocumentBuf {
        RawDocumentBuf::try_from(document).unwrap()
    }

    fn reply_to(id: i32) -> Vec<u8> {
        let mut message = encode(99, &raw(doc! { "ok": 1.0 }), None).unwrap();
        message[8..12].copy_from_slice(&id.to_le_bytes());
        message
    }

    #[tokio::test]
    async fn only_the_whole_reply_to_the_request_is_accepted() {
        let message = reply_to(7);
        assert_eq!(read(&mut &message[..], 7).await.unwrap(), raw(doc! { "ok": 1.0 }));
        assert!(matches!(read(&mut &message[..], 8).await, Err(WireError::Unreadable(_))));
        assert!(matches!(read(&mut &message[..30], 7).await, Err(WireError::Unreachable(_))));
        for length in [-1, 0, 20, i32::MAX] {
            let mut message = reply_to(7);
            message[..4].copy_from_slice(&length.to_le_bytes());
            assert!(matches!(read(&mut &message[..], 7).await, Err(WireError::Unreadable(_))), "{length}");
        }
    }

    #[test]
    fn sequence_follows_the_body_with_its_own_length() {
        let empty = raw(doc! {});
        let documents: [&RawDocument; 2] = [&empty, &empty];
        let message = encode(1, &empty, Some(("d", &documents[..]))).unwrap();
        assert_eq!(message[..4], [43, 0, 0, 0]);
        assert_eq!(message[26..33], [1, 16, 0, 0, 0, b'd', 0]);
    }

    #[test]
    fn joined_documents_keep_a_repeated_name() {
        let joined = join(&rawdoc! { "a": 1 }, &rawdoc! { "a": 2, "b": 3 }).unwrap();
        assert_eq!(joined, rawdoc! { "a": 1, "a": 2, "b": 3 });
        assert_eq!(join(&RawDocumentBuf::new(), &joined).unwrap(), joined);
    }

    #[test]
    fn failed_write_is_an_error_although_the_reply_is_ok() {
        assert_eq!(check(&raw(doc! { "ok": 1.0, "n": 1 })), Ok(()));
        let failures = [
            doc! { "ok": 0.0, "code": 64, "errmsg": "no" },
            doc! { "ok": 1.0, "writeErrors": [{ "code": 64, "errmsg": "no" }] },
            doc! { "ok": 1.0, "writeConcernError": { "code": 64, "errmsg": "no" } },
        ];
        for reply in failures {
            assert_eq!(check(&raw(reply)), Err(WireError::Server { code: 64, message: "no".to_owned() }));
        }
    }
}
