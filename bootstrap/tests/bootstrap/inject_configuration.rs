//! `pilot inject` on a StatefulSet that brings its own `cassandra.yaml`.

use bootstrap::inject::{Options, inject_file};

const MOUNT: &str = "{ name: conf, mountPath: /etc/cassandra/cassandra.yaml, subPath: cassandra.yaml }";

fn manifest(mount: &str, container: &str, cassandra_yaml: Option<&str>) -> String {
    let config_map = cassandra_yaml.map(|content| {
        format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{ name: conf }}\ndata: {{ cassandra.yaml: {content:?} }}\n")
    });
    format!(
        "apiVersion: apps/v1
kind: StatefulSet
metadata: {{ name: orders }}
spec:
  serviceName: orders
  template:
    spec:
      volumes: [{{ name: conf, configMap: {{ name: conf }} }}]
      containers:
        - name: db
          image: cassandra:5.0
          volumeMounts: [{{ name: data, mountPath: /var/lib/cassandra }}, {mount}]
          {container}
  volumeClaimTemplates: [{{ metadata: {{ name: data }} }}]
{}",
        config_map.unwrap_or_default()
    )
}

fn options() -> Options {
    Options { image: "registry.example/pilot:0.5.0".into(), ..Options::default() }
}

/// The notes, or the errors.
fn inject(manifest: &str, options: &Options) -> Result<String, String> {
    inject_file(manifest, "orders.yaml", options).map(|done| done.notes.join("\n")).map_err(|faults| faults.to_string())
}

#[test]
fn mounted_file_is_reported_as_the_base() {
    let env = "env: [{ name: CASSANDRA_CONF, value: /conf }]";
    for (mount, container) in
        [(MOUNT, ""), ("{ name: conf, mountPath: /etc/cassandra/ }", ""), ("{ name: conf, mountPath: /conf }", env)]
    {
        let notes = inject(&manifest(mount, container, None), &options()).expect("accepted");
        assert!(notes.contains("is the base configuration") && notes.contains("--credentials-secret"), "{notes}");
    }
}

#[test]
fn visible_authentication_or_tls_needs_its_secret() {
    let passwords = manifest(MOUNT, "", Some("authenticator:\n  class_name: PasswordAuthenticator\n"));
    let errors = inject(&passwords, &options()).expect_err("no credentials");
    assert!(errors.contains("PasswordAuthenticator") && errors.contains("--credentials-secret"), "{errors}");
    let with_secret = Options { credentials: Some("role".into()), ..options() };
    let injected = inject_file(&passwords, "orders.yaml", &with_secret).expect("accepted").after;
    assert!(injected.contains("--database-credentials=/etc/pilot/credentials"), "{injected}");

    let tls = manifest(MOUNT, "", Some("client_encryption_options: { enabled: true }"));
    assert!(inject(&tls, &options()).expect_err("no certificates").contains("--tls-secret"));
    assert!(inject(&manifest(MOUNT, "", Some("authenticator: AllowAllAuthenticator")), &options()).is_ok());
}

#[test]
fn statefulset_with_pilots_stays_upgradable() {
    let open = manifest(MOUNT, "", Some("authenticator: AllowAllAuthenticator"));
    let injected = inject_file(&open, "orders.yaml", &options()).expect("accepted").after;
    let notes = inject(&injected.replace("AllowAll", "Password"), &options()).expect("accepted");
    assert!(notes.contains("PasswordAuthenticator"), "{notes}");
}

#[test]
fn configuration_that_would_be_bypassed_is_rejected() {
    let elsewhere = "{ name: conf, mountPath: /config }";
    for container in [
        "command: [sh, -c, 'cp /config/* /etc/cassandra/ && exec docker-entrypoint.sh']",
        "env: [{ name: JVM_EXTRA_OPTS, value: '-Dcassandra.config=file:///config/cassandra.yaml' }]",
    ] {
        let errors = inject(&manifest(elsewhere, container, None), &options()).expect_err("settings would be lost");
        assert!(errors.contains("mount the finished file at /etc/cassandra/cassandra.yaml"), "{errors}");
    }
    let notes = inject(&manifest(elsewhere, "", Some("num_tokens: 4")), &options()).expect("accepted");
    assert!(notes.contains("/config/cassandra.yaml is not read"), "{notes}");
}
