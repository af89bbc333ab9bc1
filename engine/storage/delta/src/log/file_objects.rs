//! The objects of the store that a data file consists of, with its deletion vector. Pure.

use deltalake_core::kernel::{DeletionVectorDescriptor, StorageType};
use lake_engine_base::Result;
use object_store::path::Path;
use url::Url;

use super::deletion_vectors::relative_path;
use super::files::LiveFile;
use super::paths::{is_absolute, locate};

/// The URLs of a data file and of its deletion vector where the log names them by absolute paths, which may lead anywhere.
///
/// # Errors
/// As [`locate`]; `internal` for a deletion vector whose path does not decode.
pub fn elsewhere(table: &Url, file: &LiveFile) -> Result<Vec<Url>> {
    let vector = match &file.deletion_vector {
        Some(vector) => match vector.storage_type {
            StorageType::Inline => None,
            // Its folder is any text, which may be a URL, too.
            StorageType::UuidRelativePath => Some(relative_path(vector)?),
            StorageType::AbsolutePath => Some(vector.path_or_inline_dv.clone()),
        },
        None => None,
    };
    let paths = [Some(file.path.as_str()), vector.as_deref()].into_iter().flatten();
    paths.filter(|path| is_absolute(path)).map(|path| locate(table, path).map(|(url, _)| url)).collect()
}

/// Where the objects of a data file are: itself, and the one with its deletion vector, if that is in one. Each is a URL whose
/// store holds it, and its path there.
///
/// # Errors
/// `invalid-job` or `internal` when a path in the log is none.
pub fn objects(
    table: &Url,
    path: &str,
    deletion_vector: Option<&DeletionVectorDescriptor>,
) -> Result<Vec<(Url, Path)>> {
    let mut objects = vec![locate(table, path)?];
    if let Some(vector) = deletion_vector {
        match vector.storage_type {
            StorageType::Inline => {}
            StorageType::UuidRelativePath => objects.push(locate(table, &relative_path(vector)?)?),
            StorageType::AbsolutePath => objects.push(locate(table, &vector.path_or_inline_dv)?),
        }
    }
    Ok(objects)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deletion_vector_may_be_elsewhere_as_its_file_may() {
        let found = |path: &str, storage_type: StorageType, place: &str| -> Vec<String> {
            let mut vector = crate::log::deletion_vectors::tests::inline(&[1]);
            (vector.storage_type, vector.path_or_inline_dv) = (storage_type, place.to_owned());
            let file = LiveFile { path: path.to_owned(), deletion_vector: Some(vector), ..LiveFile::default() };
            elsewhere(&Url::parse("s3://bucket/t").unwrap(), &file).unwrap().into_iter().map(String::from).collect()
        };
        let uuid = "^-aqEH.-t@S}K{vb[*k^";
        assert!(found("f", StorageType::Inline, "/not/a/path").is_empty());
        assert!(found("f", StorageType::UuidRelativePath, &format!("ab{uuid}")).is_empty());
        assert_eq!(found("s3://a/f", StorageType::AbsolutePath, "s3://b/v.bin"), ["s3://a/f", "s3://b/v.bin"]);
        let expected = "s3://b/ab/deletion_vector_d2c639aa-8816-431a-aaf6-d3fe2512ff61.bin";
        assert_eq!(found("f", StorageType::UuidRelativePath, &format!("s3://b/ab{uuid}")), [expected]);
    }
}
