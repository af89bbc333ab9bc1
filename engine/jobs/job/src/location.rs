//! Paths of job.toml as absolute URLs, of local files or in an object store. Pure: nothing is looked up on disk.

use std::path::{Component, Path, PathBuf};

use lake_proto::store_url::{self, Cloud, Container, FORMS};
use url::Url;

/// What a wildcard begins with, also as it is written in the URL of a local path.
const WILDCARDS: [&str; 5] = ["*", "?", "{", "%3F", "%7B"];

/// The absolute URL of `text`: a URL, or a path relative to `folder`. A trailing slash stays.
///
/// # Errors
/// What was expected, when it can be neither.
pub fn resolve(text: &str, folder: &Path) -> Result<String, String> {
    if text.trim().is_empty() {
        return Err("expected a path or URL, found an empty text".to_owned());
    }
    if text.chars().any(char::is_control) {
        return Err("expected a path or URL, found one with control characters".to_owned());
    }
    match text.split_once("://") {
        Some((scheme, rest)) => url(scheme, rest, text),
        None => path(text, folder),
    }
}

/// The URL of files up to the last slash before the first wildcard, and the pattern after it, which is empty without wildcards.
pub fn split_wildcards(url: &str) -> (&str, &str) {
    let authority = url.find("://").map_or(0, |at| at + 3);
    let root = url.get(authority..).and_then(|rest| rest.find('/')).map_or(url.len(), |at| authority + at);
    let below = url.get(root..).unwrap_or_default();
    let Some(wildcard) = WILDCARDS.iter().filter_map(|wildcard| below.find(*wildcard)).min() else {
        return (url, "");
    };
    let slash = below.get(..wildcard).and_then(|before| before.rfind('/')).unwrap_or_default();
    url.split_at_checked(root + slash + 1).unwrap_or((url, ""))
}

fn url(scheme: &str, rest: &str, text: &str) -> Result<String, String> {
    if rest.split('/').any(|part| part == "..") {
        return Err(format!("expected a URL without '..', found '{text}'"));
    }
    let rest = rest.replace(' ', "%20").replace('?', "%3F").replace('#', "%23");
    let url = format!("{scheme}://{rest}");
    match (Cloud::from_scheme(scheme), scheme) {
        (Some(Cloud::S3 | Cloud::Google), _) => {
            let bucket = rest.split('/').next().unwrap_or_default();
            let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
            if bucket.is_empty() || !bucket.chars().all(allowed) {
                let form = store_url::canonical(&format!("{scheme}://bucket/path"));
                return Err(format!("expected {form}, found '{text}'"));
            }
            if !is_bucket(bucket) {
                return Err(format!("'{bucket}' is not a name of a bucket: expected {BUCKET}; found '{text}'"));
            }
            Ok(store_url::canonical(&url))
        }
        (Some(Cloud::Azure), _) if Container::from_url(&url).is_some() => Ok(store_url::canonical(&url)),
        (Some(Cloud::Azure), _) => Err(Container::refusal(&url)),
        (None, "file") if rest.starts_with('/') => Ok(url),
        (None, "file") => Err(format!("expected file:///absolute/path, found '{text}'")),
        (None, _) => Err(format!("expected a path, a file:// URL, {FORMS}; found '{text}'")),
    }
}

const BUCKET: &str =
    "3 to 255 letters, digits, '-', '_' and '.', not '..', beginning and ending with a letter or digit";

/// What no store takes for a name of a bucket is refused before anything runs. Some take more than others: what is left
/// is for the store to refuse.
fn is_bucket(name: &str) -> bool {
    let ends = [name.chars().next(), name.chars().next_back()];
    (3..=255).contains(&name.len())
        && ends.iter().all(|end| end.is_some_and(|end| end.is_ascii_alphanumeric()))
        && !name.contains("..")
}

fn path(text: &str, folder: &Path) -> Result<String, String> {
    let path = normal(&folder.join(text));
    let url = Url::from_file_path(&path).map_err(|()| format!("'{text}' is not an absolute path on this host"))?;
    let mut url = url.to_string();
    if text.ends_with('/') && !url.ends_with('/') {
        url.push('/');
    }
    Ok(url)
}

/// The path without `.` and `..`, by its text alone.
pub fn normal(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir => _ = normal.pop(),
            Component::Prefix(_) | Component::RootDir | Component::Normal(_) => normal.push(component),
        }
    }
    normal
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_become_absolute_urls() {
        let folder = Path::new("/jobs/daily");
        for (text, expected) in [
            ("data/x.csv", "file:///jobs/daily/data/x.csv"),
            ("./data/", "file:///jobs/daily/data/"),
            ("../in/*.csv", "file:///jobs/in/*.csv"),
            ("/abs/a b?.csv", "file:///abs/a%20b%3F.csv"),
            ("/", "file:///"),
            ("file:///abs/x", "file:///abs/x"),
            ("s3://lake/orders/ds=2026-01-01/", "s3://lake/orders/ds=2026-01-01/"),
            ("gs://lake/a b", "gs://lake/a%20b"),
            ("abfs://raw@acme.dfs.core.windows.net/a/", "abfss://raw@acme.dfs.core.windows.net/a/"),
            ("abfs://raw/a", "az://raw/a"),
            ("s3a://lake/x?.csv", "s3://lake/x%3F.csv"),
        ] {
            assert_eq!(resolve(text, folder).as_deref(), Ok(expected), "{text}");
        }
        for text in
            ["", " ", "s3://", "s3:///x", "hdfs://h/x", "file://host/x", "s3://lake/../c", "a\0b", "s3://u:p@lake/x"]
        {
            assert!(resolve(text, folder).is_err(), "{text:?}");
        }
    }

    #[test]
    fn the_part_before_the_first_wildcard_is_a_folder() {
        for (url, expected) in [
            ("s3://b/x/y-*/z", ("s3://b/x/", "y-*/z")),
            ("s3://b/x/[y]", ("s3://b/x/[y]", "")),
            ("s3://b/{x,y}", ("s3://b/", "{x,y}")),
            ("file:///in/a%20b/%7Bx,y%7D/c%3F.csv", ("file:///in/a%20b/", "%7Bx,y%7D/c%3F.csv")),
            ("s3://b/100%253F/x%3F", ("s3://b/100%253F/", "x%3F")),
            ("s3://b", ("s3://b", "")),
        ] {
            assert_eq!(split_wildcards(url), expected);
        }
    }

    #[test]
    fn names_that_no_store_takes_for_a_bucket_are_refused() {
        let folder = Path::new("/jobs");
        for bucket in ["abc", "Old_Bucket", "a.b-c", &"x".repeat(63)] {
            assert!(resolve(&format!("s3://{bucket}/x"), folder).is_ok(), "{bucket}");
        }
        for bucket in ["ab", "-abc", "abc-", ".abc", "a..b", "_ab", &"x".repeat(256)] {
            let message = resolve(&format!("s3://{bucket}/x"), folder).unwrap_err();
            assert!(message.starts_with(&format!("'{bucket}' is not a name of a bucket")), "{message}");
        }
    }
}
