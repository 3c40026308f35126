//! Writes JSON documents as SQL expressions.
//!
//! MySQL's JSON parser changes the last digit of about one double in seven. Its SQL parser is exact.

use crate::sql::SqlError;

/// Encloses a document's text, in hexadecimal digits, within a row's literal. No other value has this character.
pub(super) const MARK: char = '~';

/// Replaces each marked document in a row's literal.
pub(super) fn expand(row: &str) -> Result<String, SqlError> {
    let mut expanded = String::new();
    for (index, part) in row.split(MARK).enumerate() {
        if index % 2 == 0 {
            expanded += part;
        } else {
            expanded +=
                &expression(part).ok_or_else(|| SqlError::Unexpected("a JSON document is malformed".to_owned()))?;
        }
    }
    Ok(expanded)
}

fn expression(digits: &str) -> Option<String> {
    let text = String::from_utf8(hex::decode(digits).ok()?).ok()?;
    let mut rest = text.as_str();
    let mut sql = "CAST(".to_owned();
    while let Some(first) = rest.chars().next() {
        let mut length = 1;
        match first {
            ' ' => {}
            '{' => sql += "JSON_OBJECT(",
            '[' => sql += "JSON_ARRAY(",
            '}' | ']' => sql += ")",
            ',' | ':' => sql += ",",
            '"' => {
                let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
                sql += &format!("_utf8mb4 x'{}'", hex::encode(strings.next()?.ok()?));
                length = strings.byte_offset();
            }
            _ => {
                length = rest.find([',', '}', ']']).unwrap_or(rest.len());
                sql += &scalar(rest.get(..length)?);
            }
        }
        rest = rest.get(length..)?;
    }
    Some(sql + " AS JSON)")
}

/// A double is printed with the fewest digits. A longer number is a decimal, which is parsed as in the comparison.
fn scalar(word: &str) -> String {
    match word.parse::<f64>() {
        Ok(_) if word.contains('e') => word.to_owned(),
        Ok(value) if word.contains('.') && value.to_string().len() == word.trim_end_matches(".0").len() => {
            format!("{word}e0")
        }
        Ok(_) | Err(_) => format!("CAST({} AS JSON)", crate::sql::literal(word)),
    }
}
