//! Starts the storage servers that `.ci/fetch` installs.

use super::http::{response, serve};
use super::{PASSWORD, Site, USER};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ring::hmac;
use serde_json::json;
use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, SystemTime};

/// A running server with the bucket `backups`. It is killed when this is dropped.
pub(crate) struct Server {
    process: Child,
    folder: tempfile::TempDir,
    pub(crate) address: SocketAddr,
    endpoint: String,
    /// Files that the server makes outside its directory.
    leftovers: Vec<String>,
}

/// The command of an installed server, in a new directory with a certificate for 127.0.0.1.
fn prepare(name: &str) -> Option<(Command, tempfile::TempDir)> {
    let found = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../.ci/fetch")).arg(name).output().unwrap();
    if !found.status.success() {
        summary::missing_tool(&format!("backups on {name}"), &String::from_utf8_lossy(&found.stderr));
        return None;
    }
    let folder = tempfile::tempdir().unwrap();
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    fs::write(folder.path().join("public.crt"), identity.cert.pem()).unwrap();
    fs::write(folder.path().join("private.key"), identity.signing_key.serialize_pem()).unwrap();
    let log = fs::File::create(folder.path().join("log")).unwrap();
    let mut command = Command::new(String::from_utf8(found.stdout).unwrap().trim());
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).env("HOME", folder.path());
    command.current_dir(&folder).stdout(log.try_clone().unwrap()).stderr(log);
    Some((command, folder))
}

fn free_addresses<const N: usize>() -> [SocketAddr; N] {
    [(); N].map(|()| TcpListener::bind("127.0.0.1:0").unwrap()).map(|listener| listener.local_addr().unwrap())
}

fn azure_key() -> String {
    BASE64_STANDARD.encode(PASSWORD)
}

impl Server {
    fn spawn(mut command: Command, folder: tempfile::TempDir, address: SocketAddr, endpoint: String) -> Self {
        Self { process: command.spawn().unwrap(), folder, address, endpoint, leftovers: Vec::new() }
    }

    /// MinIO over TLS, with the KMS key `backups`.
    pub(crate) fn minio(has_object_lock: bool) -> Option<Self> {
        let ((mut command, folder), [address]) = (prepare("minio")?, free_addresses());
        command.args(["server", "--quiet", "--address", &address.to_string(), "--certs-dir", ".", "data"]);
        command.envs([("MINIO_ROOT_USER", USER), ("MINIO_ROOT_PASSWORD", PASSWORD)]);
        command.envs([("MINIO_UPDATE", "off"), ("MINIO_BROWSER", "off")]);
        command.env("MINIO_KMS_SECRET_KEY", format!("backups:{}", BASE64_STANDARD.encode([7; 32])));
        let server = Self::spawn(command, folder, address, format!("https://{address}"));
        let lock = format!("x-amz-bucket-object-lock-enabled: {has_object_lock}");
        server.wait_for(|| server.s3("PUT", "", &[&lock], ""));
        Some(server)
    }

    /// SeaweedFS over TLS.
    pub(crate) fn seaweedfs() -> Option<Self> {
        let ((mut command, folder), addresses) = (prepare("seaweedfs")?, free_addresses::<8>());
        let credentials = json!([{ "accessKey": USER, "secretKey": PASSWORD }]);
        let users = json!({ "identities": [{ "name": USER, "credentials": credentials, "actions": ["Admin"] }] });
        fs::write(folder.path().join("users.json"), users.to_string()).unwrap();
        command.args(["server", "-ip=127.0.0.1", "-dir=.", "-master.telemetry=false", "-master.peers=none"]);
        command.args(["-master.volumeSizeLimitMB=64", "-volume.max=20", "-volume.minFreeSpace=0"]);
        command.args(["-s3", "-s3.config=users.json", "-s3.cert.file=public.crt", "-s3.key.file=private.key"]);
        command.args(["-s3.port.iceberg=0", "-s3.localSocket=s3.sock"]);
        command.arg(format!("-filer.localSocket={}/filer.sock", folder.path().display()));
        let mut sockets = Vec::new();
        for (part, ports) in ["s3", "master", "volume", "filer"].iter().zip(addresses.chunks(2)) {
            command.arg(format!("-{part}.port={}", ports[0].port()));
            command.arg(format!("-{part}.port.grpc={}", ports[1].port()));
            sockets.push(format!("/tmp/seaweedfs-{part}-grpc-{}.sock", ports[1].port()));
        }
        let address = addresses[0];
        let mut server = Self::spawn(command, folder, address, format!("https://{address}"));
        server.leftovers = sockets;
        server.wait_for(|| server.s3("PUT", "", &[], ""));
        server.wait_for(|| server.s3("PUT", "/ready", &[], "yes"));
        Some(server)
    }

    /// Azure's emulator, over TLS.
    pub(crate) fn azurite() -> Option<Self> {
        let ((mut command, folder), [address]) = (prepare("azurite")?, free_addresses());
        command.args(["--disableTelemetry", "--skipApiVersionCheck", "--inMemoryPersistence", "--silent"]);
        command.args(["--cert=public.crt", "--key=private.key", "--blobHost=127.0.0.1"]);
        command
            .arg(format!("--blobPort={}", address.port()))
            .env("AZURITE_ACCOUNTS", format!("{USER}:{}", azure_key()));
        let server = Self::spawn(command, folder, address, format!("https://{address}/{USER}"));
        server.wait_for(|| server.azure("PUT", "", &[("restype", "container")], None));
        Some(server)
    }

    /// Google's emulator. It takes XML uploads only at signed URLs and answers them without an ETag, so a relay adds both.
    pub(crate) fn fake_gcs() -> Option<Self> {
        let ((mut command, folder), [address]) = (prepare("fake-gcs-server")?, free_addresses());
        let relay = serve(move |request, _| {
            let query = if request.method == "PUT" { "?X-Goog-Algorithm=none" } else { "" };
            let mut head = format!("{} {}{query} HTTP/1.0\r\n", request.method, request.target);
            head.extend(request.headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")));
            let (mut stream, mut answer) = (TcpStream::connect(address).unwrap(), Vec::new());
            stream.write_all(&[head.as_bytes(), b"\r\n", &request.body].concat()).unwrap();
            stream.read_to_end(&mut answer).unwrap();
            if request.method == "PUT" && answer.starts_with(b"HTTP/1.0 200") { response(200, "", b"") } else { answer }
        });
        fs::create_dir_all(folder.path().join("data/backups")).unwrap();
        command.args(["-scheme=http", "-host=127.0.0.1", "-backend=memory", "-data=data"]);
        command.args([format!("-port={}", address.port()), format!("-public-host={relay}")]);
        let server = Self::spawn(command, folder, address, format!("http://{relay}"));
        server.wait_for(|| server.curl(&[format!("http://{address}/storage/v1/b/backups")]));
        Some(server)
    }

    /// A member that backs up to this server.
    pub(crate) fn site(&self, destination: &'static str) -> Site {
        let site = Site::new(destination, &self.endpoint);
        site.secret("ca.crt", &fs::read_to_string(self.folder.path().join("public.crt")).unwrap());
        site.secret("AZURE_STORAGE_ACCOUNT_NAME", USER);
        site.secret("AZURE_STORAGE_ACCOUNT_KEY", &azure_key());
        site
    }

    /// Sends a request to the S3 bucket, and returns the response with its headers.
    pub(crate) fn s3(&self, method: &str, path: &str, headers: &[&str], body: &str) -> Result<String, String> {
        let digest = hex::encode(ring::digest::digest(&ring::digest::SHA256, body.as_bytes()));
        let (user, digest) = (format!("{USER}:{PASSWORD}"), format!("x-amz-content-sha256: {digest}"));
        let url = format!("{}/backups{path}", self.endpoint);
        let mut arguments = vec!["--aws-sigv4", "aws:amz:us-east-1:s3", "-u", &user, "-H", &digest, "-X", method, &url];
        arguments.extend(headers.iter().flat_map(|header| ["-H", header]));
        if !body.is_empty() {
            arguments.extend(["-H", "content-type: application/octet-stream", "--data-binary", body]);
        }
        self.curl(&arguments)
    }

    /// Sends a request to the Azure container. The query must be sorted.
    pub(crate) fn azure(
        &self,
        method: &str,
        path: &str,
        query: &[(&str, &str)],
        tier: Option<&str>,
    ) -> Result<String, String> {
        let mut headers = Vec::from_iter(tier.map(|tier| format!("x-ms-access-tier:{tier}")));
        headers.push(format!("x-ms-date:{}", humantime::format_rfc3339_seconds(SystemTime::now())));
        headers.push("x-ms-version:2023-11-03".to_owned());
        let mut signed = format!("{method}{}{}\n/{USER}/{USER}/backups{path}", "\n".repeat(12), headers.join("\n"));
        signed.extend(query.iter().map(|(name, value)| format!("\n{name}:{value}")));
        let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, PASSWORD.as_bytes()), signed.as_bytes());
        headers.push(format!("authorization: SharedKey {USER}:{}", BASE64_STANDARD.encode(signature)));
        let query: Vec<String> = query.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let url = format!("{}/backups{path}?{}", self.endpoint, query.join("&"));
        let mut arguments = vec!["-X", method, &url];
        arguments.extend(headers.iter().flat_map(|header| ["-H", header.as_str()]));
        self.curl(&arguments)
    }

    fn curl(&self, arguments: &[impl AsRef<std::ffi::OsStr>]) -> Result<String, String> {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--include", "--fail-with-body", "--noproxy", "*", "--cacert", "public.crt"]);
        let output = curl.args(arguments).current_dir(&self.folder).output().expect("curl is installed");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    fn wait_for(&self, request: impl Fn() -> Result<String, String>) {
        let mut error = String::new();
        for _ in 0..240 {
            let Err(text) = request() else { return };
            error = text;
            std::thread::sleep(Duration::from_millis(500));
        }
        panic!("the server did not start: {error}\n{}", fs::read_to_string(self.folder.path().join("log")).unwrap());
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.process.kill().and_then(|()| self.process.wait()).unwrap();
        for path in &self.leftovers {
            fs::remove_file(path).ok();
        }
    }
}
