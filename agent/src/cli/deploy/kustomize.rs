//! `pilot inject --component-dir`.

use bootstrap::inject::Done;
use bootstrap::inject::kustomize::{ComponentError, component_files};
use std::path::{Path, PathBuf};

/// The first line of each file, by which a later run knows that it may replace the file.
const HEADER: &str = "# Written by `pilot inject --component-dir`, which replaces this file.\n";

/// What a component cannot check itself.
pub(super) const NOTE: &str = "list this component in the outermost kustomization, and set no namePrefix, nameSuffix or \
                               other namespace there: the pilots keep the names of this input";

#[derive(Debug, thiserror::Error)]
pub(super) enum WriteError {
    #[error(transparent)]
    Component(#[from] ComponentError),
    #[error("{0} exists, and --component-dir did not write it: delete it, or choose an empty directory")]
    Foreign(PathBuf),
    #[error("cannot write {0}: {1}")]
    Io(PathBuf, std::io::Error),
}

pub(super) fn write(done: &Done, directory: &Path) -> Result<(), WriteError> {
    let files = component_files(done)?.map(|(name, text)| (directory.join(name), text));
    for (path, _) in &files {
        if path.exists() && !std::fs::read_to_string(path).is_ok_and(|text| text.starts_with(HEADER)) {
            return Err(WriteError::Foreign(path.clone()));
        }
    }
    std::fs::create_dir_all(directory).map_err(|error| WriteError::Io(directory.to_owned(), error))?;
    for (path, text) in files {
        std::fs::write(&path, format!("{HEADER}{text}")).map_err(|error| WriteError::Io(path, error))?;
    }
    Ok(())
}
