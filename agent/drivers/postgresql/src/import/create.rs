//! Creates an empty database with the source's encoding and locale.

use super::{marks, sides};
use crate::access::DATABASE;
use crate::launch::Launch;
use crate::sql::{Connection, Row, identifier, literal};
use driver_core::import::Outcome;

/// The columns that only some versions have are read from JSON.
const DEFINITION: &str = "SELECT pg_encoding_to_char(encoding), datcollate, datctype, j->>'datlocprovider', \
    coalesce(j->>'datlocale', j->>'daticulocale'), j->>'daticurules', pg_get_userbyid(datdba), j->>'datcollversion' \
    FROM pg_database d, to_jsonb(d) j WHERE datname = current_database()";
const INVALID_PARAMETER: &str = "22023";

/// A blocker if the image lacks the database's locale. Another one would change the order of text.
pub(super) async fn missing_locale(source: &Connection, target: &Connection) -> Outcome<Option<String>> {
    let row = source.row(DEFINITION).await?;
    for locale in [row.text(1), row.text(2)] {
        match target.execute(&format!("SELECT set_config('lc_time', {}, true)", literal(locale))).await {
            Err(error) if error.code() == Some(INVALID_PARAMETER) => {
                return Ok(Some(format!(
                    "the locale {locale} is not in this cluster's image: use an image that has it"
                )));
            }
            result => result?,
        }
    }
    Ok(None)
}

fn locale_clauses(row: &Row) -> String {
    let [encoding, collate, ctype, locale] = [0, 1, 2, 4].map(|column| literal(row.text(column)));
    let provider = match row.text(3) {
        "i" => format!("icu ICU_LOCALE {locale}"),
        "b" => format!("builtin BUILTIN_LOCALE {locale}"),
        _ => "libc".to_owned(),
    };
    let rules = row.get(5).map(|rules| format!("ICU_RULES {}", literal(rules))).unwrap_or_default();
    format!("ENCODING {encoding} LC_COLLATE {collate} LC_CTYPE {ctype} LOCALE_PROVIDER {provider} {rules}")
}

pub(super) async fn database(launch: &Launch, source: &Connection, name: &str) -> Outcome {
    let row = source.row(DEFINITION).await?;
    let create = format!(
        "CREATE DATABASE {} TEMPLATE template0 CONNECTION LIMIT 0 OWNER {} {}",
        identifier(name),
        identifier(row.text(6)),
        locale_clauses(&row)
    );
    let target = sides::target(launch, DATABASE).await?;
    target.execute(&create).await?;
    Ok(marks::set(&target, name).await?)
}

/// A difference if the two sessions' databases sort by different versions of their locale.
pub(super) async fn other_collation(source: &Connection, target: &Connection) -> Outcome<Option<String>> {
    let (there, here) = tokio::try_join!(source.row(DEFINITION), target.row(DEFINITION))?;
    let versions = there.get(7).zip(here.get(7)).filter(|(there, here)| there != here);
    Ok(versions.map(|(there, here)| {
        format!("the collation has version {there} on the source, and {here} here, so some text may sort differently")
    }))
}
