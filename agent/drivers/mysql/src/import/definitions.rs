//! Compares the definitions of both sides, in a number of queries that does not grow with the schema.

use super::ledger::Ledger;
use super::marks::MARK;
use super::sides::{Sides, database_list};
use crate::backup::catalog::{Item, Kind, Name};
use crate::container::restore::programs::Definition;
use crate::sql::{Connection, SqlError};
use driver_core::import::Outcome;
use driver_core::import::container::Call;
use ring::digest::{SHA256, digest};
use std::collections::{BTreeMap, BTreeSet};

pub(super) type Object = (Kind, Name);

/// The rows of an `information_schema` view that describe objects of one kind.
struct Aspect {
    kind: Kind,
    from: &'static str,
    /// The columns with the object's database and name.
    name: [&'static str; 2],
    condition: &'static str,
    order: &'static str,
    columns: &'static str,
}

const TABLE: Aspect = Aspect {
    kind: Kind::Table,
    from: "TABLES",
    name: ["TABLE_SCHEMA", "TABLE_NAME"],
    condition: "TRUE",
    order: "3",
    columns: "ENGINE TABLE_COLLATION TABLE_COMMENT",
};
const ROUTINE: Aspect = Aspect {
    from: "ROUTINES",
    name: ["ROUTINE_SCHEMA", "ROUTINE_NAME"],
    columns: "DEFINER SECURITY_TYPE ROUTINE_DEFINITION IS_DETERMINISTIC SQL_DATA_ACCESS SQL_MODE COLLATION_CONNECTION \
              DATABASE_COLLATION",
    ..TABLE
};
const PARAMETER: Aspect = Aspect {
    from: "PARAMETERS",
    name: ["SPECIFIC_SCHEMA", "SPECIFIC_NAME"],
    columns: "ORDINAL_POSITION PARAMETER_MODE PARAMETER_NAME DTD_IDENTIFIER COLLATION_NAME",
    ..TABLE
};
/// Each has one row for an object.
const OBJECTS: [Aspect; 6] = [
    Aspect { condition: "TABLE_TYPE = 'BASE TABLE'", ..TABLE },
    Aspect { kind: Kind::Function, condition: "ROUTINE_TYPE = 'FUNCTION'", ..ROUTINE },
    Aspect { kind: Kind::Procedure, condition: "ROUTINE_TYPE = 'PROCEDURE'", ..ROUTINE },
    Aspect {
        kind: Kind::View,
        from: "VIEWS",
        columns: "DEFINER SECURITY_TYPE VIEW_DEFINITION CHECK_OPTION COLLATION_CONNECTION",
        ..TABLE
    },
    Aspect {
        kind: Kind::Trigger,
        from: "TRIGGERS",
        name: ["TRIGGER_SCHEMA", "TRIGGER_NAME"],
        columns: "DEFINER EVENT_OBJECT_TABLE EVENT_MANIPULATION ACTION_TIMING ACTION_ORDER ACTION_STATEMENT SQL_MODE \
                  COLLATION_CONNECTION DATABASE_COLLATION",
        ..TABLE
    },
    // The opening sets an event's status and schedule.
    Aspect {
        kind: Kind::Event,
        from: "EVENTS",
        name: ["EVENT_SCHEMA", "EVENT_NAME"],
        columns: "DEFINER EVENT_DEFINITION TIME_ZONE SQL_MODE COLLATION_CONNECTION DATABASE_COLLATION",
        ..TABLE
    },
];
const COLUMN: Aspect = Aspect {
    from: "COLUMNS",
    order: "ORDINAL_POSITION",
    columns: "COLUMN_NAME COLUMN_TYPE IS_NULLABLE COLUMN_DEFAULT COLLATION_NAME EXTRA GENERATION_EXPRESSION SRS_ID",
    ..TABLE
};
const PARTS: [Aspect; 8] = [
    COLUMN,
    Aspect {
        from: "STATISTICS",
        columns: "INDEX_NAME SEQ_IN_INDEX COLUMN_NAME EXPRESSION NON_UNIQUE SUB_PART COLLATION INDEX_TYPE IS_VISIBLE",
        ..TABLE
    },
    Aspect {
        from: "PARTITIONS",
        condition: "PARTITION_NAME IS NOT NULL",
        columns: "PARTITION_NAME SUBPARTITION_NAME PARTITION_METHOD PARTITION_EXPRESSION PARTITION_DESCRIPTION",
        ..TABLE
    },
    Aspect {
        from: "KEY_COLUMN_USAGE",
        condition: "REFERENCED_TABLE_NAME IS NOT NULL",
        columns: "CONSTRAINT_NAME COLUMN_NAME REFERENCED_TABLE_SCHEMA REFERENCED_TABLE_NAME REFERENCED_COLUMN_NAME",
        ..TABLE
    },
    Aspect {
        from: "REFERENTIAL_CONSTRAINTS",
        name: ["CONSTRAINT_SCHEMA", "TABLE_NAME"],
        columns: "CONSTRAINT_NAME UPDATE_RULE DELETE_RULE",
        ..TABLE
    },
    Aspect {
        from: "CHECK_CONSTRAINTS JOIN information_schema.TABLE_CONSTRAINTS USING (CONSTRAINT_SCHEMA, CONSTRAINT_NAME)",
        condition: "CONSTRAINT_TYPE = 'CHECK'",
        columns: "CONSTRAINT_NAME CHECK_CLAUSE ENFORCED",
        ..TABLE
    },
    Aspect { kind: Kind::Function, condition: "ROUTINE_TYPE = 'FUNCTION'", ..PARAMETER },
    Aspect { kind: Kind::Procedure, condition: "ROUTINE_TYPE = 'PROCEDURE'", ..PARAMETER },
];

impl Aspect {
    async fn read(&self, call: &Call, session: &mut Connection) -> Outcome<Vec<(Object, String)>> {
        let Self { kind, from, name: [database, name], condition, order, columns } = self;
        let values = Vec::from_iter(columns.split(' ').map(|column| format!("IFNULL(CAST({column} AS BINARY), '~')")));
        // Older versions call that character set `utf8`.
        let query = format!(
            "SELECT {database}, {name}, LEFT(SHA2(REPLACE(CONCAT_WS('|', {}), 'utf8mb3', 'utf8'), 256), 16) \
             FROM information_schema.{from} WHERE {database} IN {} AND {condition} ORDER BY {order}",
            values.join(", "),
            database_list(call)
        );
        let rows = session.rows(&query).await?;
        Ok(rows.iter().map(|row| ((*kind, Name::new(row.text(0), row.text(1))), row.text(2).to_owned())).collect())
    }
}

pub(super) fn fingerprint(text: &str) -> String {
    hex::encode(digest(&SHA256, text.as_bytes())).chars().take(16).collect()
}

/// A digest of each table's columns, by its quoted name.
pub(super) async fn columns(call: &Call, session: &mut Connection) -> Outcome<BTreeMap<String, String>> {
    let mut tables = BTreeMap::<String, String>::new();
    for ((_, table), column) in COLUMN.read(call, session).await? {
        tables.entry(table.quoted()).or_default().push_str(&column);
    }
    Ok(tables.into_iter().map(|(table, columns)| (table, fingerprint(&columns))).collect())
}

/// The digests of each object on one side.
pub(super) struct Digests(pub(super) BTreeMap<Object, String>);

impl Digests {
    pub(super) async fn read(call: &Call, session: &mut Connection) -> Outcome<Self> {
        // Only the copy may have a generated key.
        let show_keys = |value| format!("/*!80030 SET show_gipk_in_create_table_and_information_schema = {value} */");
        session.execute(&show_keys("OFF")).await?;
        let mut digests = BTreeMap::new();
        for aspect in &OBJECTS {
            digests.extend(aspect.read(call, session).await?);
        }
        for aspect in &PARTS {
            for (object, part) in aspect.read(call, session).await? {
                digests.entry(object).and_modify(|digest: &mut String| digest.push_str(&part));
            }
        }
        session.execute(&show_keys("ON")).await?;
        digests.retain(|(kind, at), _| (*kind, at.name.as_str()) != (Kind::View, MARK));
        Ok(Self(digests))
    }

    /// The objects that differ in the copy, each with a fingerprint of that difference.
    fn against(&self, copy: &Self) -> Vec<(Object, String)> {
        let mut found = Vec::new();
        for object in BTreeSet::from_iter(self.0.keys().chain(copy.0.keys())) {
            let [theirs, ours] = [self, copy].map(|side| side.0.get(object).map_or("", String::as_str));
            if theirs != ours {
                found.push((object.clone(), fingerprint(&format!("{} {theirs} {ours}", object.1))));
            }
        }
        found
    }

    /// Records how the objects that were just created from these definitions differ from them.
    pub(super) async fn note_inherent(
        &self,
        sides: &mut Sides<'_>,
        ledger: &mut Ledger,
        created: &BTreeSet<Object>,
    ) -> Outcome {
        let copy = Self::read(sides.call, &mut sides.target).await?;
        for (object, difference) in self.against(&copy) {
            if created.contains(&object) {
                ledger.inherent.insert(difference);
            }
        }
        Ok(())
    }
}

/// How the copy's definitions differ.
#[derive(Default)]
pub(super) struct Drift {
    /// What must be created again, or dropped.
    pub(super) wrong: Vec<Item>,
    /// What this server keeps in another form, in words.
    pub(super) listed: Vec<String>,
}

/// Compares the copy with the source's digests from `before` it has caught up.
pub(super) async fn drift(sides: &mut Sides<'_>, ledger: &Ledger, before: &Digests) -> Outcome<Drift> {
    let mut drift = Drift::default();
    let differing = before.against(&Digests::read(sides.call, &mut sides.target).await?);
    if differing.is_empty() {
        return Ok(drift);
    }
    let after = Digests::read(sides.call, &mut sides.source).await?;
    for (object, difference) in differing {
        // Its DDL is on the way.
        if before.0.get(&object) != after.0.get(&object) && sides.call.import.survey.online {
            continue;
        }
        let item = Item::new(object.1, object.0);
        let is_inherent = ledger.inherent.contains(&difference);
        // `information_schema` keeps some values as the creating session saw them. A program's statement lacks its collation.
        if (is_inherent || matches!(item.kind, Kind::Table | Kind::View))
            && shown(&mut sides.source, &item).await? == shown(&mut sides.target, &item).await?
        {
            continue;
        }
        if is_inherent {
            drift.listed.push(format!("this server has changed the definition of the {item}: compare SHOW CREATE"));
        } else {
            drift.wrong.push(item);
        }
    }
    Ok(drift)
}

/// The object's statement, without what changes by itself or with the version.
async fn shown(session: &mut Connection, item: &Item) -> Outcome<Option<Vec<String>>> {
    const OTHER_KIND: u16 = 1347;
    let definition = match Definition::read(session, item).await {
        Err(SqlError::Unexpected(_)) => None,
        Err(error) if error.code() == Some(OTHER_KIND) => None,
        result => result?,
    };
    let Some(definition) = definition else { return Ok(None) };
    let words = definition.text().split(' ').filter(|word| !word.starts_with("AUTO_INCREMENT="));
    Ok(Some(words.map(|word| word.replace("utf8mb3", "utf8")).collect()))
}
