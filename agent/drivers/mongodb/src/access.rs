//! How the pilot logs in.

use crate::certificate::Bundle;
use crate::role;
use crate::wire::{Client, Endpoint, WireError};
use bootstrap::access::tls_mode::TlsMode;
use bson::doc;
use driver_core::credentials::Credentials;
use driver_core::transition;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// A key has at most 1024 characters, and a file may list two.
const LONGEST_KEY_FILE: u64 = 16 << 10;

/// The paths of the mounted Secrets. They are read for each connection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Access {
    pub(crate) tls: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "TlsMode::is_required")]
    pub(crate) tls_mode: TlsMode,
    /// The copy of that Secret as the local server has loaded it.
    #[serde(default)]
    pub(crate) loaded_tls: Option<PathBuf>,
    pub(crate) credentials: Option<PathBuf>,
    pub(crate) key_file: Option<PathBuf>,
    /// Whether members and clients without a password are admitted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) optional_passwords: bool,
}

/// Why a key file is of no use. It never quotes the key.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KeyError {
    #[error("cannot read the key file {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error(
        "the key file {} must hold 6 to 1024 base64 characters, or a YAML list of two such keys: \
         make one with `openssl rand -base64 756`",
        path.display()
    )]
    Content { path: PathBuf },
}

impl Access {
    /// The Secret by which other members are verified, once all of them have it.
    pub(crate) fn peer_tls(&self) -> Option<&Path> {
        if self.tls_mode == TlsMode::Offer { None } else { self.tls.as_deref() }
    }

    /// How far this member has turned TLS on.
    pub(crate) fn tls_step(&self) -> &'static str {
        transition::tls_step(self.tls.is_some(), self.tls_mode)
    }

    /// Connects without logging in. A server that has not loaded a changed Secret may accept only the last certificate.
    pub(crate) async fn open(&self, endpoint: &Endpoint) -> Result<Client, WireError> {
        // With TLS 1.3, a refused client certificate shows only in the first command.
        if let Some(last) = self.superseded_tls()
            && let Ok(mut client) = Client::open(endpoint, Some(last)).await
            && client.admin(doc! { "ping": 1 }).await.is_ok()
        {
            return Ok(client);
        }
        Client::open(endpoint, self.peer_tls()).await
    }

    fn superseded_tls(&self) -> Option<&Path> {
        let secret = self.peer_tls()?;
        let copy = self.loaded_tls.as_deref()?;
        let loaded = Bundle::read(copy).ok()?;
        (Bundle::read(secret).ok() != Some(loaded)).then_some(copy)
    }

    /// Connects as the pilot's user.
    pub(crate) async fn connect(&self, endpoint: &Endpoint) -> Result<Client, WireError> {
        let mut client = self.open(endpoint).await?;
        if let Some(secret) = &self.credentials {
            client.log_in("admin", &read_user(secret)?).await?;
        }
        Ok(client)
    }

    /// Connects as members do, with the key. That needs no stored user, and allows everything.
    pub(crate) async fn connect_as_member(&self, endpoint: &Endpoint) -> Result<Client, WireError> {
        let mut client = self.open(endpoint).await?;
        self.log_in_as_member(&mut client).await?;
        Ok(client)
    }

    pub(crate) async fn log_in_as_member(&self, client: &mut Client) -> Result<(), WireError> {
        if let Some(path) = &self.key_file {
            let password = read_key(path).map_err(|error| WireError::Denied(error.to_string()))?;
            match client.log_in("local", &Credentials { username: "__system".to_owned(), password }).await {
                // That member has no key yet, and needs no login.
                Err(WireError::Denied(_) | WireError::Server { .. }) if self.optional_passwords => {}
                result => result?,
            }
        }
        Ok(())
    }

    /// Connects as the pilot's user, or with the key if that user is refused or lacks a privilege. Only a primary can repair
    /// it, so an election or a recovery must not wait for that.
    pub(crate) async fn connect_as_either(&self, endpoint: &Endpoint) -> Result<Client, WireError> {
        match self.connect(endpoint).await {
            Ok(mut client) => {
                if self.credentials.is_none() || self.key_file.is_none() || role::is_held(&mut client).await? {
                    return Ok(client);
                }
            }
            Err(WireError::Denied(_) | WireError::Server { .. }) => {}
            Err(error) => return Err(error),
        }
        self.connect_as_member(endpoint).await
    }
}

pub(crate) fn read_user(secret: &Path) -> Result<Credentials, WireError> {
    Credentials::read(secret).map_err(|error| WireError::Denied(error.to_string()))
}

/// The first key of a key file.
pub(crate) fn read_key(path: &Path) -> Result<String, KeyError> {
    let mut text = String::new();
    let read = File::open(path).and_then(|file| file.take(LONGEST_KEY_FILE).read_to_string(&mut text));
    read.map_err(|source| KeyError::Read { path: path.to_owned(), source })?;
    first_key(&text).ok_or_else(|| KeyError::Content { path: path.to_owned() })
}

/// The server reads the file as YAML, and ignores white space within a key.
fn first_key(text: &str) -> Option<String> {
    let lines: Vec<&str> = text.lines().filter(|line| !line.trim_start().starts_with('#')).collect();
    let contents = lines.iter().filter_map(|line| line.split(" #").next());
    let compact: String = contents.flat_map(str::split_whitespace).collect();
    let mut keys = compact.split(['-', '[', ']', ',', '"', '\'', '|', '>']).filter(|key| !key.is_empty());
    let is_list = compact.starts_with(['-', '[']);
    let key = keys.next()?;
    let is_base64 = key.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | '='));
    let is_whole = is_list || keys.next().is_none();
    (is_base64 && is_whole && (6..=1024).contains(&key.len())).then(|| key.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_key_is_read_as_the_server_reads_it() {
        for text in ["abc+\n12/=\n", "# old\n- abc+12/=\n- second\n", "[\"abc+12/=\", second]", "'abc+12/='"] {
            assert_eq!(first_key(text).as_deref(), Some("abc+12/="), "{text}");
        }
        assert_eq!(first_key("- abc+12/= # old\n- second # new\n").as_deref(), Some("abc+12/="));
        for text in ["", "short", "secret-with-dashes", "under_score"] {
            assert_eq!(first_key(text), None, "{text}");
        }
    }

    #[test]
    fn loaded_certificate_is_tried_only_while_the_secret_differs() {
        let folder = tempfile::tempdir().unwrap();
        let secret = folder.path();
        let copy = secret.join(crate::certificate::LOADED);
        for name in ["tls.crt", "tls.key", "ca.crt"] {
            std::fs::write(secret.join(name), name).unwrap();
        }
        let access = Access { tls: Some(secret.to_owned()), loaded_tls: Some(copy.clone()), ..Access::default() };
        assert_eq!(access.superseded_tls(), None);
        Bundle::read(secret).unwrap().mark_loaded(secret).unwrap();
        assert_eq!(access.superseded_tls(), None);
        std::fs::write(secret.join("ca.crt"), "another authority").unwrap();
        assert_eq!(access.superseded_tls(), Some(copy.as_path()));
        std::fs::remove_file(secret.join("tls.key")).unwrap();
        assert_eq!(access.superseded_tls(), Some(copy.as_path()));
    }
}
