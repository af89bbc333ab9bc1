//! Paths of data files as the log spells them: URIs, relative to the table's root or absolute. They have to be decoded
//! once, and one file may be spelled in several ways. Pure.

use deltalake_core::kernel::StorageType;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use object_store::path::Path;
use percent_encoding::percent_decode_str;
use url::Url;

use super::dv::relative_path;
use super::files::LiveFile;

/// Where a data file or deletion vector lives: the URL whose store holds it and its path in that store.
///
/// # Errors
/// `invalid-job` when the path cannot be an object path.
pub(super) fn locate(table: &Url, path: &str) -> Result<(Url, Path)> {
    if is_absolute(path) {
        // Joined, because a path may leave out the scheme, or have it without an authority: `file:/data/f.parquet`.
        let url = table
            .join(path)
            .map_err(|error| EngineError::internal(format!("data file '{path}' has no readable URL: {error}")))?;
        let path = Stores::path(&url)?;
        return Ok((url, path));
    }
    let joined = format!("{}/{}", Stores::path(table)?, decoded(path));
    let path = Path::parse(&joined)
        .map_err(|error| EngineError::invalid("object-path", format!("'{joined}' is not an object path: {error}")))?;
    Ok((table.clone(), path))
}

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

/// A path in the log of the table at `root`, as any other log can have it.
pub(super) fn absolute(root: &Url, path: &str) -> Result<String> {
    let (mut url, path) = locate(root, path)?;
    url.set_path(&encoded(&format!("/{path}")));
    Ok(url.into())
}

/// Whether it begins with `/` or with a scheme. A partition's folder may have a colon further on.
fn is_absolute(path: &str) -> bool {
    let is_scheme = |text: &str| {
        text.starts_with(|first: char| first.is_ascii_alphabetic())
            && text.chars().all(|other| other.is_ascii_alphanumeric() || "+-.".contains(other))
    };
    path.starts_with('/') || path.split_once(":/").is_some_and(|(scheme, _)| is_scheme(scheme))
}

/// `%20` to a space and so on: what two spellings of one path have in common.
pub(super) fn decoded(path: &str) -> String {
    percent_decode_str(path).decode_utf8_lossy().into_owned()
}

/// A spelling of the path that [`decoded`] is: not always the one of the log.
pub(super) fn encoded(path: &str) -> String {
    path.replace('%', "%25")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_below_the_table_or_anywhere_and_decoded_once() {
        for (table, path, root, expected) in [
            ("s3://bucket/a%20b/t", "p=x%252Fy/part%200.parquet", "s3://bucket", "a b/t/p=x%2Fy/part 0.parquet"),
            ("s3://bucket/t", "p=Österreich/f.parquet", "s3://bucket", "t/p=Österreich/f.parquet"),
            ("s3://bucket/t", "p=%C3%96sterreich/f.parquet", "s3://bucket", "t/p=Österreich/f.parquet"),
            ("s3://bucket/t", "at=10:/f.parquet", "s3://bucket", "t/at=10:/f.parquet"),
            ("s3://bucket/t", "s3://other/p=a%2520b/f.parquet", "s3://other", "p=a%20b/f.parquet"),
            ("s3://bucket/t", "s3a://other/dir/f.parquet", "s3a://other", "dir/f.parquet"),
            ("file:///lake/t", "file:///data/p=a%2520b/f%20.parquet", "file://", "data/p=a%20b/f .parquet"),
            ("file:///lake/t", "file:/data/f.parquet", "file://", "data/f.parquet"),
            ("file:///lake/t", "/data/p=%C3%96/f.parquet", "file://", "data/p=Ö/f.parquet"),
        ] {
            let (url, found) = locate(&Url::parse(table).unwrap(), path).unwrap();
            assert_eq!(found.as_ref(), expected, "{path}");
            assert_eq!(format!("{}://{}", url.scheme(), url.host_str().unwrap_or_default()), root, "{path}");
        }
    }

    #[test]
    fn spellings_of_one_path_are_decoded_alike() {
        for path in ["p=a%20b", "p=50%", "😈", "%2D", "100%zz"] {
            assert_eq!(decoded(&encoded(path)), path);
        }
        assert_eq!(decoded("a%2Db"), decoded("a-b"));
    }

    #[test]
    fn a_deletion_vector_may_be_elsewhere_as_its_file_may() {
        let found = |path: &str, storage_type: StorageType, place: &str| -> Vec<String> {
            let mut vector = crate::dv::tests::inline(&[1]);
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
