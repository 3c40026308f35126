//! Operations change membership or availability. Only one runs at a time.

pub(crate) mod join;
pub(crate) mod leave;
pub(crate) mod replace;
pub(crate) mod restart;
