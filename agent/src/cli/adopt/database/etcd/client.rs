//! One HTTP connection to a member's client port. `kubectl port-forward` may exit when a connection ends.

use anyhow::bail;
use driver_core::http1;
use driver_core::tls::connect::{Connected, connect};
use driver_core::tls::mounted::Mounted;
use hyper::{Request, header};
use serde_json::Value;
use std::net::SocketAddr;

const LONGEST_ANSWER: usize = 1 << 20;

pub(super) struct Client {
    connection: http1::Connection,
    host: String,
    /// The member's certificate, which is empty without TLS.
    pub(super) certificate: Vec<u8>,
}

impl Client {
    pub(super) async fn connect(address: SocketAddr, host: String, tls: Option<&Mounted>) -> anyhow::Result<Self> {
        let mut certificate = Vec::new();
        let connection = match tls {
            None => http1::Connection::plain(address).await?,
            Some(secret) => {
                let Connected::Encrypted(stream) = connect(address, secret).await? else {
                    bail!("it does not use TLS")
                };
                if let Some([first, ..]) = stream.get_ref().1.peer_certificates() {
                    certificate = first.to_vec();
                }
                http1::Connection::encrypted(stream).await?
            }
        };
        Ok(Self { connection, host, certificate })
    }

    pub(super) async fn get(&mut self, path: &str) -> anyhow::Result<Value> {
        self.send(Request::get(path), String::new()).await
    }

    /// A call of the JSON gateway. The answer to a refused one has a `message`.
    pub(super) async fn call(&mut self, path: &str, token: Option<&str>, body: Value) -> anyhow::Result<Value> {
        let mut request = Request::post(format!("/v3/{path}"));
        if let Some(token) = token {
            request = request.header(header::AUTHORIZATION, token);
        }
        self.send(request, body.to_string()).await
    }

    async fn send(&mut self, request: http::request::Builder, body: String) -> anyhow::Result<Value> {
        let request = request.header(header::HOST, &self.host).body(body)?;
        let (_, bytes) = self.connection.exchange(request, LONGEST_ANSWER).await?;
        match serde_json::from_slice(&bytes) {
            Ok(answer) => Ok(answer),
            Err(_) => bail!("it answered: {:.200}", String::from_utf8_lossy(&bytes).trim()),
        }
    }
}
