//! `pilot image --push`, against Debian's `docker-registry` on loopback.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{fs, thread};

/// The user `ci` with the password `secret`.
const USERS: &str = "ci:$2b$04$CPneGRDi3VlLD/WD4HgapO2ozC2RSEdjCH0.Ods6w/x3sNFOpUKGe\n";

struct Registry(Child);

impl Drop for Registry {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

/// The header of a static program for x86-64.
fn program() -> Vec<u8> {
    let mut bytes = vec![0; 64];
    bytes[..7].copy_from_slice(b"\x7fELF\x02\x01\x01");
    bytes[18] = 62;
    bytes
}

#[test]
#[ignore = "slow: cargo e2e --shard registry"]
fn registry_gets_the_archives_image_only_with_trust_and_a_login() {
    let home = tempfile::tempdir().unwrap();
    let write = |name: &str, content: &[u8]| fs::write(home.path().join(name), content).unwrap();
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let certified = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    write("tls.crt", certified.cert.pem().as_bytes());
    write("tls.key", certified.signing_key.serialize_pem().as_bytes());
    write("other.crt", rcgen::generate_simple_self_signed([]).unwrap().cert.pem().as_bytes());
    write("users", USERS.as_bytes());
    write("program", &program());
    let settings = json!({
        "version": "0.1",
        "storage": { "filesystem": { "rootdirectory": home.path() } },
        "auth": { "htpasswd": { "realm": "test", "path": "users" } },
        "http": { "addr": address, "tls": { "certificate": "tls.crt", "key": "tls.key" } },
    });
    write("registry.yml", settings.to_string().as_bytes());
    let mut serve = Command::new("docker-registry");
    serve.args(["serve", "registry.yml"]).current_dir(&home).stdout(Stdio::null()).stderr(Stdio::null());
    let Ok(mut registry) = serve.spawn().map(Registry) else {
        return summary::missing_tool("pushing an image", "docker-registry is not in PATH");
    };
    while TcpStream::connect(&address).is_err() {
        assert_eq!(registry.0.try_wait().unwrap(), None, "the registry has exited");
        thread::sleep(Duration::from_millis(50));
    }
    let image = |flag: &str, ca: &str, login: &str| {
        write(
            "config.json",
            json!({ "auths": { &address: { "auth": BASE64_STANDARD.encode(login) } } }).to_string().as_bytes(),
        );
        let mut pilot = Command::new(env!("CARGO_BIN_EXE_pilot"));
        pilot.args(["image", &format!("{address}/pilot:1"), "--program=program", flag]).current_dir(&home);
        pilot.env_clear().env("DOCKER_CONFIG", home.path()).env("SSL_CERT_FILE", ca).status().unwrap().success()
    };
    assert!(!image("--push", "other.crt", "ci:secret"));
    assert!(!image("--push", "tls.crt", "ci:wrong"));
    assert!(image("--push", "tls.crt", "ci:secret"));
    assert!(image("--output=image.tar", "", ""));
    let tag = home.path().join("docker/registry/v2/repositories/pilot/_manifests/tags/1/current/link");
    let archive = fs::read(home.path().join("image.tar")).unwrap();
    assert!(String::from_utf8_lossy(&archive).contains(&fs::read_to_string(tag).unwrap()));
}
