//! Paths of data files as the log spells them: URIs, relative to the table's root or absolute. They have to be decoded
//! once, and one file may be spelled in several ways. Pure.

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use object_store::path::Path;
use percent_encoding::percent_decode_str;
use url::Url;

/// Where a data file or deletion vector lives: the URL whose store holds it and its path in that store.
///
/// # Errors
/// `invalid-job` when the path cannot be an object path.
pub(crate) fn locate(table: &Url, path: &str) -> Result<(Url, Path)> {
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

/// A path in the log of the table at `root`, as any other log can have it.
pub(crate) fn absolute(root: &Url, path: &str) -> Result<String> {
    let (mut url, path) = locate(root, path)?;
    url.set_path(&encoded(&format!("/{path}")));
    Ok(url.into())
}

/// [`absolute`] as Hadoop spells it. Spark compares the paths of files with deletion vectors as strings.
pub(crate) fn hadoop_url(root: &Url, path: &str) -> Result<String> {
    let url = absolute(root, path)?;
    Ok(url.strip_prefix("file:///").map(|path| format!("file:/{path}")).unwrap_or(url))
}

/// Whether it begins with `/` or with a scheme. A partition's folder may have a colon further on.
pub(super) fn is_absolute(path: &str) -> bool {
    let is_scheme = |text: &str| {
        text.starts_with(|first: char| first.is_ascii_alphabetic())
            && text.chars().all(|other| other.is_ascii_alphanumeric() || "+-.".contains(other))
    };
    path.starts_with('/') || path.split_once(":/").is_some_and(|(scheme, _)| is_scheme(scheme))
}

/// `%20` to a space and so on: what two spellings of one path have in common.
pub(crate) fn decoded(path: &str) -> String {
    percent_decode_str(path).decode_utf8_lossy().into_owned()
}

/// A spelling of the path that [`decoded`] is: not always the one of the log.
pub(crate) fn encoded(path: &str) -> String {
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
}
