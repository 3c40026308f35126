//! The Secrets of a sandbox, as directories.

use super::addresses;
use super::certificates::{Authority, Secret};
use super::client::{ClientTls, WriterSettings};
use super::layout::Layout;
use std::net::IpAddr;
use std::path::PathBuf;
use std::{fs, io};

/// The pilot's user in a cluster with security, and the name of its Secret.
pub const PILOT_USER: &str = "pilot";
/// The administrator in a cluster with security, and the name of its Secret.
pub const ADMIN_USER: &str = "admin";

/// The directory of a Secret.
pub fn secret(layout: &Layout, name: &str) -> PathBuf {
    layout.root().join("secrets").join(name)
}

/// The Secret with the members' certificate.
pub(crate) const TLS: &str = "tls";
/// Another certificate of the same authority.
pub(crate) const RENEWED_TLS: &str = "tls-renewed";
/// The DNS name in both.
pub(crate) const SERVER_NAME: &str = "database.test";

/// Creates the Secrets, unless they exist.
pub(crate) fn create(layout: &Layout, octet: u8) -> io::Result<()> {
    if secret(layout, TLS).exists() {
        return Ok(());
    }
    create_passwords(layout)?;
    let authority = Authority::new("sandbox").map_err(io::Error::other)?;
    for name in [RENEWED_TLS, TLS] {
        authority.issue_for_hosts(hosts(octet)).map_err(io::Error::other)?.mount(&secret(layout, name))?;
    }
    Ok(())
}

/// Creates the Secrets of the users. Pods that start afterwards use them.
pub(crate) fn create_passwords(layout: &Layout) -> io::Result<()> {
    for user in [PILOT_USER, ADMIN_USER] {
        create_password(layout, user)?;
    }
    Ok(())
}

/// Writes a Secret with this user's name and a new password.
pub(crate) fn create_password(layout: &Layout, user: &str) -> io::Result<()> {
    let directory = secret(layout, user);
    fs::create_dir_all(&directory)?;
    fs::write(directory.join("username"), user)?;
    fs::write(directory.join("password"), format!("{:032x}", rand::random::<u128>()))
}

pub(crate) fn has_passwords(layout: &Layout) -> bool {
    secret(layout, ADMIN_USER).join("password").exists()
}

/// A certificate for the same hosts, from an authority that no member trusts yet.
pub(crate) fn of_new_authority(octet: u8) -> io::Result<Secret> {
    let authority = Authority::new("successor").map_err(io::Error::other)?;
    authority.issue_for_hosts(hosts(octet)).map_err(io::Error::other)
}

fn hosts(octet: u8) -> Vec<String> {
    let mut hosts: Vec<String> = addresses::certified(octet).iter().map(IpAddr::to_string).collect();
    hosts.push(SERVER_NAME.to_owned());
    hosts
}

pub(crate) fn certificate(layout: &Layout, name: &str) -> io::Result<Secret> {
    let read = |file: &str| fs::read_to_string(secret(layout, name).join(file));
    Ok(Secret { authority: read("ca.crt")?, certificate: read("tls.crt")?, key: read("tls.key")? })
}

/// The administrator's name and password.
pub(crate) fn administrator(layout: &Layout) -> io::Result<(String, String)> {
    Ok((ADMIN_USER.to_owned(), fs::read_to_string(secret(layout, ADMIN_USER).join("password"))?))
}

/// The settings of a client that logs in as the administrator, if the cluster has passwords.
pub(crate) fn writer_settings(layout: &Layout, has_tls: bool) -> io::Result<WriterSettings> {
    let mut settings = WriterSettings::sparing();
    if has_tls {
        settings.tls = Some(ClientTls { secret: certificate(layout, TLS)?, server: SERVER_NAME.to_owned() });
    }
    if has_passwords(layout) {
        settings.role = Some(administrator(layout)?);
    }
    Ok(settings)
}

/// The password in this user's Secret.
pub(crate) fn password(layout: &Layout, user: &str) -> io::Result<String> {
    fs::read_to_string(secret(layout, user).join("password"))
}

/// The same settings for the user of another Secret.
pub(crate) fn log_in(layout: &Layout, user: &str, settings: WriterSettings) -> io::Result<WriterSettings> {
    Ok(WriterSettings { role: Some((user.to_owned(), password(layout, user)?)), ..settings })
}
