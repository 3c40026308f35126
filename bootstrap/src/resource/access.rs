//! Reads the fields for generated Secrets and declared users. The comments on the fields are the reference that people read.

use super::Cluster;
use super::features::Service;
use super::follow::FollowSection;
use super::reader::{Found, Reader, Section};
use crate::access::declared::{DeclaredAccess, DeclaredDatabase, DeclaredUser, MOST_ENTRIES, NAME};
use crate::access::follow::Follow;
use crate::access::tls_mode::TlsMode;
use crate::access::{AccessSpec, Certificates, Generated, HOST, LIFETIME, pooler_name};
use crate::backup::Backup;
use crate::backup::archive::SourceArchive;
use crate::manifest::node::NodeExt;
use crate::names;
use crate::pod::PilotParts;
use crate::profile::rules::matches;
use crate::profile::security::NameRule;
use policies::policy::file::Written;
use schemars::JsonSchema;
use std::collections::BTreeSet;

/// The names of the fields of [`ClientFields`].
pub(super) const CLIENT_FIELDS: &[&str] = &["databases", "users", "readService", "follow"];

/// The fields of a database that has a primary.
#[derive(Debug, Clone, Default, PartialEq, JsonSchema)]
#[schemars(rename_all = "camelCase")]
pub(crate) struct ClientFields {
    /// Up to 64 databases to create, without a restart (docs/tasks/users.md). Removing an entry drops nothing.
    #[schemars(length(max = MOST_ENTRIES))]
    pub(crate) databases: Option<Vec<DeclaredDatabase>>,
    /// Up to 64 users, each with a Secret for an application (docs/tasks/users.md). Removing an entry locks the user,
    /// and drops nothing. Default with `secure`, unless `authentication.application` is set: `app`, which owns the database `app`.
    #[schemars(length(max = MOST_ENTRIES))]
    pub(crate) users: Option<Vec<DeclaredUser>>,
    /// The Service `NAME-read`.
    pub(crate) read_service: Option<Service>,
    /// Where the data comes from: either `server` for an import, or `archive` for a standby.
    pub(crate) follow: Option<FollowSection>,
}

impl ClientFields {
    pub(super) fn archive(&self) -> Option<&SourceArchive> {
        self.follow.as_ref()?.archive.as_ref()
    }

    fn import(&self) -> Option<Follow> {
        Some(Follow { server: self.follow.as_ref()?.server.clone()? })
    }
}

impl Reader {
    pub(super) fn certificates(&mut self, spec: &Section<'_>) -> Option<Certificates> {
        let found = spec.get("certificates")?;
        if spec.get("secure").is_none_or(|secure| secure.node.value != Written::Flag(true)) {
            self.beyond(&found, "come with a generated certificate", "remove this field, or `secure: false`");
        }
        let section = self.section(&found, &["lifetime", "names"])?;
        let lifetime = section.get("lifetime").and_then(|found| {
            let rule = "be whole minutes, hours or days, from 5m to 999d";
            self.text_like(&found, |text| matches(LIFETIME, text), rule, "for example, 30d")
        });
        let names = section.get("names").and_then(|found| {
            let rule = "be a DNS name in lower case, or an IP address";
            self.texts_like(&found, |text| matches(HOST, text), rule, "for example, orders.example.com")
        });
        Some(Certificates { lifetime, names })
    }

    pub(super) fn client_fields(&mut self, spec: &Section<'_>, backup: Option<&Backup>) -> ClientFields {
        if spec.get("users").is_some_and(|users| !users.items().is_empty()) {
            self.needed(spec, "authentication", "users need passwords: remove `secure: false`");
        }
        ClientFields {
            databases: spec.get("databases").map(|found| self.named_entries(&found, Self::declared_database)),
            users: spec.get("users").map(|found| self.named_entries(&found, Self::declared_user)),
            read_service: spec.get("readService").and_then(|found| self.service(&found)),
            follow: self.follow(spec, backup),
        }
    }

    pub(crate) fn named_entries<T>(
        &mut self,
        list: &Found<'_>,
        read: fn(&mut Self, &Found<'_>) -> Option<T>,
    ) -> Vec<T> {
        if !matches!(&list.node.value, Written::List(items) if items.len() <= MOST_ENTRIES) {
            let remedy = "start each entry with a dash, and create further ones in the database itself";
            self.beyond(list, &format!("be a list of at most {MOST_ENTRIES} entries"), remedy);
            return Vec::new();
        }
        let mut seen = BTreeSet::new();
        for name in list.items().iter().filter_map(|item| item.find("name")) {
            if !seen.insert(name.node.scalar()) {
                self.beyond(&name, "be listed only once", "remove one of the two entries");
            }
        }
        list.items().iter().filter_map(|item| read(self, item)).collect()
    }

    fn object_name(&mut self, section: &Section<'_>, field: &str) -> Option<String> {
        let found = self.needed(section, field, &format!("add the line \"{field}: shop\""))?;
        self.text_like(&found, |text| matches(NAME, text), "have at most 64 characters", "shorten it")
    }

    fn check_name(&mut self, section: &Section<'_>, field: &str, names: Option<NameRule>) {
        if let (Some(found), Some(names)) = (section.get(field), names)
            && found.node.scalar().is_some_and(|text| !matches(names.pattern, &text))
        {
            self.beyond(&found, names.rule, "choose another name");
        }
    }

    fn declared_database(&mut self, found: &Found<'_>) -> Option<DeclaredDatabase> {
        let fields: &[&str] = if self.profile.security.has_extensions { &["name", "extensions"] } else { &["name"] };
        let section = self.section(found, fields)?;
        let extensions = section.get("extensions").and_then(|found| self.texts(&found));
        Some(DeclaredDatabase { name: self.object_name(&section, "name")?, extensions })
    }

    fn declared_user(&mut self, found: &Found<'_>) -> Option<DeclaredUser> {
        let section = self.section(found, &["name", "database", "access", "secret", "passwordSecret"])?;
        let levels = [
            ("owner", DeclaredAccess::Owner),
            ("readWrite", DeclaredAccess::ReadWrite),
            ("readOnly", DeclaredAccess::ReadOnly),
            ("keep", DeclaredAccess::Keep),
        ];
        let name = self.object_name(&section, "name");
        let database = self.object_name(&section, "database");
        if let Some(declarations) = self.profile.security.declarations {
            self.check_name(&section, "name", declarations.user_names);
            self.check_name(&section, "database", Some(declarations.database_names));
            if let Some(found) = section.get("access")
                && found.node.scalar().is_some_and(|text| text == "keep")
            {
                let remedy = "choose one, or manage this user in the database itself";
                self.beyond(&found, "be owner, readWrite or readOnly for this database", remedy);
            }
        }
        let access = self.needed(&section, "access", "choose owner, readWrite or readOnly");
        Some(DeclaredUser {
            secret: section.get("secret").and_then(|found| self.name_of_secret(&found)),
            password_secret: section.get("passwordSecret").and_then(|found| self.name_of_secret(&found)),
            access: self.one_of(&access?, &levels)?,
            name: name?,
            database: database?,
        })
    }
}

/// Checks that each declared user has a Secret of its own.
pub(super) fn check_secret_names(reader: &mut Reader, spec: &Found<'_>, cluster: &Cluster) {
    let users = cluster.spec.features.clients.users.as_deref().unwrap_or_default();
    let mut taken: BTreeSet<String> = users.iter().filter_map(|user| user.password_secret.clone()).collect();
    for (user, found) in users.iter().zip(spec.find("users").iter().flat_map(Found::items)) {
        let secret = user.secret_name(&cluster.metadata.name);
        if !names::is_subdomain(&secret) || !taken.insert(secret) {
            reader.beyond(&found, "have a Secret of its own with a valid name", "name one in its field `secret`");
        }
    }
}

/// What the setup Job and the pilots need, unless the cluster neither generates nor declares anything.
pub(super) fn spec_of(cluster: &Cluster, parts: &PilotParts) -> Option<AccessSpec> {
    let name = &cluster.metadata.name;
    let features = &cluster.spec.features;
    let is_secure = features.secure == Some(true);
    let databases = features.clients.databases.clone().unwrap_or_default();
    let users = features.clients.users.clone().unwrap_or_default();
    let follow = features.clients.import();
    let schema = features.schema.clone();
    if !is_secure && databases.is_empty() && users.is_empty() && follow.is_none() && schema.objects().is_empty() {
        return None;
    }
    let mut mounted = parts.mounted_secrets();
    mounted.extend(cluster.database.key_file());
    let mut services = vec![name.clone()];
    services.extend(cluster.profile.has_primary.then(|| names::read_service(name)));
    services.extend(features.pooler.is_some().then(|| pooler_name(name)));
    let declarations = cluster.profile.security.declarations.filter(|_| !users.is_empty());
    let default_datacenter = declarations.and_then(|declarations| declarations.default_datacenter);
    Some(AccessSpec {
        database: cluster.profile.name.to_owned(),
        cluster: name.clone(),
        cluster_name: features.cluster_name.clone().unwrap_or_else(|| name.clone()),
        services,
        headless_service: names::members(name),
        generated: if is_secure { Generated::among(name, &mounted) } else { BTreeSet::new() },
        mesh_keys: cluster.spec.keys.is_none().then(|| names::keys(name)),
        client_tls: if features.transition.tls_mode == TlsMode::Offer { None } else { parts.client_tls.clone() },
        optional_passwords: features.transition.optional_passwords,
        certificates: features.certificates.clone().unwrap_or_default(),
        databases,
        users,
        follow,
        schema,
        data_center: default_datacenter.map(|default| parts.data_center.as_deref().unwrap_or(default).to_owned()),
        members: default_datacenter.map(|_| cluster.spec.members),
    })
}
