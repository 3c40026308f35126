//! Whether this Cassandra can take a backup of another version, or with other settings.

use crate::backup::cql;
use crate::backup::session::Session;
use driver_core::backup::Result;
use driver_core::backup::format::{Member, Schema};
use policies::world::version::Version;
use protocol::backup::Failure;

pub(super) fn release_line(member: &Member) -> Option<Version> {
    Version::parse(&member.version.split('.').take(2).collect::<Vec<_>>().join("."))
}

pub(super) fn check_version(saved: &Member, own: &Member) -> Result<()> {
    // Cassandra 5.0 reports no mode if it has the default, which is the first of these.
    let has_new_format = |member: &Member| !matches!(member.compatibility_mode.as_deref(), Some("CASSANDRA_4") | None);
    let is_compatible = |member: &Member| member.version.starts_with("5.0.") && !has_new_format(member);
    if saved.partitioner != own.partitioner {
        return Err(Failure::permanent(format!(
            "the backup uses {}, but this cluster uses {}: create it with the first",
            saved.partitioner, own.partitioner
        )));
    }
    if release_line(saved) > release_line(own) && !is_compatible(saved) {
        return Err(Failure::permanent(format!(
            "the backup is from Cassandra {}, but this cluster runs {}: upgrade it first",
            saved.version, own.version
        )));
    }
    if has_new_format(saved) && !has_new_format(own) {
        return Err(Failure::permanent(
            "the backup has Cassandra 5's SSTable format, which this cluster cannot read: set \
             storage_compatibility_mode to NONE",
        ));
    }
    Ok(())
}

/// Cassandra 5 prints two options for every table that 4.1 does not know. Staging refuses whatever else it lacks.
pub(super) fn remove_newer_options(schema: &mut Schema) {
    for object in
        schema.objects.iter_mut().filter(|object| object.kind == "table" || object.kind == "materialized_view")
    {
        let without =
            |statement| cql::with_options(statement, &[("allow_auto_snapshot", None), ("incremental_backups", None)]);
        object.cql = cql::statements(&object.cql).into_iter().map(without).collect::<Vec<_>>().join(";\n");
    }
}

/// Staging would find these too, but a dry run does not stage.
pub(super) async fn check_settings(session: &mut Session, saved: &Schema) -> Result<()> {
    for (kind, text, setting) in [
        ("materialized_view", "", "materialized_views_enabled"),
        ("function", "", "user_defined_functions_enabled"),
        ("index", ".SASIIndex'", "sasi_indexes_enabled"),
        ("table", " MASKED WITH ", "dynamic_data_masking_enabled"),
    ] {
        if let Some(object) = saved.objects.iter().find(|object| object.kind == kind && object.cql.contains(text))
            && session.setting(setting).await?.as_deref() == Some("false")
        {
            let kind = kind.replace('_', " ");
            return Err(Failure::permanent(format!(
                "{kind} {} of the backup needs {setting}: set it to true",
                object.name
            )));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_backup_in_a_newer_file_format_is_refused() {
        let member = |version: &str, mode: Option<&str>| Member {
            version: version.into(),
            compatibility_mode: mode.map(Into::into),
            ..Member::default()
        };
        let members = [member("4.1.10", None), member("5.0.9", Some("CASSANDRA_4")), member("5.0.2", Some("NONE"))];
        for (from, saved) in members.iter().enumerate() {
            for (to, own) in members.iter().enumerate() {
                assert_eq!(check_version(saved, own).is_ok(), from < 2 || to == 2, "{saved:?} to {own:?}");
            }
        }
    }
}
