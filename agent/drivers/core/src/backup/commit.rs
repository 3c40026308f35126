//! Checks that all of a backup is stored, and marks it as complete.

use super::chunk::Part;
use super::fetch::{Fetched, Source};
use super::file_list::FileList;
use super::format::{Manifest, Marker, MemberSummary, Schema, SchemaObject};
use super::pages::Page;
use super::{Repository, Result};
use protocol::backup::Failure;
use std::collections::{BTreeMap, BTreeSet};

impl Repository {
    /// Marks a backup as complete, if this many members have uploaded all of it. It can be repeated.
    ///
    /// # Errors
    /// If a part is missing, or the snapshots have different schemas.
    pub async fn commit(
        &self,
        home: &str,
        namespace: &str,
        name: &str,
        created: u64,
        members: usize,
    ) -> Result<Marker> {
        let cipher = self.keys.current();
        let mut marker = Marker {
            format: 1,
            name: name.to_owned(),
            namespace: namespace.to_owned(),
            created,
            generation: 0,
            key_id: cipher.id().map(str::to_owned),
            members: BTreeMap::new(),
        };
        let mut first = None;
        for host in self.store.names(&format!("{home}/manifests/{name}")).await? {
            let (manifest, list) = self.open_manifest(home, name, &host, cipher).await?;
            let (version, schema) =
                first.get_or_insert_with(|| (manifest.member.schema_version.clone(), manifest.schema.clone()));
            if *version != manifest.member.schema_version && !is_interchangeable(schema, &manifest.schema) {
                return Err(incomplete("the schema changed between the members' snapshots"));
            }
            marker.format = marker.format.max(list.format);
            marker.generation = marker.generation.max(manifest.generation);
            let source = Source { store: &self.store, cipher, home, host: &host };
            let summary = self.check_member(source, manifest, list).await?;
            marker.members.insert(host, summary);
        }
        if marker.members.len() != members {
            return Err(Failure::permanent(format!(
                "{} has the manifests of {} of {members} members: all members must share one destination",
                self.store.destination,
                marker.members.len()
            )));
        }
        let json = serde_json::to_vec_pretty(&marker).map_err(Failure::permanent)?;
        self.store.create(&format!("{home}/complete/{name}.json"), json).await.map(|()| marker)
    }

    /// Adds up a member's part, and fails unless the destination has each of its chunks.
    async fn check_member(&self, source: Source<'_>, manifest: Manifest, list: FileList) -> Result<MemberSummary> {
        let Manifest { generation, member, .. } = manifest;
        let stored = self.stored_chunks(source.home, list.folder(source.host), |_| true).await?;
        let require = |part: &Part| -> Result<()> {
            if stored.has(source.cipher, part)? {
                return Ok(());
            }
            Err(incomplete(&format!(
                "chunk {} of {} is missing from the destination, or a lifecycle rule has archived it",
                part.chunk, member.pod
            )))
        };
        let mut bytes = 0;
        let mut added_bytes = 0;
        let mut count = |part: &Part, used: u64| {
            bytes += used;
            if part.chunk.generation == generation {
                added_bytes += used;
            }
        };
        let mut sections = source.sections(list.sections);
        while let Some(loaded) = sections.next_intact().await? {
            loaded.shared_objects().iter().try_for_each(require)?;
            for pack in &loaded.section.packs {
                count(&pack.part(), pack.used_bytes());
            }
            let files = &loaded.section.files;
            let visit = |number: usize, page: Fetched<Page>| {
                let page = page.map_err(|damaged| source.corrupt(&files[number], damaged))?;
                for part in &page.parts {
                    count(part, part.length as u64);
                }
                page.objects().try_for_each(require)
            };
            source.visit_pages(files, visit).await?;
        }
        Ok(MemberSummary { member, bytes, added_bytes })
    }
}

/// Whether either schema restores the same data. The version also changes with keyspaces that are empty, or not saved.
fn is_interchangeable(one: &Schema, other: &Schema) -> bool {
    one.tables == other.tables && in_used_keyspaces(one) == in_used_keyspaces(other)
}

/// The objects of the keyspaces that have anything in them.
fn in_used_keyspaces(schema: &Schema) -> Vec<&SchemaObject> {
    let contents = schema.objects.iter().filter(|object| object.kind != "keyspace");
    let used: BTreeSet<&String> = contents.map(|object| &object.keyspace).collect();
    schema.objects.iter().filter(|object| used.contains(&object.keyspace)).collect()
}

fn incomplete(why: &str) -> Failure {
    Failure::permanent(format!("{why}: take another backup"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schema(objects: &[(&str, &str, &str)]) -> Schema {
        let object = |(keyspace, kind, cql): &(&str, &str, &str)| SchemaObject {
            keyspace: (*keyspace).to_owned(),
            kind: (*kind).to_owned(),
            cql: (*cql).to_owned(),
            ..SchemaObject::default()
        };
        Schema { objects: objects.iter().map(object).collect(), ..Schema::default() }
    }

    #[test]
    fn only_an_empty_keyspace_may_differ_between_snapshots() {
        let keyspace = ("shop", "keyspace", "two replicas");
        let table = ("shop", "table", "items");
        let first = schema(&[keyspace, table]);
        assert!(is_interchangeable(&first, &first));
        assert!(is_interchangeable(&first, &schema(&[("new", "keyspace", ""), keyspace, table])));
        assert!(!is_interchangeable(&first, &schema(&[keyspace])));
        assert!(!is_interchangeable(&first, &schema(&[keyspace, ("shop", "table", "altered")])));
        assert!(!is_interchangeable(&first, &schema(&[("shop", "keyspace", "three replicas"), table])));
    }
}
