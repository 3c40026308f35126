//! Backups and the CLI behind an HTTP proxy.

use super::http::{response, serve};
use super::{S3, Site, refused};
use std::io::{Write, copy};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A proxy that wants a password, and leads to one server only.
pub(crate) struct Proxy {
    address: SocketAddr,
    tunnels: Arc<AtomicUsize>,
}

impl Proxy {
    pub(crate) fn to(server: SocketAddr) -> Self {
        let tunnels = Arc::new(AtomicUsize::new(0));
        let count = tunnels.clone();
        let address = serve(move |request, mut client| {
            if request.header("proxy-authorization") != Some("Basic bWU6cEBzcw==") {
                return response(407, "", b"");
            }
            assert_eq!((request.method.as_str(), request.target), ("CONNECT", server.to_string()));
            count.fetch_add(1, Ordering::Relaxed);
            let server = TcpStream::connect(server).unwrap();
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
            let pass = |mut from: &TcpStream, mut to: &TcpStream| {
                copy(&mut from, &mut to).and_then(|_| to.shutdown(Shutdown::Write)).ok()
            };
            std::thread::scope(|scope| {
                scope.spawn(|| pass(client, &server));
                pass(&server, client);
            });
            Vec::new()
        });
        Self { address, tunnels }
    }

    pub(crate) fn url(&self) -> String {
        format!("http://me:p%40ss@{}", self.address)
    }

    pub(crate) fn tunnels(&self) -> usize {
        self.tunnels.load(Ordering::Relaxed)
    }
}

#[tokio::test]
async fn refusal_by_the_proxy_is_permanent_and_shows_no_password() {
    let server = serve(|_, _| response(500, "", b""));
    let (site, proxy) = (Site::new(S3, &format!("https://{server}")), Proxy::to(server));
    for (scheme, remedy) in [("http", "user and password"), ("socks5", "must look like")] {
        site.secret("HTTPS_PROXY", &format!("{scheme}://me:hunter2@{}", proxy.address));
        let result = site.back_up("1").await;
        assert!(!format!("{result:?}").contains("hunter2"));
        refused(result, remedy);
    }
}

#[test]
fn cli_reaches_an_exempt_server_directly_unless_the_kubeconfig_names_a_proxy() {
    let server = serve(|request, _| {
        assert_eq!(request.header("authorization"), Some("Bearer abc"));
        response(403, "", br#"{"kind": "Status", "status": "Failure", "code": 403, "message": "the API answered"}"#)
    });
    for is_in_kubeconfig in [false, true] {
        let (proxy, kubeconfig) = (Proxy::to(server), tempfile::NamedTempFile::new().unwrap());
        let config = serde_json::json!({
            "current-context": "a",
            "contexts": [{ "name": "a", "context": { "cluster": "a", "user": "a" } }],
            "users": [{ "name": "a", "user": { "token": "abc" } }],
            "clusters": [{ "name": "a", "cluster": {
                "server": format!("http://{server}"),
                "insecure-skip-tls-verify": true,
                "proxy-url": is_in_kubeconfig.then(|| proxy.url()),
            } }],
        });
        std::fs::write(&kubeconfig, config.to_string()).unwrap();
        let mut pilot = Command::new(env!("CARGO_BIN_EXE_pilot"));
        pilot.args(["status", "-n", "shop", "--kubeconfig"]).arg(kubeconfig.path());
        pilot.env("HTTPS_PROXY", format!("http://{}", proxy.address)).env("NO_PROXY", "*");
        let text = String::from_utf8(pilot.output().unwrap().stderr).unwrap();
        assert!(text.contains("the API answered"), "{text}");
        assert_eq!(proxy.tunnels() > 0, is_in_kubeconfig);
    }
}
