//! The places that `dbfs:` paths and mount points stand for in a program. Edge: like the working directory, they belong to the
//! process, which serves one program.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::OnceLock;

const DBFS: &str = "dbfs:";

static MOUNTS: OnceLock<BTreeMap<String, String>> = OnceLock::new();

/// Sets the mounts of this process, unless it has some. A key is an absolute path, or empty for the root of DBFS. A value is a URL,
/// or an absolute path outside all mount points. Neither ends with a slash.
pub fn set_mounts(mounts: BTreeMap<String, String>) {
    MOUNTS.get_or_init(|| mounts);
}

/// The path with the target of its mount in the place of the mount point.
pub fn resolve_mount(path: &str) -> Cow<'_, str> {
    MOUNTS.get().and_then(|mounts| resolve(mounts, path)).map_or(Cow::Borrowed(path), Cow::Owned)
}

/// `lake_spark.mounts.resolve` has the same rule.
fn resolve(mounts: &BTreeMap<String, String>, path: &str) -> Option<String> {
    let (is_dbfs, path) = path.strip_prefix(DBFS).map_or((false, path), |rest| (true, rest));
    let parts = path.strip_prefix('/')?.split('/').filter(|part| !part.is_empty());
    let path: String = parts.flat_map(|part| ["/", part]).chain(path.ends_with('/').then_some("/")).collect();
    // A mount that was forgotten must not become an empty folder.
    let has_root = is_dbfs && !["/mnt", "/Volumes"].into_iter().any(|folder| super::outside::is_within(&path, folder));
    let applies = |point: &str| (has_root || !point.is_empty()) && super::outside::is_within(&path, point);
    let (point, target) = mounts.iter().rev().find(|(point, _)| applies(point))?;
    Some(format!("{target}{}", path.strip_prefix(point.as_str())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_mount_point_decides() {
        let mounts = [("", "/data/dbfs"), ("/mnt/raw", "s3a://raw"), ("/mnt/raw/old", "s3a://archive/raw")];
        let mounts = mounts.into_iter().map(|(point, target)| (point.to_owned(), target.to_owned())).collect();
        for (path, expected) in [
            ("dbfs:/FileStore/a.csv", Some("/data/dbfs/FileStore/a.csv")),
            ("dbfs:///mnt/raw/a", Some("s3a://raw/a")),
            ("/mnt/raw", Some("s3a://raw")),
            ("/mnt/raw/old/a", Some("s3a://archive/raw/a")),
            ("/mnt/raw/older", Some("s3a://raw/older")),
            ("/mnt//raw/a/", Some("s3a://raw/a/")),
            ("/mnt/rawer", None),
            ("dbfs:/mnt/other", None),
            ("file:/mnt/raw/a", None),
            ("/FileStore/a.csv", None),
            ("mnt/raw", None),
        ] {
            assert_eq!(resolve(&mounts, path).as_deref(), expected, "{path}");
        }
    }
}
