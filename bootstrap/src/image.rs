//! The pilot's image: one static program on nothing, as an archive that container runtimes import.
//!
//! No engine and no daemon is needed for it: the archive is an OCI image layout in a tar file, with the older
//! `manifest.json` beside it for those that read only that. Equal programs and names give equal bytes. Pure.

use crate::names::is_label;
use derive_more::Display;
use elf::abi::{EM_AARCH64, EM_X86_64, PT_INTERP};
use elf::endian::LittleEndian;
use elf::file::Class;
use elf::{ElfBytes, ParseError};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

/// Where the program lies in the image, and its entry point.
pub const ENTRY: &str = "/pilot";
/// Who runs it where the pod says nothing else: nobody in particular.
const USER: &str = "65532:65532";
/// Nothing in an image is of any time.
const MADE: &str = "1970-01-01T00:00:00Z";

/// Why there is no image.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ImageFault {
    /// The name.
    #[error("the image name is `{0}` but must have a registry, a path and a tag, such as registry.example/pilot:0.5.0")]
    Name(String),
    /// No program at all, or not one of these machines.
    #[error(
        "the binary is {0} but must be a Linux executable for x86-64 or AArch64: build `pilot` for one of these \
         targets"
    )]
    NoProgram(&'static str),
    /// It would find no libraries.
    #[error(
        "the binary needs the dynamic linker {0} but must be static, because the image contains nothing else: build \
         it with RUSTFLAGS=\"-C target-feature=+crt-static\" and --target, as docs/start/cli-and-image.md describes"
    )]
    Dynamic(String),
}

/// A name with registry and tag.
#[derive(Debug, Clone, PartialEq, Eq, Display)]
#[display("{whole}")]
pub struct Name {
    whole: String,
    tag: usize,
}

impl Name {
    /// Reads a name. Without a registry it would mean another image to each runtime, and without a tag `latest`, which
    /// kubelets pull again and again.
    ///
    /// # Errors
    /// When it has not the three parts, or a part has letters that it may not have.
    pub fn parse(text: &str) -> Result<Self, ImageFault> {
        let fault = || ImageFault::Name(text.to_owned());
        let (repository, tag) = text.rsplit_once(':').ok_or_else(fault)?;
        let (registry, path) = repository.split_once('/').ok_or_else(fault)?;
        let (host, port) = registry.split_once(':').map_or((registry, None), |(host, port)| (host, Some(port)));
        let is_host = host.split('.').all(is_label) && (host.contains('.') || port.is_some() || host == "localhost");
        let is_port = port.is_none_or(|port| port.parse::<u16>().is_ok());
        let lower = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
        let is_path = path.split('/').all(|part| {
            part.starts_with(lower) && part.ends_with(lower) && part.chars().all(|c| lower(c) || "._-".contains(c))
        });
        let word = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let is_tag = tag.len() <= 128 && tag.starts_with(word) && tag.chars().all(|c| word(c) || ".-".contains(c));
        if is_host && is_port && is_path && is_tag && text.len() <= 255 {
            Ok(Self { whole: text.to_owned(), tag: text.len() - tag.len() })
        } else {
            Err(fault())
        }
    }

    fn tag(&self) -> &str {
        &self.whole[self.tag..]
    }
}

/// The archive of an image that holds this program.
///
/// # Errors
/// When the program could not run in it.
pub fn archive(program: &[u8], name: &Name) -> Result<Vec<u8>, ImageFault> {
    let architecture = architecture(program)?;
    let layer = tar_archive(&[(ENTRY.trim_start_matches('/'), program)], 0o755);
    let layer = Blob::new("application/vnd.oci.image.layer.v1.tar", layer);
    let config = Blob::json(
        "application/vnd.oci.image.config.v1+json",
        &json!({
            "created": MADE,
            "architecture": architecture,
            "os": "linux",
            "config": {
                "User": USER,
                "Entrypoint": [ENTRY],
                "WorkingDir": "/",
                "Labels": {
                    "org.opencontainers.image.title": "pilot",
                    "org.opencontainers.image.licenses": "Apache-2.0",
                },
            },
            // Not compressed: what is stored is what is unpacked.
            "rootfs": { "type": "layers", "diff_ids": [layer.digest()] },
            "history": [{ "created": MADE, "created_by": "pilot image" }],
        }),
    );
    let manifest = Blob::json(
        "application/vnd.oci.image.manifest.v1+json",
        &json!({
            "schemaVersion": 2,
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "config": config.describe(),
            "layers": [layer.describe()],
        }),
    );
    let mut described = manifest.describe();
    described["platform"] = json!({ "architecture": architecture, "os": "linux" });
    described["annotations"] = json!({
        "io.containerd.image.name": name.to_string(),
        "org.opencontainers.image.ref.name": name.tag(),
    });
    let index = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.index.v1+json",
        "manifests": [described],
    });
    let older = json!([{ "Config": config.path(), "RepoTags": [name.to_string()], "Layers": [layer.path()] }]);

    let layout = json!({ "imageLayoutVersion": "1.0.0" }).to_string();
    let (index, older) = (index.to_string(), older.to_string());
    let files = [
        ("oci-layout", layout.as_bytes()),
        ("index.json", index.as_bytes()),
        ("manifest.json", older.as_bytes()),
        (&manifest.path(), &manifest.bytes),
        (&config.path(), &config.bytes),
        (&layer.path(), &layer.bytes),
    ];
    Ok(tar_archive(&files, 0o644))
}

/// Bytes that are named by their digest.
struct Blob {
    media: &'static str,
    bytes: Vec<u8>,
    hex: String,
}

impl Blob {
    fn new(media: &'static str, bytes: Vec<u8>) -> Self {
        let hex = Sha256::digest(&bytes).iter().map(|byte| format!("{byte:02x}")).collect();
        Self { media, bytes, hex }
    }

    fn json(media: &'static str, value: &Value) -> Self {
        Self::new(media, value.to_string().into_bytes())
    }

    fn digest(&self) -> String {
        format!("sha256:{}", self.hex)
    }

    fn path(&self) -> String {
        format!("blobs/sha256/{}", self.hex)
    }

    fn describe(&self) -> Value {
        json!({ "mediaType": self.media, "digest": self.digest(), "size": self.bytes.len() })
    }
}

/// A ustar archive of these files. Owner and modification time are zero, so equal files give equal bytes.
fn tar_archive(files: &[(&str, &[u8])], mode: u32) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, bytes) in files {
        let mut header = tar::Header::new_ustar();
        header.set_mode(mode);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(0);
        header.set_size(bytes.len() as u64);
        header.set_entry_type(tar::EntryType::Regular);
        archive.append_data(&mut header, path, *bytes).expect("the paths are short and relative");
    }
    archive.into_inner().expect("writing to memory cannot fail")
}

/// The OCI architecture of a static executable.
fn architecture(program: &[u8]) -> Result<&'static str, ImageFault> {
    let unsupported = ImageFault::NoProgram("not a 64-bit ELF file");
    let file = match ElfBytes::<LittleEndian>::minimal_parse(program) {
        Ok(file) if file.ehdr.class == Class::ELF64 => file,
        Err(ParseError::SliceReadError(_)) if program.starts_with(&elf::abi::ELFMAGIC) => {
            return Err(ImageFault::NoProgram("truncated"));
        }
        Ok(_) | Err(_) => return Err(unsupported),
    };
    let architecture = match file.ehdr.e_machine {
        EM_X86_64 => "amd64",
        EM_AARCH64 => "arm64",
        _ => return Err(ImageFault::NoProgram("for another architecture")),
    };
    if let Some(interpreter) = file.segments().into_iter().flatten().find(|segment| segment.p_type == PT_INTERP) {
        let path = String::from_utf8_lossy(file.segment_data(&interpreter).unwrap_or_default());
        return Err(ImageFault::Dynamic(path.trim_end_matches('\0').to_owned()));
    }
    Ok(architecture)
}
