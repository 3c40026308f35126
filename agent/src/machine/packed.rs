//! Compresses the list of voters where it would exceed the state file or a control message.
//!
//! Whatever fits is written plainly, and the state file keeps its size, so no migration can be interrupted or need disk space.

use crate::state_file::DEFAULT_CAPACITY;
use base64::prelude::{BASE64_STANDARD, Engine};
use protocol::codec::{self, CodecError};
use protocol::message::Message;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use steps::durable::Durable;

/// Takes the place of the codec's version byte.
const PACKED_MESSAGE: u8 = 0x81;
/// The limit after decompression. A thousand voters with the longest names have 121 kB.
const LONGEST: usize = 512 << 10;

#[derive(Serialize)]
struct PackedState {
    #[serde(flatten)]
    rest: Durable,
    packed_roster: String,
}

#[derive(Deserialize)]
struct PackedRoster {
    packed_roster: Option<String>,
}

fn pack(value: &impl Serialize) -> io::Result<Vec<u8>> {
    zstd::bulk::compress(&serde_json::to_vec(value)?, 1)
}

fn unpack<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    Ok(serde_json::from_slice(&zstd::bulk::decompress(bytes, LONGEST)?)?)
}

pub(crate) fn encode_state(state: &Durable) -> serde_json::Result<Vec<u8>> {
    let plain = serde_json::to_vec(state)?;
    if plain.len() <= DEFAULT_CAPACITY as usize {
        return Ok(plain);
    }
    let packed_roster = BASE64_STANDARD.encode(pack(&state.roster).map_err(serde_json::Error::io)?);
    serde_json::to_vec(&PackedState { rest: Durable { roster: Vec::new(), ..state.clone() }, packed_roster })
}

pub(crate) fn decode_state(bytes: &[u8]) -> io::Result<Durable> {
    let mut state: Durable = serde_json::from_slice(bytes)?;
    if let PackedRoster { packed_roster: Some(text) } = serde_json::from_slice(bytes)? {
        state.roster = unpack(&BASE64_STANDARD.decode(text).map_err(io::Error::other)?)?;
    }
    Ok(state)
}

pub(crate) fn encode_message(message: &Message) -> io::Result<Vec<u8>> {
    match codec::encode(message) {
        Err(CodecError::TooLong { .. }) => Ok([vec![PACKED_MESSAGE], pack(message)?].concat()),
        encoded => encoded.map_err(io::Error::other),
    }
}

pub(crate) fn decode_message(bytes: &[u8]) -> io::Result<Message> {
    match bytes.strip_prefix(&[PACKED_MESSAGE]) {
        Some(packed) => unpack(packed),
        None => codec::decode(bytes).map_err(io::Error::other),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test says what it expects by unwrapping it")]
mod tests {
    use super::*;
    use crate::machine::keeper;
    use protocol::epoch::Epoch;
    use protocol::id::{Generation, PilotId, PilotName, Uid, Voter};
    use protocol::promise::Promise;
    use sha2::{Digest, Sha256};

    /// With the longest names and incompressible UIDs.
    fn voters(count: u32) -> Vec<Voter> {
        let voter = |ordinal: u32| {
            let mut uid = hex::encode(&Sha256::digest(ordinal.to_be_bytes())[..16]);
            [20, 16, 12, 8].into_iter().for_each(|at| uid.insert(at, '-'));
            Voter { name: PilotName::parse(&format!("{}-{ordinal}", "a".repeat(59))).unwrap(), claim: Uid::new(uid) }
        };
        (0..count).map(voter).collect()
    }

    fn vote() -> Promise {
        Promise { epoch: Epoch(7), holder: PilotId { name: voters(1).remove(0).name, generation: Generation(1) } }
    }

    #[test]
    fn version_1_state_file_grows_to_a_thousand_voters_and_back() {
        let volume = tempfile::tempdir().unwrap();
        let open = || keeper::open(&volume.path().join("pilot.state")).unwrap();
        let mut state = Durable { promise: Some(vote()), roster: voters(500), ..Durable::default() };
        open().0.write(&serde_json::to_vec(&state).unwrap()).unwrap();
        for count in [1_000, 3, 3] {
            let (file, loaded) = open();
            let mut memory = keeper::begin_life(file, loaded, 1).unwrap();
            assert_eq!((Durable { generation: None, ..memory.durable }, memory.suspicion), (state.clone(), None));
            state.roster = voters(count);
            let mut queue = tokio::sync::mpsc::unbounded_channel().1;
            keeper::write_newest(&mut memory.disk, (1, Box::new(state.clone())), &mut queue).result.unwrap();
        }
    }

    #[test]
    fn only_voters_that_do_not_fit_are_packed() {
        for (count, kept) in [(500, 500), (1_000, 0)] {
            let state = Durable { promise: Some(vote()), roster: voters(count), ..Durable::default() };
            let read: Durable = serde_json::from_slice(&encode_state(&state).unwrap()).unwrap();
            assert_eq!(read, Durable { roster: voters(kept), ..state });
        }
    }

    #[test]
    fn vote_request_is_packed_only_if_it_must_be() {
        let ask = |count| Message::Ask { promise: vote(), round: 1, cluster: None, roster: voters(count) };
        assert_eq!(codec::decode::<Message>(&encode_message(&ask(500)).unwrap()), Ok(ask(500)));
        let bytes = encode_message(&ask(1_000)).unwrap();
        assert!(bytes.len() <= codec::LONGEST);
        assert_eq!(decode_message(&bytes).unwrap(), ask(1_000));
    }

    #[test]
    fn message_that_expands_past_the_limit_is_refused() {
        let padded = |spaces: usize| {
            let json = format!("\"LookAtMe\"{}", " ".repeat(spaces));
            decode_message(&[vec![PACKED_MESSAGE], zstd::bulk::compress(json.as_bytes(), 1).unwrap()].concat()).ok()
        };
        assert_eq!([padded(1), padded(LONGEST)], [Some(Message::LookAtMe), None]);
    }
}
