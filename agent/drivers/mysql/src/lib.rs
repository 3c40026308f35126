//! The MySQL driver.
