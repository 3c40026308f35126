//! Reads the fields of an SSTable's components.

use std::io;
use std::io::{ErrorKind, Read};

pub(super) fn require(holds: bool, damage: &'static str) -> io::Result<()> {
    if holds { Ok(()) } else { Err(io::Error::new(ErrorKind::InvalidData, damage)) }
}

pub(super) fn bytes<const N: usize>(input: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    input.read_exact(&mut bytes)?;
    Ok(bytes)
}

/// Reads a key or a text that follows its length of two bytes.
pub(super) fn short_bytes(input: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut value = vec![0; u16::from_be_bytes(bytes(input)?).into()];
    input.read_exact(&mut value)?;
    Ok(value)
}

pub(super) fn skip(input: &mut impl io::BufRead, mut count: u64) -> io::Result<()> {
    while count > 0 {
        let length = count.min(input.fill_buf()?.len() as u64);
        if length == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        input.consume(length as usize);
        count -= length;
    }
    Ok(())
}
