//! The lists of a backup's files, which come from its destination.

use super::{KIB, MIB, Outcome, Target};
use driver_core::backup::format::{CHUNK_SIZE, File, Manifest, VERSION};
use driver_core::backup::testing::{decode_manifest, decode_section};
use serde_json::{Value, json};
use std::path::{Component, Path};

pub(super) const TARGETS: &[Target] = &[
    Target {
        name: "backup-manifest",
        reads: "a backup's manifest, in any format",
        run: manifest,
        seeds: manifests,
        base: 256 * KIB,
        per_byte: 128,
        gate: 400,
    },
    Target {
        name: "backup-section",
        reads: "a section of a backup's list of files",
        run: section,
        seeds: sections,
        base: 64 * KIB,
        per_byte: 256,
        gate: 400,
    },
];

const LARGEST_SECTION: u64 = 16 * MIB;

fn manifest(bytes: &[u8]) -> Outcome {
    let Some((format, lengths)) = decode_manifest(bytes) else { return Outcome::Refused };
    assert!((1..=VERSION).contains(&format));
    assert!(format >= 3 || lengths.is_empty());
    assert!(lengths.iter().all(|length| *length as u64 <= LARGEST_SECTION));
    Outcome::Read
}

fn section(bytes: &[u8]) -> Outcome {
    let Some((files, written)) = decode_section(bytes) else { return Outcome::Refused };
    for file in &files {
        assert!(!file.path.is_empty());
        assert!(Path::new(&file.path).components().all(|part| matches!(part, Component::Normal(_))));
        if let Some((offset, pack_length)) = place_in_pack(file) {
            assert!(offset + file.size <= pack_length);
            assert!(pack_length <= CHUNK_SIZE as u64);
        }
    }
    assert_eq!(decode_section(&written).expect("reads what it wrote").0, files);
    Outcome::Read
}

/// A packed file's offset, and the length of its pack.
fn place_in_pack(file: &File) -> Option<(u64, u64)> {
    let name = file.chunks.first()?.to_string();
    let (_, place) = name.split_once('@')?;
    let (offset, pack_length) = place.split_once('/')?;
    Some((offset.parse().ok()?, pack_length.parse().ok()?))
}

fn shared_chunk() -> String {
    format!("shared/{}-2-100", "ab".repeat(32))
}

fn file_with(chunk: &str) -> Value {
    json!({ "path": "base/5/16400", "size": 8192, "stamp": "7:1.2", "chunks": [chunk] })
}

fn manifests() -> Vec<Vec<u8>> {
    let with = |field: &str, entry: Value| {
        let mut manifest = json!(Manifest::default());
        let fields = manifest.as_object_mut().expect("an object");
        fields.remove("files");
        fields.insert(field.to_owned(), json!([entry]));
        manifest.to_string().into_bytes()
    };
    vec![
        with("files", file_with(&format!("{}-1", "ab".repeat(32)))),
        with("files", file_with(&shared_chunk())),
        with("sections", json!({ "chunk": shared_chunk(), "length": 900, "first": "a", "last": "b" })),
    ]
}

fn sections() -> Vec<Vec<u8>> {
    let packed = json!({ "path": "base/5/16401", "offset": 10, "size": 90, "hash": "cd".repeat(32) });
    let section = json!({
        "files": [file_with(&shared_chunk())],
        "packs": [{ "chunk": shared_chunk(), "length": 100, "files": [packed] }],
        "empty": ["base/5/16402"],
    });
    vec![section.to_string().into_bytes()]
}
