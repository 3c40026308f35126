//! The compression of answers, for the pilot and for the CLI that reads it.

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use hyper::HeaderMap;
use hyper::body::Bytes;
use hyper::header::ACCEPT_ENCODING;
use std::io::{self, ErrorKind, Read, Write};

/// Its name in the headers.
pub(crate) const GZIP: &str = "gzip";

/// No text begins with these bytes.
const MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Whether a request names gzip, with a weight above zero.
pub(super) fn is_accepted(headers: &HeaderMap) -> bool {
    let lists = headers.get_all(ACCEPT_ENCODING).iter().filter_map(|value| value.to_str().ok());
    lists.flat_map(|list| list.split(',')).any(|entry| {
        let (coding, weight) = entry.split_once(';').unwrap_or((entry, "q=1"));
        let weight = weight.split_once('=').and_then(|(_, number)| number.trim().parse::<f32>().ok());
        coding.trim().eq_ignore_ascii_case(GZIP) && weight.is_some_and(|weight| weight > 0.0)
    })
}

pub(super) fn compress(body: &[u8]) -> io::Result<Bytes> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(body)?;
    Ok(encoder.finish()?.into())
}

/// The text of an answer, of at most `limit` bytes. A proxy may send it uncompressed.
pub(crate) fn decompress(body: Bytes, limit: usize) -> io::Result<Bytes> {
    if !body.starts_with(&MAGIC) {
        return Ok(body);
    }
    let mut text = Vec::new();
    GzDecoder::new(&*body).take(limit as u64 + 1).read_to_end(&mut text)?;
    if text.len() > limit {
        return Err(io::Error::new(ErrorKind::FileTooLarge, format!("the answer is larger than {limit} bytes")));
    }
    Ok(text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_that_names_gzip_gets_it() {
        let accepts = |value: &str| is_accepted(&HeaderMap::from_iter([(ACCEPT_ENCODING, value.parse().unwrap())]));
        for value in ["gzip", "br, GZIP", "deflate, gzip;q=0.5"] {
            assert!(accepts(value), "{value}");
        }
        for value in ["identity", "gzip;q=0", "gzip; q=0.0, br", "gzipped", ""] {
            assert!(!accepts(value), "{value}");
        }
    }

    #[test]
    fn answer_is_read_compressed_or_not_up_to_the_limit() {
        let text = Bytes::from(vec![b' '; 1000]);
        assert_eq!(decompress(text.clone(), 1000).unwrap(), text);
        assert_eq!(decompress(compress(&text).unwrap(), 1000).unwrap(), text);
        assert_eq!(decompress(compress(&text).unwrap(), 999).unwrap_err().kind(), ErrorKind::FileTooLarge);
    }
}
