//! Keeps a statically linked pilot from loading the name-service modules of the image that it runs in.
//!
//! The launcher and the drivers' tasks run in the database's image. Its `/etc/nsswitch.conf` may name a module, such as
//! `myhostname`, which brings a second C library into the process and crashes it.

use std::ffi::{CStr, c_char, c_int};

/// The sources that glibc has built in since 2.34, for each kind of name that the pilot's libraries look up.
const BUILT_IN: [(&CStr, &CStr); 4] =
    [(c"hosts", c"files dns"), (c"passwd", c"files"), (c"group", c"files"), (c"services", c"files")];

#[allow(unsafe_code, reason = "no crate wraps this function of glibc's `nss.h`")]
unsafe extern "C" {
    fn __nss_configure_lookup(database: *const c_char, sources: *const c_char) -> c_int;
}

/// Overrides `/etc/nsswitch.conf` for this process, but not for the programs that it starts. Call it before any lookup.
pub(in crate::cli) fn use_built_in_sources() {
    for (database, sources) in BUILT_IN {
        if !configure(database, sources) {
            eprintln!("pilot: cannot restrict the lookup of {database:?}, so /etc/nsswitch.conf applies");
        }
    }
}

#[allow(unsafe_code, reason = "no crate wraps this function of glibc's `nss.h`")]
fn configure(database: &'static CStr, sources: &'static CStr) -> bool {
    // SAFETY: both arguments end with a zero and are never freed, and the function only reads them.
    unsafe { __nss_configure_lookup(database.as_ptr(), sources.as_ptr()) == 0 }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::ToSocketAddrs;
    use std::process::Command;

    const IN_CHILD: &str = "NAME_SERVICE_TEST_CHILD";

    /// The sources are shared by all threads, so the test runs itself in a process of its own.
    #[test]
    fn configured_module_is_replaced_by_the_built_in_sources() {
        if std::env::var_os(IN_CHILD).is_none() {
            let mut child = Command::new(std::env::current_exe().unwrap());
            let output = child.arg("configured_module_is_replaced").env(IN_CHILD, "1").output().unwrap();
            let printed = String::from_utf8_lossy(&output.stdout);
            assert!(printed.contains("1 passed"), "{printed}");
            return;
        }
        assert!(configure(c"hosts", c"absent"));
        assert!("localhost:1".to_socket_addrs().is_err());
        use_built_in_sources();
        assert!("localhost:1".to_socket_addrs().is_ok());
    }
}
