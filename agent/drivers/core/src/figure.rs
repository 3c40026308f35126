//! What a database tells of itself in numbers, for `/metrics`: nothing is decided by it.

/// What kind of number it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FigureKind {
    /// Rises and falls.
    Gauge,
    /// Counts from the database's start.
    Counter,
}

/// One number of a database, or one for each of a few parts of it.
#[derive(Debug, Clone, PartialEq)]
pub struct Figure {
    /// Begins with the database's name, and ends with its unit where it has one, such as `DATABASE_client_connections`.
    pub name: &'static str,
    /// The base unit; empty where it counts things.
    pub unit: &'static str,
    /// What kind it is.
    pub kind: FigureKind,
    /// What it says, in a sentence.
    pub help: &'static str,
    /// What its parts are called; empty where there is one number.
    pub label: &'static str,
    /// Each part with its number. The number of parts is bounded, whatever the data or members are.
    pub parts: Vec<(&'static str, f64)>,
}
