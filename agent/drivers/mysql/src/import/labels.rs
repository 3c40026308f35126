//! Finds the ENUM and SET labels that a table's definition cannot show. It has a `?` for each character outside of utf8mb3.

use super::sides::database_list;
use crate::backup::catalog::Name;
use crate::sql::{Connection, SqlError, identifier};
use driver_core::import::Outcome;
use driver_core::import::container::Call;

/// One for each column whose question marks are not proven to be real ones.
pub(super) async fn blockers(call: &Call, source: &mut Connection) -> Outcome<Vec<String>> {
    let suspects = format!(
        "SELECT TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME, COLUMN_TYPE FROM information_schema.COLUMNS \
         JOIN information_schema.TABLES USING (TABLE_SCHEMA, TABLE_NAME) \
         WHERE TABLE_SCHEMA IN {} AND TABLE_TYPE = 'BASE TABLE' AND COLUMN_TYPE LIKE '%?%' \
         AND CHARACTER_SET_NAME NOT IN ('ascii', 'latin1', 'utf8', 'utf8mb3')",
        database_list(call)
    );
    let mut blockers = Vec::new();
    for row in source.rows(&suspects).await? {
        let table = Name::new(row.text(0), row.text(1));
        let column = row.text(2);
        let definition = row.text(3);
        match count_marks(source, &table, column, definition).await {
            Ok(marks) if marks == definition.matches('?').count() => {}
            Ok(_) => blockers.push(format!(
                "a label of {table}.{column} has a character, such as an emoji, that would arrive as `?`: make the column a \
                 VARCHAR"
            )),
            Err(error) if error.code().is_some() => blockers.push(format!(
                "cannot check whether a `?` in the labels of {table}.{column} stands for an emoji ({error}): grant the \
                 account CREATE TEMPORARY TABLES on that database, or make the column a VARCHAR"
            )),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(blockers)
}

/// Counts the question marks in the real labels. Only a row shows a label, so this puts each one's number into a temporary copy
/// of the column. A number beyond the last label gives an empty text.
async fn count_marks(source: &mut Connection, table: &Name, column: &str, definition: &str) -> Result<usize, SqlError> {
    let copy = Name::new(&table.database, "pilotmesh_labels").quoted();
    let select = format!("SELECT 0 AS n, {} AS label FROM {} LIMIT 0", identifier(column), table.quoted());
    source.execute(&format!("CREATE TEMPORARY TABLE {copy} (n int PRIMARY KEY) {select}")).await?;
    let operator = if definition.starts_with("set") { "<<" } else { "+" };
    let rows = Vec::from_iter((0..definition.split("','").count()).map(|n| format!("({n}, 1 {operator} {n})")));
    source.execute(&format!("INSERT IGNORE INTO {copy} (n, label) VALUES {}", rows.join(", "))).await?;
    let labels = source.rows(&format!("SELECT label FROM {copy}")).await?;
    source.execute(&format!("DROP TEMPORARY TABLE {copy}")).await?;
    Ok(labels.iter().map(|label| label.text(0).matches('?').count()).sum())
}
