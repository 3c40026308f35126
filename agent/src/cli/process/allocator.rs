//! Makes glibc return freed memory to the system.
//!
//! By default, each thread keeps twice the size of the largest buffer that any thread has freed. After a few transfers, that is
//! most of the pilot's memory limit.

use std::ffi::c_int;
use std::time::Duration;

const M_MMAP_THRESHOLD: c_int = -3;
const M_TRIM_THRESHOLD: c_int = -1;
/// Compressing a large gossip message borrows less than this. Otherwise the heap would grow and shrink for each one.
const KEPT_UNTIL_TRIM: c_int = 2 << 20;
const LARGE_BYTES: c_int = 512 << 10;
const TRIM_EVERY: Duration = Duration::from_secs(10);

#[allow(unsafe_code, reason = "no crate has a safe form of these functions of glibc's `malloc.h`")]
unsafe extern "C" {
    /// It takes no pointer, and locks what it changes.
    safe fn mallopt(parameter: c_int, value: c_int) -> c_int;
    /// The same holds for this.
    safe fn malloc_trim(keep: usize) -> c_int;
}

pub(in crate::cli) fn release_large_buffers() {
    if mallopt(M_MMAP_THRESHOLD, LARGE_BYTES) == 0 {
        eprintln!("pilot: cannot configure the allocator, so backups may need more memory");
    }
}

/// Keeps returning the free pages inside the heap, such as those that parsing the command line or a backup has left.
pub(in crate::cli) fn trim_regularly() {
    let trim = || {
        loop {
            std::thread::sleep(TRIM_EVERY);
            malloc_trim(0);
        }
    };
    match std::thread::Builder::new().name("trim".to_owned()).spawn(trim) {
        Ok(_) => _ = mallopt(M_TRIM_THRESHOLD, KEPT_UNTIL_TRIM),
        Err(error) => eprintln!("pilot: cannot start a thread, so freed memory may stay in use: {error}"),
    }
}
