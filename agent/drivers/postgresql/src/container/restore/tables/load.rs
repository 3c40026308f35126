//! Copies the isolated schemas from the private server into the live database.

use super::catalog::{IS_STAGED, Object, RELATIONS};
use super::isolate::Isolated;
use super::other_way;
use crate::container::private::PrivateServer;
use crate::container::restore::live::Primary;
use crate::container::restore::{constraints, load, progress};
use crate::container::{TaskError, refused};
use crate::launch::Launch;
use crate::sql::{Connection, SqlError, identifier};
use driver_core::backup::notes::about;
use driver_core::backup::staging::Staging;
use driver_core::server_text::withhold;

/// One load of tables.
pub(super) struct Load<'a> {
    pub(super) launch: &'a Launch,
    pub(super) staging: &'a Staging<'a>,
    pub(super) server: &'a PrivateServer,
    pub(super) primary: &'a Primary<'a>,
    pub(super) database: &'a str,
    /// A session in that database of the private server.
    pub(super) saved: &'a Connection,
    /// One in the live cluster.
    pub(super) live: &'a Connection,
}

impl Load<'_> {
    /// Returns the notes.
    pub(super) async fn run(&self, isolated: &Isolated) -> Result<Vec<String>, TaskError> {
        let size =
            format!("SELECT sum(pg_total_relation_size(c.oid)) FROM pg_class c WHERE relkind = 'r' AND {IS_STAGED}");
        let total = self.saved.row(&size).await?.number(0).unwrap_or_default();
        load::require_room(self.launch, total)?;
        let relaxed = constraints::relax(self.saved, IS_STAGED).await?;
        let watcher = self.primary.connect_to(self.database).await?;
        progress::watch(self.staging, watcher, &size, total, self.load_tables(isolated)).await?;
        load::compare(self.saved, self.live, self.database, IS_STAGED, &isolated.schemas).await?;
        let mut notes = Vec::from_iter(constraints::validate(self.live, &relaxed).await?);
        self.analyze().await?;
        self.load_views(isolated).await?;
        self.revoke_defaults().await?;
        // The private server also has the views that have failed to load.
        let without_rows = load::not_copied_rows(self.live, IS_STAGED).await?;
        notes.extend(load::not_copied(&without_rows, &isolated.schemas));
        notes.extend(self.large_objects().await?);
        Ok(notes)
    }

    async fn load_tables(&self, isolated: &Isolated) -> Result<(), TaskError> {
        let schemas = isolated.schemas.iter().map(|names| format!("--schema={}", identifier(&names.from)));
        let Some(error) = self.pipe(schemas.collect(), &["--exit-on-error"]).await? else { return Ok(()) };
        // After a failover, another attempt may succeed.
        self.live.execute("SELECT 1").await?;
        Err(refused(format!(
            "cannot load the tables ({}): if they lack a role, an extension or another table, create or name that. \
             Otherwise {}",
            withhold(error),
            other_way(self.database)
        )))
    }

    /// A view may also read what the live database no longer has. The switch names each that is missing.
    async fn load_views(&self, isolated: &Isolated) -> Result<(), TaskError> {
        if isolated.views.is_empty() {
            return Ok(());
        }
        for view in &isolated.views {
            let object = Object { catalog: RELATIONS, oid: view.oid };
            object.move_to(self.saved, isolated.staged_schema(&view.schema)).await?;
        }
        let views = isolated.views.iter().map(|view| format!("--table={}", isolated.staged_name(view)));
        if let Some(error) = self.pipe(views.collect(), &[]).await? {
            self.live.execute("SELECT 1").await?;
            tracing::warn!(error = withhold(error), "a view does not return whole");
            self.drop_altered_views().await?;
        }
        Ok(())
    }

    async fn pipe(&self, selection: Vec<String>, flags: &[&str]) -> Result<Option<String>, TaskError> {
        let mut dump = load::dump_command(self.server, self.database).await?;
        dump.args(selection).arg("--no-publications");
        let mut restore = self.primary.restore_command(&self.server.binaries, self.database)?;
        restore.args(flags);
        load::run_pipe(dump, restore).await
    }

    /// The note about columns that may name large objects, which belong to no table.
    async fn large_objects(&self) -> Result<Option<String>, SqlError> {
        let query = format!(
            "SELECT DISTINCT attname FROM pg_class c, pg_attribute, pg_type t WHERE attrelid = c.oid AND relkind = 'r' \
             AND attnum > 0 AND t.oid = atttypid AND 'oid'::regtype IN (t.oid, typbasetype) AND {IS_STAGED} \
             AND EXISTS (SELECT FROM pg_largeobject_metadata)"
        );
        let columns = self.saved.rows(&query).await?;
        let names = columns.iter().map(|column| column.text(0).escape_debug());
        Ok(about("warning: large objects return only with their database, and may be named in the column", names))
    }

    /// The first queries would otherwise be planned as for empty tables.
    async fn analyze(&self) -> Result<(), SqlError> {
        let query = format!(
            "SELECT c.oid::regclass FROM pg_class c WHERE relkind IN ('r', 'p') AND NOT relispartition AND {IS_STAGED}"
        );
        for table in self.live.rows(&query).await? {
            self.live.execute(&format!("ANALYZE {}", table.text(0))).await?;
        }
        Ok(())
    }

    /// A view whose owner is gone would stay the superuser's, and show every row to its readers.
    async fn drop_altered_views(&self) -> Result<(), SqlError> {
        let query = format!(
            "SELECT CASE relkind WHEN 'm' THEN 'MATERIALIZED VIEW' ELSE 'VIEW' END, c.oid::regclass, relowner::regrole, \
             relispopulated, (SELECT count(*) FROM pg_trigger WHERE tgrelid = c.oid), \
             (SELECT count(*) FROM pg_rewrite WHERE ev_class = c.oid) FROM pg_class c WHERE relkind IN ('m', 'v') AND {IS_STAGED}"
        );
        let own = self.saved.rows(&query).await?;
        for view in self.live.rows(&query).await?.iter().filter(|view| !own.contains(view)) {
            self.live.execute(&format!("DROP {} IF EXISTS {} CASCADE", view.text(0), view.text(1))).await?;
        }
        Ok(())
    }

    /// The superuser has created the objects, so its default privileges in the live database have been added to their own.
    async fn revoke_defaults(&self) -> Result<(), SqlError> {
        let query = format!(
            "SELECT privilege_type || part, object, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, is_grantable \
             FROM (SELECT 'TABLE ' || oid::regclass, '', relnamespace, relowner, relacl FROM pg_class \
                 UNION ALL SELECT 'TABLE ' || attrelid::regclass, format(' (%I)', attname), relnamespace, relowner, attacl \
                     FROM pg_class, pg_attribute WHERE oid = attrelid AND NOT attisdropped AND attacl IS NOT NULL \
                 UNION ALL SELECT 'ROUTINE ' || oid::regprocedure, '', pronamespace, proowner, \
                     coalesce(proacl, acldefault('f', proowner)) FROM pg_proc \
                 UNION ALL SELECT 'SCHEMA ' || oid::regnamespace, '', oid, nspowner, nspacl FROM pg_namespace \
             ) c(object, part, relnamespace, owner, acl), aclexplode(acl) WHERE grantee <> owner AND {IS_STAGED}"
        );
        let own = self.saved.rows(&query).await?;
        for added in self.live.rows(&query).await?.iter().filter(|granted| !own.contains(granted)) {
            let (object, grantee) = (added.text(1), added.text(2));
            self.live.execute(&format!("REVOKE {} ON {object} FROM {grantee} CASCADE", added.text(0))).await?;
            // That has also taken the same privilege on single columns.
            for kept in own.iter().filter(|kept| (kept.text(1), kept.text(2)) == (object, grantee)) {
                let option = if kept.flag(3) { "WITH GRANT OPTION" } else { "" };
                self.live.execute(&format!("GRANT {} ON {object} TO {grantee} {option}", kept.text(0))).await?;
            }
        }
        Ok(())
    }
}
