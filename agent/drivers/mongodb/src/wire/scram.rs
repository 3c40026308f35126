//! The messages of SCRAM-SHA-256 (RFC 7677) and SCRAM-SHA-1 (RFC 5802).

use super::WireError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bson::Document;
use driver_core::credentials::Credentials;
use md5::{Digest, Md5};
use ring::{digest, hmac, pbkdf2};
use std::num::NonZeroU32;

/// The server's default is 15,000. Fewer would weaken the proof, and more would block the pilot.
const ITERATIONS: std::ops::RangeInclusive<u32> = 4096..=1_000_000;

/// The hash function of a login.
#[derive(Clone, Copy)]
pub(crate) enum Mechanism {
    Sha256,
    /// Only for an import's source, whose account may have no other.
    Sha1,
}

impl Mechanism {
    /// Chooses as MongoDB's drivers do, from a reply with `saslSupportedMechs`.
    pub(crate) fn offered_by(hello: &Document) -> Self {
        let offered = hello.get_array("saslSupportedMechs");
        if offered.is_ok_and(|names| names.contains(&Self::Sha256.name().into())) { Self::Sha256 } else { Self::Sha1 }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha1 => "SCRAM-SHA-1",
        }
    }

    /// What MongoDB takes as the password.
    pub(super) fn secret(self, user: &Credentials) -> String {
        match self {
            Self::Sha256 => user.password.clone(),
            Self::Sha1 => hex::encode(Md5::digest(format!("{}:mongo:{}", user.username, user.password))),
        }
    }
}

/// One login.
pub(super) struct Scram {
    mechanism: Mechanism,
    nonce: String,
    /// The first message without its header.
    bare: String,
}

/// The client's proof, and the signature by which the server shows that it knows the password too.
pub(super) struct Proof {
    pub(super) message: String,
    pub(super) expected: String,
}

impl Scram {
    pub(super) fn new(mechanism: Mechanism, username: &str, nonce: String) -> Self {
        let name = username.replace('=', "=3D").replace(',', "=2C");
        Self { mechanism, bare: format!("n={name},r={nonce}"), nonce }
    }

    pub(super) fn first(&self) -> String {
        format!("n,,{}", self.bare)
    }

    /// The password is used without SASLprep, which changes no printable ASCII.
    pub(super) fn answer(&self, challenge: &[u8], password: &str) -> Result<Proof, WireError> {
        let invalid = || WireError::Unreadable("the login challenge is invalid".to_owned());
        let challenge = str::from_utf8(challenge).map_err(|_| invalid())?;
        let field = |prefix: &str| challenge.split(',').find_map(|part| part.strip_prefix(prefix));
        let nonce = field("r=").filter(|nonce| nonce.starts_with(&self.nonce));
        let salt = field("s=").and_then(|salt| STANDARD.decode(salt).ok());
        let count = field("i=").and_then(|count| count.parse::<NonZeroU32>().ok());
        let count = count.filter(|count| ITERATIONS.contains(&count.get()));
        let (Some(nonce), Some(salt), Some(count)) = (nonce, salt, count) else {
            return Err(invalid());
        };
        let (derivation, algorithm) = match self.mechanism {
            Mechanism::Sha256 => (pbkdf2::PBKDF2_HMAC_SHA256, hmac::HMAC_SHA256),
            Mechanism::Sha1 => (pbkdf2::PBKDF2_HMAC_SHA1, hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY),
        };
        let sign = |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(algorithm, key), text.as_bytes());
        let mut salted = vec![0; algorithm.digest_algorithm().output_len()];
        pbkdf2::derive(derivation, count, &salt, password.as_bytes(), &mut salted);
        let reply = format!("c=biws,r={nonce}");
        let transcript = format!("{},{challenge},{reply}", self.bare);
        let client_key = sign(&salted, "Client Key");
        let stored_key = digest::digest(algorithm.digest_algorithm(), client_key.as_ref());
        let signature = sign(stored_key.as_ref(), &transcript);
        let proof: Vec<u8> = client_key.as_ref().iter().zip(signature.as_ref()).map(|(a, b)| a ^ b).collect();
        let server_signature = sign(sign(&salted, "Server Key").as_ref(), &transcript);
        Ok(Proof {
            message: format!("{reply},p={}", STANDARD.encode(proof)),
            expected: format!("v={}", STANDARD.encode(server_signature)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn example_of_the_rfc_is_reproduced() {
        let scram = Scram::new(Mechanism::Sha256, "user", "rOprNGfwEbeRWgbNEkqO".to_owned());
        let challenge = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
        let proof = scram.answer(challenge.as_bytes(), "pencil").unwrap();
        assert!(proof.message.ends_with(",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="));
        assert_eq!(proof.expected, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    }

    #[test]
    fn weak_or_foreign_challenge_gets_no_proof() {
        let scram = Scram::new(Mechanism::Sha256, "a,b=c", "own".to_owned());
        assert_eq!(scram.first(), "n,,n=a=2Cb=3Dc,r=own");
        for challenge in ["r=other,s=AA==,i=4096", "r=own1,s=AA==,i=1", "r=own1,s=AA==,i=4000000000", ""] {
            assert!(scram.answer(challenge.as_bytes(), "pencil").is_err(), "{challenge}");
        }
        assert!(scram.answer(b"r=own1,s=AA==,i=4096", "pencil").is_ok());
        assert!(scram.answer(b"r=own\xe9,s=AA==,i=4096", "pencil").is_err());
    }
}
