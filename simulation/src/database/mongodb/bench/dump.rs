//! Writes the benchmark's data in the format of `mongodump`, so that `mongorestore` can load it.

use driver_mongodb::bson::{DateTime, Document, doc};
use rand::distr::{Alphanumeric, SampleString};
use serde_json::json;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::Path;

pub(super) const DATABASE: &str = "bench";
pub(super) const COLLECTION: &str = "orders";
pub(super) const DOCUMENTS_PER_MEGABYTE: u32 = 1_000;
/// Each has an index, as has `_id`.
pub(super) const INDEXED: [&str; 3] = ["customer", "created", "reference"];

pub(super) fn write(directory: &Path, megabytes: u32) -> io::Result<()> {
    let directory = directory.join(DATABASE);
    fs::create_dir_all(&directory)?;
    let indexes = INDEXED.map(|field| json!({ "v": 2, "name": field, "key": { field: 1 } }));
    fs::write(directory.join(format!("{COLLECTION}.metadata.json")), json!({ "indexes": indexes }).to_string())?;
    let mut file = BufWriter::new(File::create(directory.join(format!("{COLLECTION}.bson")))?);
    for number in 0..megabytes * DOCUMENTS_PER_MEGABYTE {
        order(number).to_writer(&mut file).map_err(io::Error::other)?;
    }
    file.flush()
}

/// A document of 1,000 bytes. Half of it is random, so that it compresses to about half its size.
fn order(number: u32) -> Document {
    let random = |length: usize| Alphanumeric.sample_string(&mut rand::rng(), length);
    doc! {
        "_id": i64::from(number),
        "customer": i32::from(rand::random::<u16>()),
        "created": DateTime::from_millis(i64::from(number) * 1_000),
        "reference": random(16),
        "note": random(452),
        "terms": "x".repeat(444),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dump_has_the_size_that_the_figures_name() {
        let directory = tempfile::tempdir().expect("a directory");
        write(directory.path(), 1).expect("a dump");
        let file = fs::metadata(directory.path().join("bench/orders.bson")).expect("the collection's file");
        assert_eq!(file.len(), 1_000_000);
    }
}
