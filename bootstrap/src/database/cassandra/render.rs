//! What a `CassandraCluster` adds to the rendered objects: `driver.yaml`, Secrets, datacenter and rack.

use super::spec::{Racks, Spec};
use super::tls::{PlainText, Tls};
use super::{PROFILE, ring};
use crate::access::schema::DeclaredSchema;
use crate::manifest::print::{self, PrintError};
use crate::manifest::tree::{Map, map};
use crate::pod::{self, PilotParts, Rack};
use crate::resource::access::ClientFields;
use crate::resource::{self, Cluster, DatabaseSpec, Pool, Quantity, SharedSpec, Storage};

impl Spec {
    /// `heap`, or the default for the memory limit.
    fn heap_size(&self) -> Option<String> {
        let limit = || self.resources.limits.as_ref()?.memory.as_ref();
        self.heap.as_ref().map(Quantity::to_string).or_else(|| limit().map(usual_heap))
    }
}

impl DatabaseSpec for Spec {
    fn shared(&self) -> SharedSpec {
        let spread = self.spread.unwrap_or_default();
        SharedSpec {
            members: self.members,
            version: self.version.clone(),
            image: self.image.clone(),
            resources: self.resources.clone(),
            grace: self.grace,
            pools: self.racks.iter().flatten().map(Pool::from).collect(),
            spread: resource::Spread { nodes: spread.nodes, zones: spread.zones },
            clients: ClientFields { users: self.users.clone(), ..ClientFields::default() },
            schema: DeclaredSchema {
                keyspaces: self.keyspaces.clone().unwrap_or_default(),
                ..DeclaredSchema::default()
            },
            ring: self.ring.clone(),
            ..self.shared.clone()
        }
    }

    fn driver_settings(&self, _: &Cluster) -> Result<Map, PrintError> {
        let mut driver = map! {
            "run": map! { "image": map! { "conf": "/etc/cassandra" } },
            "volume": PROFILE.data_dir,
            "config": format!("{}/config", pod::RUN_AT),
        };
        if let Some(heap) = self.heap_size() {
            driver.set("heap", heap);
        }
        if let Some(authentication) = &self.authentication {
            driver.set("credentials", pod::CREDENTIALS_AT);
            if authentication.superuser.is_some() {
                driver.set("superuser", pod::SUPERUSER_AT);
            }
        }
        if let Some(tls) = self.tls.as_ref().and_then(driver_tls) {
            driver.set("tls", tls);
        }
        if let Some(settings) = self.settings.as_ref().filter(|settings| !settings.is_empty()) {
            driver.set("overrides", print::document(settings)?);
        }
        if let Some(options) = &self.jvm_options {
            driver.set("jvm_options", options.clone());
        }
        if let Some(section) = &self.ring {
            driver.set("ring", ring::driver_section(section));
        }
        Ok(driver)
    }

    fn driver_comment(&self) -> &'static str {
        "How Cassandra is run. `overrides` is merged over the image's cassandra.yaml and the pilot's defaults. A change is read\n\
         when a pilot starts and takes effect at the database's next start."
    }

    fn restart_on(&self) -> Map {
        Map::default()
            .with("heap", self.heap.as_ref().map(Quantity::to_string))
            .with("jvmOptions", self.jvm_options.clone().filter(|options| !options.is_empty()))
            .with("settings", self.settings.clone().filter(|settings| !settings.is_empty()))
            .with("tls", self.tls.as_ref().and_then(driver_tls))
    }

    fn second_volume(&self) -> Option<(&'static str, &Storage)> {
        Some(("commitlog", self.commit_log.as_ref()?))
    }

    fn configure(&self, parts: &mut PilotParts) {
        if let Some(authentication) = &self.authentication {
            parts.credentials = Some(authentication.secret.clone());
            parts.superuser = authentication.superuser.clone();
        }
        if let Some(tls) = &self.tls {
            parts.client_tls = tls.client.as_ref().map(|client| client.secret.clone());
            parts.internode_tls = tls.internode.as_ref().map(|internode| internode.secret.clone());
        }
        parts.data_center = self.data_center.clone();
        let first_rack = self.racks.iter().flatten().next().map(|rack| &rack.name);
        parts.rack = match self.spread.and_then(|spread| spread.racks) {
            Some(Racks::Zones) => Some(Rack::Zone),
            Some(Racks::One) | None => first_rack.or(self.rack.as_ref()).cloned().map(Rack::Named),
        };
    }
}

/// The `tls` section of `driver.yaml`.
fn driver_tls(tls: &Tls) -> Option<Map> {
    let client = tls.client.as_ref().map(|client| {
        map! { "secret": pod::CLIENT_TLS_AT }
            .with("optional", client.optional)
            .with("require_client_certificate", client.require_client_certificate)
    });
    let internode = tls.internode.as_ref().map(|internode| {
        map! { "secret": pod::INTERNODE_TLS_AT }.with("plain_text", internode.plain_text.map(PlainText::word))
    });
    (client.is_some() || internode.is_some())
        .then(|| map! { "folder": pod::TLS_AT }.with("client", client).with("internode", internode))
}

/// The heap for a memory limit: half of it, up to 31 GiB, which is Cassandra 5.0's own rule.
fn usual_heap(limit: &Quantity) -> String {
    let mebibytes = limit.units() >> 20;
    let heap = (mebibytes / 2).clamp(1, 31 << 10);
    if heap.is_multiple_of(1024) { format!("{}G", heap / 1024) } else { format!("{heap}M") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heap_goes_by_the_memory_limit() {
        for (limit, heap) in [
            ("1Gi", "512M"),
            ("2Gi", "1G"),
            ("4Gi", "2G"),
            ("8Gi", "4G"),
            ("32Gi", "16G"),
            ("256Gi", "31G"),
            ("1M", "1M"),
        ] {
            assert_eq!(usual_heap(&Quantity::parse(limit).unwrap()), heap, "{limit}");
        }
    }
}
