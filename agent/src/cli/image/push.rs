//! `pilot image --push`.

use anyhow::Context;
use docker_credential::{CredentialRetrievalError, DockerCredential};
use http::HeaderValue;
use oci_client::client::{ClientConfig, ClientProtocol};
use oci_client::manifest::OCI_IMAGE_MEDIA_TYPE;
use oci_client::secrets::RegistryAuth;
use oci_client::{Client, Reference, RegistryOperation};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Read;
use std::time::Duration;

const AZURE_DOMAINS: [&str; 3] = [".azurecr.io", ".azurecr.cn", ".azurecr.us"];
/// Azure's registry takes the token of `az acr login` as this user's password.
const AZURE_TOKEN_USER: &str = "00000000-0000-0000-0000-000000000000";

/// Sends an image archive to the registry in its name. Returns the manifest's digest.
pub(super) async fn send(archive: &[u8], name: &str, plain_http: bool) -> anyhow::Result<String> {
    let (digest, mut blobs) = unpack(archive)?;
    let manifest = blobs.remove(&digest).context("the image has no manifest")?;
    let reference: Reference = name.parse()?;
    // This fails only if a provider is installed already.
    drop(driver_core::tls::mounted::provider().install_default());
    let client = Client::try_from(ClientConfig {
        protocol: if plain_http { ClientProtocol::Http } else { ClientProtocol::Https },
        connect_timeout: Some(Duration::from_secs(15)),
        read_timeout: Some(Duration::from_secs(600)),
        // Several registries refuse an upload in chunks.
        use_monolithic_push: true,
        ..ClientConfig::default()
    })?;
    let registry = reference.registry();
    let login = stored_login(registry)?;
    let push = async {
        client.auth(&reference, &login, RegistryOperation::Push).await?;
        for (digest, blob) in blobs {
            eprintln!("sending {} to {registry}", crate::cli::output::text::bytes(blob.len() as u64));
            client.push_blob(&reference, blob, &digest).await?;
        }
        client.push_manifest_raw(&reference, manifest, HeaderValue::from_static(OCI_IMAGE_MEDIA_TYPE)).await
    };
    let remedy = format!("check the name and `docker login {registry}`, and pass --plain-http only if it has no TLS");
    push.await.with_context(|| format!("cannot push {name} ({remedy})"))?;
    Ok(digest)
}

/// The manifest's digest, and all blobs by theirs.
fn unpack(archive: &[u8]) -> anyhow::Result<(String, BTreeMap<String, Vec<u8>>)> {
    let mut index = Value::Null;
    let mut blobs = BTreeMap::new();
    for entry in tar::Archive::new(archive).entries()? {
        let mut entry = entry?;
        let path = entry.path()?.display().to_string();
        if path == "index.json" {
            index = serde_json::from_reader(entry)?;
        } else if let Some(hash) = path.strip_prefix("blobs/sha256/") {
            entry.read_to_end(blobs.entry(format!("sha256:{hash}")).or_default())?;
        }
    }
    Ok((index["manifests"][0]["digest"].as_str().context("the image has no index")?.to_owned(), blobs))
}

fn stored_login(registry: &str) -> anyhow::Result<RegistryAuth> {
    let server = if registry == "docker.io" { "https://index.docker.io/v1/" } else { registry };
    match docker_credential::get_credential(server).or_else(|_| docker_credential::get_podman_credential(server)) {
        Ok(DockerCredential::UsernamePassword(name, password)) => Ok(RegistryAuth::Basic(name, password)),
        Ok(DockerCredential::IdentityToken(token)) => token_login(registry, token),
        Err(error) => {
            if matches!(
                error,
                CredentialRetrievalError::HelperCommunicationError | CredentialRetrievalError::HelperFailure { .. }
            ) {
                eprintln!("pilot: the credential helper has no login for {registry}, so none is sent");
            }
            Ok(RegistryAuth::Anonymous)
        }
    }
}

fn token_login(registry: &str, token: String) -> anyhow::Result<RegistryAuth> {
    anyhow::ensure!(
        AZURE_DOMAINS.iter().any(|domain| registry.ends_with(domain)),
        "the login for {registry} is an identity token: log in with a user name and a password or access token"
    );
    Ok(RegistryAuth::Basic(AZURE_TOKEN_USER.to_owned(), token))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identity_token_is_a_password_only_on_azure() {
        let login = token_login("shop.azurecr.io", "token".to_owned()).unwrap();
        assert!(matches!(login, RegistryAuth::Basic(user, secret) if user == AZURE_TOKEN_USER && secret == "token"));
        assert!(token_login("registry.example", "token".to_owned()).is_err());
    }
}
