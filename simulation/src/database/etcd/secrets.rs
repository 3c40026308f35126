//! The passwords and certificates of a cluster with security.

use super::addresses;
use crate::sandbox::certificates::{Authority, Secret};
use crate::sandbox::layout::Layout;
use crate::sandbox::secrets::{ADMIN_USER, PILOT_USER, secret};
use std::net::IpAddr;
use std::{fs, io};

/// The Secret with the certificate of both ports.
pub(super) const TLS: &str = "tls";
/// Another certificate of the same authority.
pub(super) const RENEWED_TLS: &str = "tls-renewed";
/// The DNS name in both.
pub(super) const SERVER_NAME: &str = "etcd.test";

/// Creates the Secrets, unless they exist.
pub(super) fn create(layout: &Layout, octet: u8) -> io::Result<()> {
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
pub(super) fn create_passwords(layout: &Layout) -> io::Result<()> {
    for user in [PILOT_USER, ADMIN_USER] {
        let directory = secret(layout, user);
        fs::create_dir_all(&directory)?;
        fs::write(directory.join("username"), user)?;
        fs::write(directory.join("password"), format!("{:032x}", rand::random::<u128>()))?;
    }
    Ok(())
}

pub(super) fn has_passwords(layout: &Layout) -> bool {
    secret(layout, ADMIN_USER).join("password").exists()
}

/// A certificate for the same hosts, from an authority that no member trusts yet.
pub(super) fn of_new_authority(octet: u8) -> io::Result<Secret> {
    let authority = Authority::new("successor").map_err(io::Error::other)?;
    authority.issue_for_hosts(hosts(octet)).map_err(io::Error::other)
}

fn hosts(octet: u8) -> Vec<String> {
    let mut hosts: Vec<String> = addresses::certified(octet).iter().map(IpAddr::to_string).collect();
    hosts.push(SERVER_NAME.to_owned());
    hosts
}

pub(super) fn certificate(layout: &Layout, name: &str) -> io::Result<Secret> {
    let read = |file: &str| fs::read_to_string(secret(layout, name).join(file));
    Ok(Secret { authority: read("ca.crt")?, certificate: read("tls.crt")?, key: read("tls.key")? })
}

/// The administrator's name and password.
pub(super) fn administrator(layout: &Layout) -> io::Result<(String, String)> {
    Ok((ADMIN_USER.to_owned(), fs::read_to_string(secret(layout, ADMIN_USER).join("password"))?))
}
