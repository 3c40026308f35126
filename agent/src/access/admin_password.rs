//! Follows the administrator's Secret in a database that changes a password only for a client that knows the last one.
//!
//! The last login that worked is kept on the volume, encrypted with the mesh key, so a change is also applied after a restart.
//! A pilot whose Secret is outdated cannot log in with either password, and so cannot bring the old one back.

use crate::keyring::{Fingerprint, KeyRing, MeshKey, Purpose};
use driver_core::accounts::{AccountError, PasswordDriver};
use driver_core::credentials::Credentials;
use driver_core::member::unblocked;
use driver_core::volume::Volume;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use std::net::IpAddr;
use std::path::{Path, PathBuf};

const FILE: &str = "admin-login.state";

#[derive(Debug, thiserror::Error)]
#[error(
    "the database refuses it, and the pilots know no working password of that user: put the working login back into the Secret"
)]
struct Refused;

/// What one pilot knows.
pub(crate) struct AdminPassword {
    directory: PathBuf,
    /// The Secret and the mesh key for which nothing is left to do.
    settled: Option<(Credentials, Fingerprint)>,
}

impl AdminPassword {
    pub(crate) fn new(state_directory: &Path) -> Self {
        Self { directory: state_directory.to_owned(), settled: None }
    }

    /// Returns whether the database accepts the Secret. It logs in only until that is so.
    pub(crate) async fn follow(
        &mut self,
        driver: &dyn PasswordDriver,
        address: IpAddr,
        keys: &KeyRing,
    ) -> Result<bool, AccountError> {
        let Some(secret) = driver.admin_secret() else { return Ok(true) };
        let wanted = Credentials::read(secret)?;
        let state = Some((wanted.clone(), keys.primary().fingerprint()));
        if self.settled == state {
            return Ok(true);
        }
        let stored =
            unblocked(self.directory.clone(), |directory| Volume::new(directory).read(&directory.join(FILE), 4096))
                .await;
        let last = stored.ok().and_then(|bytes| decrypt(keys, &bytes));
        if last.as_ref() != Some(&wanted) && !driver.accepts(address, &wanted).await? {
            // The Secret has never worked, so the user may be managing this account without it.
            let Some(last) = last else { return Ok(false) };
            if last.username != wanted.username || !driver.accepts(address, &last).await? {
                return Err(Refused.into());
            }
            driver.change_password(address, &last, &wanted.password).await?;
            tracing::info!("set the administrator's password from its Secret");
        }
        let bytes = encrypt(keys.primary(), &wanted).unwrap_or_default();
        unblocked(self.directory.clone(), move |directory| {
            Volume::new(directory).replace(&directory.join(FILE), &bytes, 0o600)
        })
        .await?;
        self.settled = state;
        Ok(true)
    }
}

/// The context keeps this key apart from those of the control connections.
fn cipher(key: &MeshKey) -> Option<LessSafeKey> {
    let derived = key.derive(Purpose::Stream, &[b"state file", FILE.as_bytes(), b"1"]);
    UnboundKey::new(&CHACHA20_POLY1305, derived.bytes()).ok().map(LessSafeKey::new)
}

/// The key's fingerprint, a nonce, and the encrypted name and password on two lines.
fn encrypt(key: &MeshKey, login: &Credentials) -> Option<Vec<u8>> {
    let nonce: [u8; NONCE_LEN] = rand::random();
    let mut content = format!("{}\n{}", login.username, login.password).into_bytes();
    cipher(key)?.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut content).ok()?;
    Some([key.fingerprint().0.as_slice(), &nonce, &content].concat())
}

fn decrypt(keys: &KeyRing, bytes: &[u8]) -> Option<Credentials> {
    let (fingerprint, rest) = bytes.split_first_chunk()?;
    let (nonce, content) = rest.split_first_chunk()?;
    let mut content = content.to_vec();
    let cipher = cipher(keys.find(Fingerprint(*fingerprint))?)?;
    let plain = cipher.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut content).ok()?;
    let (username, password) = str::from_utf8(plain).ok()?.split_once('\n')?;
    Some(Credentials { username: username.to_owned(), password: password.to_owned() })
}
