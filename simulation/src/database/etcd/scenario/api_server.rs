//! A real `kube-apiserver` as the client. It is not the API server that the pilots use.

use super::lines::KUBE_APISERVER;
use super::{Etcd, WITHIN, await_clean, eventually, items, operations};
use crate::database::etcd::{ENTRY, addresses};
use crate::sandbox::certificates::Authority;
use crate::sandbox::client::{ClientTls, Rest, WriterSettings};
use crate::sandbox::engine::{MARK, PodsReader, Sandbox, get};
use crate::scenario::sandbox::{Stage, StoryError, failed, must, voters};
use http::Method;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::error::Error;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;

const NAME: &str = "kubernetes.test";
const OBJECTS: &str = "/api/v1/namespaces/default/configmaps";
const CREATE_EVERY: Duration = Duration::from_millis(100);
const CREATE_WITHIN: Duration = Duration::from_secs(10);

/// The names of the objects whose creation was acknowledged.
type Created = RefCell<BTreeSet<String>>;

/// Objects are created throughout a scale-out, a rolling restart and a lost volume. None may be missing afterwards.
pub(super) async fn loses_no_object(stage: &mut Stage) -> Result<(), StoryError> {
    await_clean(stage).await?;
    let host = addresses::spare(stage.sandbox.options().octet, 100);
    let service = SocketAddr::new(host, ENTRY.client_port);
    let listener = TcpListener::bind(service).await.map_err(failed)?;
    // Dropping the set ends the task.
    let mut forwarding = JoinSet::new();
    forwarding.spawn(forward(listener, stage.sandbox.pods_reader()));
    let (mut process, client) = start(&stage.sandbox, service).map_err(failed)?;

    let (created, begun) = (Created::default(), Instant::now());
    tokio::select! {
        result = operate(stage, &created) => result?,
        () = create_objects(&client, &created) => {}
        status = process.wait() => return Err(failed(format!("kube-apiserver exited: {status:?}"))),
    }
    let list = eventually(async || client.ask(Method::GET, OBJECTS, Value::Null).await.map_err(failed)).await?;
    let names = items(&list["items"]).iter().filter_map(|object| object["metadata"]["name"].as_str());
    let found: BTreeSet<String> = names.map(str::to_owned).collect();
    let created = created.into_inner();
    let missing: Vec<&String> = created.difference(&found).collect();
    must(missing.is_empty(), format!("acknowledged objects are missing: {missing:?}"))?;
    let seen = format!("{} ConfigMaps acknowledged, 0 missing", created.len());
    stage.evidence.step("kube-apiserver as the client", begun.elapsed(), None, seen);
    Ok(())
}

async fn operate(stage: &mut Stage, created: &Created) -> Result<(), StoryError> {
    await_more(stage, created).await?;
    operations::scale(stage, 4).await?;
    await_more(stage, created).await?;
    voters::operations::rolling_restart::<Etcd>(stage).await?;
    await_more(stage, created).await?;
    voters::operations::lost_volume::<Etcd>(stage).await?;
    await_more(stage, created).await
}

async fn await_more(stage: &Stage, created: &Created) -> Result<(), StoryError> {
    let enough = created.borrow().len() + 10;
    let has_enough = || std::future::ready(created.borrow().len() >= enough);
    stage.until_true("kube-apiserver to accept objects", WITHIN, has_enough).await
}

async fn create_objects(client: &Rest, created: &Created) {
    for number in 0..u32::MAX {
        tokio::time::sleep(CREATE_EVERY).await;
        let name = format!("row-{number}");
        let answer = client.send(Method::POST, OBJECTS, json!({ "metadata": { "name": name } }), CREATE_WITHIN).await;
        if answer.is_ok_and(|(status, _)| status.is_success()) {
            created.borrow_mut().insert(name);
        }
    }
}

/// Starts the API server on the address of the Service, and returns a client with a certificate that it accepts.
fn start(sandbox: &Sandbox, service: SocketAddr) -> Result<(Child, Rest), Box<dyn Error>> {
    let program = std::env::var_os(KUBE_APISERVER).ok_or_else(|| format!("{KUBE_APISERVER} is not set"))?;
    let layout = &sandbox.options().layout;
    let directory = layout.root().join("kube-apiserver");
    let secret = Authority::new("kube-apiserver")?.issue(NAME)?;
    secret.mount(&directory)?;
    let key = rcgen::KeyPair::generate()?;
    fs::write(directory.join("accounts.key"), key.serialize_pem())?;
    fs::write(directory.join("accounts.pub"), key.public_key_pem())?;
    let address = SocketAddr::new(service.ip(), 6443);
    let mut command = Command::new(std::path::absolute(program)?);
    command.current_dir(&directory).env_clear().env(MARK, layout.root()).kill_on_drop(true);
    command.stderr(File::create(layout.log("kube", "apiserver"))?);
    command.args([
        format!("--etcd-servers=http://{service}"),
        format!("--bind-address={}", address.ip()),
        format!("--advertise-address={}", address.ip()),
        format!("--secure-port={}", address.port()),
        format!("--service-account-issuer=https://{NAME}"),
    ]);
    command.args([
        "--tls-cert-file=tls.crt",
        "--tls-private-key-file=tls.key",
        "--client-ca-file=ca.crt",
        "--anonymous-auth=false",
        "--authorization-mode=AlwaysAllow",
        "--service-account-key-file=accounts.pub",
        "--service-account-signing-key-file=accounts.key",
        "--service-cluster-ip-range=10.0.0.0/24",
        // A loopback address cannot be an endpoint.
        "--endpoint-reconciler-type=none",
        // The final list must come from etcd.
        "--watch-cache=false",
    ]);
    let tls = Some(ClientTls { secret, server: NAME.to_owned() });
    Ok((command.spawn()?, Rest::new(&[address], &WriterSettings { tls, ..WriterSettings::default() })))
}

/// Acts as the client Service: each connection goes to a ready pod.
async fn forward(listener: TcpListener, pods: PodsReader) {
    let mut connections = JoinSet::new();
    while let Ok((mut client, _)) = listener.accept().await {
        let pods = pods.clone();
        connections.spawn(async move {
            let mut member = connect_to_ready(&pods).await?;
            tokio::io::copy_bidirectional(&mut client, &mut member).await.ok()
        });
    }
}

async fn connect_to_ready(pods: &PodsReader) -> Option<TcpStream> {
    let mut pods = pods.read();
    pods.sort_by_cached_key(|_| rand::random::<u32>());
    for pod in pods {
        if !pod.terminating
            && get(pod.address, "/readyz").await.is_some()
            && let Ok(stream) = TcpStream::connect((pod.address, ENTRY.client_port)).await
        {
            return Some(stream);
        }
    }
    None
}
