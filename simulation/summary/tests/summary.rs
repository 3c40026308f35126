//! The last target of `cargo test --workspace`: prints what the tests before it have skipped.

fn main() -> std::io::Result<()> {
    // Tools that list tests expect nothing but test names.
    if !std::env::args().any(|argument| argument == "--list") {
        print!("{}", summary::report()?);
    }
    Ok(())
}
