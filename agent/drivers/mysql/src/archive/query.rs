//! The event that holds a statement, whose text is in the character set of the client that sent it.

use encoding_rs::Encoding;
use std::borrow::Cow;

/// The codes of the session's variables that the server writes first, in this order.
const FLAGS: u8 = 0;
const SQL_MODE: u8 = 1;
const CATALOG: u8 = 6;
const AUTO_INCREMENT: u8 = 3;
const CHARACTER_SETS: u8 = 4;

/// The upper halves of the code pages of Windows' console, which `encoding_rs` lacks.
const CP850: &str = "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐\
    └┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u{ad}±‗¾¶§÷¸°¨·¹³²■\u{a0}";
const CP852: &str = "ÇüéâäůćçłëŐőîŹÄĆÉĹĺôöĽľŚśÖÜŤťŁ×čáíóúĄąŽžĘę¬źČş«»░▒▓│┤ÁÂĚŞ╣║╗╝Żż┐\
    └┴┬├─┼Ăă╚╔╩╦╠═╬¤đĐĎËďŇÍÎě┘┌█▄ŢŮ▀ÓßÔŃńňŠšŔÚŕŰýÝţ´\u{ad}˝˛ˇ˘§÷¸°¨˙űŘř■\u{a0}";

/// A logged statement.
pub(super) struct Query<'a> {
    /// The session's database, in UTF-8.
    pub(super) database: &'a [u8],
    /// The text as it was logged.
    pub(super) text: &'a [u8],
    /// `None` for UTF-8, and for the few character sets that are not known here.
    character_set: Option<CharacterSet>,
}

impl<'a> Query<'a> {
    /// Reads an event's body. The text follows the session's variables and its database.
    pub(super) fn parse(body: &'a [u8]) -> Option<Self> {
        let (&[.., database, _, _, low, high], rest) = body.split_first_chunk::<13>()?;
        let (variables, rest) = rest.split_at_checked(usize::from(u16::from_le_bytes([low, high])))?;
        let (database, text) = rest.split_at_checked(database.into())?;
        let character_set = client_collation(variables).and_then(CharacterSet::of_collation);
        Some(Self { database, text: text.get(1..)?, character_set })
    }

    /// Whether the client has used another character set than UTF-8.
    pub(super) fn needs_decoding(&self) -> bool {
        self.character_set.is_some()
    }

    /// The text in UTF-8.
    pub(super) fn decoded(&self) -> Cow<'a, [u8]> {
        match self.character_set {
            Some(character_set) if !self.text.is_ascii() => Cow::Owned(character_set.decode(self.text).into_bytes()),
            Some(_) | None => Cow::Borrowed(self.text),
        }
    }
}

/// The ID of the collation that stands for `character_set_client`.
fn client_collation(mut variables: &[u8]) -> Option<u16> {
    loop {
        let (&code, rest) = variables.split_first()?;
        let length = match code {
            CHARACTER_SETS => return Some(u16::from_le_bytes(*rest.first_chunk()?)),
            FLAGS | AUTO_INCREMENT => 4,
            SQL_MODE => 8,
            CATALOG => 1 + usize::from(*rest.first()?),
            _ => return None,
        };
        variables = rest.get(length..)?;
    }
}

#[derive(Clone, Copy)]
enum CharacterSet {
    Standard(&'static Encoding),
    /// ASCII, and then these characters.
    CodePage(&'static str),
}

impl CharacterSet {
    /// The IDs are those of `information_schema.COLLATIONS`. MySQL's `latin1` is Windows-1252.
    fn of_collation(id: u16) -> Option<Self> {
        let encoding = match id {
            4 | 80 => return Some(Self::CodePage(CP850)),
            40 | 81 => return Some(Self::CodePage(CP852)),
            5 | 8 | 15 | 31 | 47..=49 | 94 => encoding_rs::WINDOWS_1252,
            2 | 9 | 21 | 27 | 77 => encoding_rs::ISO_8859_2,
            30 | 78 => encoding_rs::WINDOWS_1254,
            20 | 41 | 42 | 79 => encoding_rs::ISO_8859_13,
            25 | 70 => encoding_rs::ISO_8859_7,
            16 | 71 => encoding_rs::ISO_8859_8,
            26 | 34 | 44 | 66 | 99 => encoding_rs::WINDOWS_1250,
            14 | 23 | 50..=52 => encoding_rs::WINDOWS_1251,
            57 | 67 => encoding_rs::WINDOWS_1256,
            29 | 58 | 59 => encoding_rs::WINDOWS_1257,
            36 | 68 => encoding_rs::IBM866,
            7 | 74 => encoding_rs::KOI8_R,
            22 | 75 => encoding_rs::KOI8_U,
            39 | 53 => encoding_rs::MACINTOSH,
            18 | 89 => encoding_rs::WINDOWS_874,
            13 | 88 | 95 | 96 => encoding_rs::SHIFT_JIS,
            12 | 91 | 97 | 98 => encoding_rs::EUC_JP,
            19 | 85 => encoding_rs::EUC_KR,
            24 | 28 | 86 | 87 => encoding_rs::GBK,
            248..=250 => encoding_rs::GB18030,
            1 | 84 => encoding_rs::BIG5,
            _ => return None,
        };
        Some(Self::Standard(encoding))
    }

    fn decode(self, text: &[u8]) -> String {
        match self {
            Self::Standard(encoding) => encoding.decode_without_bom_handling(text).0.into_owned(),
            Self::CodePage(upper_half) => {
                let character = |byte: &u8| match byte.checked_sub(0x80) {
                    Some(index) => upper_half.chars().nth(index.into()).unwrap_or(char::REPLACEMENT_CHARACTER),
                    None => char::from(*byte),
                };
                text.iter().map(character).collect()
            }
        }
    }
}

/// The body of an event as MySQL 8.4 writes it, for a session in the database `shop`.
#[cfg(test)]
pub(super) fn body(collation: u8, text: &[u8]) -> Vec<u8> {
    let head = b"\0\0\0\0\0\0\0\0\x04\0\0\x1a\0";
    let variables = b"\0\0\0\0\0\x01\x20\0\xa0\x45\0\0\0\0\x06\x03std\x04";
    let collations = [collation, 0, collation, 0, 255, 0];
    [head.as_slice(), variables.as_slice(), collations.as_slice(), b"shop\0".as_slice(), text].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(collation: u8, text: &[u8]) -> String {
        let body = body(collation, text);
        String::from_utf8(Query::parse(&body).unwrap().decoded().into_owned()).unwrap()
    }

    #[test]
    fn text_is_read_in_the_character_set_of_its_session() {
        assert_eq!(decoded(8, b"truncate gr\xf6\xdfe"), "truncate größe");
        assert_eq!(decoded(4, b"truncate gr\x94\xe1e"), "truncate größe");
        assert_eq!(decoded(255, "truncate größe".as_bytes()), "truncate größe");
        // The second byte of this character is a backtick.
        assert_eq!(decoded(13, b"truncate `\x83\x60`"), "truncate `チ`");
    }
}
