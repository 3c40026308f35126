//! Finds the drops in archived oplog entries.

use crate::backup::catalog::{INTERNAL, STAGED};
use bson::RawDocument;
use driver_core::backup::Result;
use driver_core::backup::drops::{Loss, Object, Recovery, Scanner, Verb};
use driver_core::backup::log::Point;
use driver_core::standby::async_trait;
use protocol::restore::log_target::Mark;
use std::collections::BTreeMap;

/// The most milliseconds between two entries of one `dropDatabase`, other than its last.
const LONGEST_PAUSE: u64 = 10_000;
/// Starts the name of the collection that has a time series' data.
const BUCKETS: &str = "system.buckets.";
const VIEWS: &str = "system.views";
const VIEW: &str = "view";
/// How the names of the collections begin that the server or a restore fills, and then renames or drops.
const TEMPORARY: [&str; 4] = [STAGED, "tmp.agg_out.", "tmp.mr.", "system."];

/// Drops of one database's collections, with no other write to it between them.
struct Series {
    first: Mark,
    last_time: u64,
    /// Only a full restore brings one back.
    has_time_series: bool,
}

/// Scans the oplog of one replica set.
///
/// `dropDatabase` logs a drop of each collection before its own entry, so a restore must stop before the first of those. The drop
/// of a time series likewise starts with the deletion of its view.
#[derive(Default)]
pub(crate) struct OplogScanner {
    series: BTreeMap<String, Series>,
    /// The name and the entry of the view that each database has lost last.
    last_views: BTreeMap<String, (String, Mark)>,
}

#[async_trait(?Send)]
impl Scanner for OplogScanner {
    fn read(&mut self, point: Point, content: &[u8], found: &mut Vec<Loss>) -> Result<bool> {
        // An entry in pieces holds documents, and its content alone is no BSON.
        if let Ok(entry) = RawDocument::from_bytes(content)
            && let Some(loss) = self.read_entry(point, entry)
        {
            // That was no view of its own.
            found.pop_if(|last| last.mark == loss.mark && last.objects.iter().all(|object| object.kind == VIEW));
            found.push(loss);
        }
        Ok(false)
    }
}

impl OplogScanner {
    fn read_entry(&mut self, point: Point, entry: &RawDocument) -> Option<Loss> {
        let (database, collection) = entry.get_str("ns").ok()?.split_once('.')?;
        if collection != "$cmd" {
            self.series.remove(database);
            let loss = dropped_view(point, collection, entry)?;
            self.last_views.insert(database.to_owned(), (loss.objects.first()?.name.clone(), loss.mark));
            return Some(loss);
        }
        if INTERNAL.contains(&database) {
            self.read_transaction(entry);
            return None;
        }
        let command = entry.get_document("o").ok()?;
        match command.iter_elements().next()?.ok()?.key().as_str() {
            "drop" => {
                self.extend_series(database, point);
                let name = command.get_str("drop").ok()?;
                let loss = dropped_collection(point, database, name, Recovery::InPlace)?;
                if name.starts_with(BUCKETS) { self.place_time_series(database, loss) } else { Some(loss) }
            }
            "dropDatabase" => {
                let series = self.series.remove(database);
                let has_time_series = series.as_ref().is_some_and(|series| series.has_time_series);
                let recovery = (!has_time_series).then(|| Recovery::InPlace(vec![database.to_owned()]));
                let loss = Loss::at(point, Verb::Drop, vec![Object::new("database", database.to_owned())], recovery);
                Some(Loss { mark: series.map_or(loss.mark, |series| series.first), ..loss })
            }
            name => {
                self.series.remove(database);
                // The field has the UUID of the collection that is replaced, if there is one.
                if name != "renameCollection" || command.get_binary("dropTarget").is_err() {
                    return None;
                }
                let (database, collection) = command.get_str("to").ok()?.split_once('.')?;
                dropped_collection(point, database, collection, |names| Recovery::Copy(names.concat()))
            }
        }
    }

    /// Moves the loss of a time series' buckets to before that of its view, which `dropDatabase` drops with all the others.
    fn place_time_series(&mut self, database: &str, loss: Loss) -> Option<Loss> {
        let series = self.series.get_mut(database)?;
        series.has_time_series = true;
        let name = &loss.objects.first()?.name;
        let is_its_view =
            |(view, mark): &(String, Mark)| view == name && mark.time.abs_diff(loss.mark.time) <= LONGEST_PAUSE;
        let view = self.last_views.remove(database).filter(is_its_view);
        Some(Loss { mark: view.map_or(series.first, |(_, mark)| mark), ..loss })
    }

    /// A transaction, or a batch of inserts, is one entry of the database `admin`.
    fn read_transaction(&mut self, entry: &RawDocument) {
        if self.series.is_empty() {
            return;
        }
        let Ok(writes) = entry.get_document("o").and_then(|command| command.get_array("applyOps")) else { return };
        for write in writes.into_iter().flatten().filter_map(|write| write.as_document()) {
            if let Some((database, _)) = write.get_str("ns").ok().and_then(|name| name.split_once('.')) {
                self.series.remove(database);
            }
        }
    }

    fn extend_series(&mut self, database: &str, point: Point) {
        let mark = Mark { time: point.time, position: point.position, kept: 0 };
        let earlier = self.series.get(database).filter(|series| point.time.abs_diff(series.last_time) <= LONGEST_PAUSE);
        let first = earlier.map_or(mark, |series| series.first);
        let has_time_series = earlier.is_some_and(|series| series.has_time_series);
        self.series.insert(database.to_owned(), Series { first, last_time: point.time, has_time_series });
    }
}

fn dropped_collection(point: Point, database: &str, name: &str, recovery: fn(Vec<String>) -> Recovery) -> Option<Loss> {
    if let Some(series) = name.strip_prefix(BUCKETS) {
        return Some(Loss::at(
            point,
            Verb::Drop,
            vec![Object::new("time series", format!("{database}.{series}"))],
            None,
        ));
    }
    if TEMPORARY.iter().any(|prefix| name.starts_with(prefix)) {
        return None;
    }
    let name = format!("{database}.{name}");
    Some(Loss::at(point, Verb::Drop, vec![Object::new("collection", name.clone())], Some(recovery(vec![name]))))
}

/// A view is a document, whose ID is its name.
fn dropped_view(point: Point, collection: &str, entry: &RawDocument) -> Option<Loss> {
    if collection != VIEWS || entry.get_str("op").ok()? != "d" {
        return None;
    }
    let name = entry.get_document("o").ok()?.get_str("_id").ok().filter(|name| !name.contains(STAGED))?;
    let recovery = Recovery::InPlace(vec![name.to_owned()]);
    Some(Loss::at(point, Verb::Drop, vec![Object::new(VIEW, name.to_owned())], Some(recovery)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use bson::{RawDocumentBuf, rawdoc};

    fn drop_of(name: &str) -> RawDocumentBuf {
        rawdoc! { "op": "c", "ns": "shop.$cmd", "o": { "drop": name } }
    }

    #[test]
    fn time_series_is_restored_to_before_its_view_and_only_with_everything() {
        let entries = [
            rawdoc! { "op": "d", "ns": "shop.system.views", "o": { "_id": "shop.metrics" } },
            drop_of("system.buckets.metrics"),
            rawdoc! { "op": "i", "ns": "shop.orders", "o": {} },
            drop_of("system.views"),
            drop_of("system.buckets.events"),
            rawdoc! { "op": "c", "ns": "shop.$cmd", "o": { "dropDatabase": 1 } },
        ];
        let mut scanner = OplogScanner::default();
        let mut found = Vec::new();
        for (position, entry) in (1..).zip(&entries) {
            scanner.read(Point::new(position, 1, position), entry.as_bytes(), &mut found).unwrap();
        }
        assert!(found.iter().all(|loss| loss.recovery.is_none()));
        let found: Vec<_> = found.iter().map(|loss| (loss.objects[0].name.as_str(), loss.mark.position)).collect();
        assert_eq!(found, [("shop.metrics", 1), ("shop.events", 4), ("shop", 4)]);
    }

    #[test]
    fn dropped_database_is_restored_to_before_its_first_collection() {
        let entries = [
            drop_of("old"),
            rawdoc! { "op": "i", "ns": "shop.orders", "o": { "drop": "a field" } },
            drop_of("orders"),
            rawdoc! { "op": "i", "ns": "other.orders", "o": {} },
            drop_of("system.views"),
            rawdoc! { "op": "c", "ns": "shop.$cmd", "o": { "dropDatabase": 1 } },
        ];
        let mut scanner = OplogScanner::default();
        let mut found = Vec::new();
        for (position, entry) in (1..).zip(&entries) {
            scanner.read(Point::new(position, 1, position), entry.as_bytes(), &mut found).unwrap();
        }
        let found: Vec<_> = found.iter().map(|loss| (loss.objects[0].name.as_str(), loss.mark.position)).collect();
        assert_eq!(found, [("shop.old", 1), ("shop.orders", 3), ("shop", 3)]);
    }
}
