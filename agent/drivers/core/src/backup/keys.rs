//! Names and encrypts the objects of a backup.

use super::chunk::Chunk;
use super::{Result, io_failure};
use protocol::backup::Failure;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, MAX_TAG_LEN, NONCE_LEN, Nonce, UnboundKey};
use ring::{digest, hmac};
use std::collections::BTreeMap;
use std::path::Path;

/// The bytes that encryption adds to an object.
pub(super) const OVERHEAD: usize = MAX_TAG_LEN + NONCE_LEN;
const SHORTEST_KEY: usize = 32;

/// The entries of a mounted Secret.
pub(super) fn read_secret(folder: &Path) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut entries = BTreeMap::new();
    for entry in std::fs::read_dir(folder).map_err(io_failure("read", folder))? {
        let entry = entry.map_err(io_failure("read", folder))?;
        let path = entry.path();
        if entry.file_name().as_encoded_bytes().starts_with(b".") || !path.is_file() {
            continue;
        }
        let Ok(name) = entry.file_name().into_string() else {
            return Err(Failure::permanent(format!("the name of {} is not UTF-8: rename it", path.display())));
        };
        entries.insert(name, std::fs::read(&path).map_err(io_failure("read", &path))?);
    }
    Ok(entries)
}

#[derive(Clone)]
struct Key {
    id: String,
    naming: hmac::Key,
    encryption: LessSafeKey,
}

/// The configured keys, in the order of their names.
pub(super) struct Keys(Vec<Key>);

/// One key, or no encryption.
#[derive(Clone, Copy)]
pub(super) struct Cipher<'a>(Option<&'a Key>);

/// A [`Cipher`] for another thread.
pub(super) struct OwnedKey(Option<Key>);

impl OwnedKey {
    pub(super) fn cipher(&self) -> Cipher<'_> {
        Cipher(self.0.as_ref())
    }
}

impl Keys {
    pub(super) fn read(folder: Option<&Path>) -> Result<Self> {
        let Some(folder) = folder else { return Ok(Self(Vec::new())) };
        let invalid =
            |problem: String| Failure::permanent(format!("{problem}: generate one with `openssl rand -base64 32`"));
        let mut keys = Vec::new();
        for (name, secret) in read_secret(folder)? {
            if secret.len() < SHORTEST_KEY {
                return Err(invalid(format!(
                    "encryption key {name} has {} bytes but needs {SHORTEST_KEY}",
                    secret.len()
                )));
            }
            // A key that is typed in again may gain or lose its final newline.
            let master = hmac::Key::new(hmac::HMAC_SHA256, secret.trim_ascii());
            let derive = |purpose: &str| hmac::sign(&master, format!("pilotmesh backup {purpose}").as_bytes());
            let encryption =
                UnboundKey::new(&AES_256_GCM, derive("encryption").as_ref()).map_err(Failure::permanent)?;
            keys.push(Key {
                id: hex::encode(&derive("id").as_ref()[..8]),
                naming: hmac::Key::new(hmac::HMAC_SHA256, derive("naming").as_ref()),
                encryption: LessSafeKey::new(encryption),
            });
        }
        if keys.is_empty() {
            Err(invalid(format!("{} holds no encryption key", folder.display())))
        } else {
            Ok(Self(keys))
        }
    }

    /// The IDs of all keys.
    pub(super) fn ids(&self) -> Vec<String> {
        self.0.iter().map(|key| key.id.clone()).collect()
    }

    /// The cipher for new backups.
    pub(super) fn current(&self) -> Cipher<'_> {
        Cipher(self.0.last())
    }

    /// The cipher of a backup with this key ID.
    pub(super) fn find(&self, id: Option<&str>) -> Result<Cipher<'_>> {
        let Some(id) = id else { return Ok(Cipher(None)) };
        self.0.iter().find(|key| key.id == id).map(|key| Cipher(Some(key))).ok_or_else(|| {
            let known: Vec<&str> = self.0.iter().map(|key| key.id.as_str()).collect();
            let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
            Failure::permanent(format!(
                "the backup is encrypted with key ID {id}, but the configured keys are: {known}. Add the key that it was taken with"
            ))
        })
    }
}

impl<'a> Cipher<'a> {
    pub(super) fn id(self) -> Option<&'a str> {
        self.0.map(|key| key.id.as_str())
    }

    pub(super) fn to_owned_key(self) -> OwnedKey {
        OwnedKey(self.0.cloned())
    }

    /// The size that the object of a chunk with this much content must have.
    pub(super) fn object_size(self, chunk: Chunk, length: usize) -> u32 {
        let uncompressed = (length + if self.0.is_some() { OVERHEAD } else { 0 }) as u32;
        chunk.stored.map_or(uncompressed, |size| size.get().min(uncompressed))
    }

    /// The hash that names this content. With a key it reveals nothing about the content.
    pub(super) fn hash(self, content: &[u8]) -> [u8; 32] {
        let mut hash = [0; 32];
        match self.0 {
            Some(key) => hash.copy_from_slice(hmac::sign(&key.naming, content).as_ref()),
            None => hash.copy_from_slice(digest::digest(&digest::SHA256, content).as_ref()),
        }
        hash
    }

    /// Encrypts in place. `context` ties the object to its name.
    pub(super) fn encrypt(self, context: &[u8], mut content: Vec<u8>) -> Result<Vec<u8>> {
        if let Some(key) = self.0 {
            let nonce: [u8; NONCE_LEN] = rand::random();
            content.reserve_exact(OVERHEAD);
            key.encryption
                .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(context), &mut content)
                .map_err(Failure::permanent)?;
            content.extend_from_slice(&nonce);
        }
        Ok(content)
    }

    /// Decrypts in place. `None` if the object is corrupt.
    pub(super) fn decrypt(self, context: &[u8], mut stored: Vec<u8>) -> Option<Vec<u8>> {
        if let Some(key) = self.0 {
            let (sealed, nonce) = stored.split_last_chunk_mut::<NONCE_LEN>()?;
            let nonce = Nonce::assume_unique_for_key(*nonce);
            let length = key.encryption.open_in_place(nonce, Aad::from(context), sealed).ok()?.len();
            stored.truncate(length);
        }
        Some(stored)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt;

    #[test]
    #[cfg_attr(target_os = "macos", ignore = "its file system has no such names")]
    fn key_whose_name_is_not_utf8_is_refused() {
        let secret = tempfile::tempdir().unwrap();
        std::fs::write(secret.path().join(OsStr::from_bytes(b"key-\xe9")), [b'k'; SHORTEST_KEY]).unwrap();
        let failure = Keys::read(Some(secret.path())).err().unwrap();
        assert!(failure.permanent && failure.message.contains("is not UTF-8"), "{failure}");
    }
}
