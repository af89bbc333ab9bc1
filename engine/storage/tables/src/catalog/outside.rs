//! Folders in object stores outside the warehouse that a gateway lets its clients use, and the names of Delta tables by path. Pure.
//!
//! Such a name has the URL of its table in hexadecimal digits. So it needs no entry in the catalogue, and keeps the case of its
//! path in every language. The folders alone decide who may use it: the rights of the warehouse do not know it.

use std::collections::BTreeMap;
use std::path::Path;

use lake_engine_base::{EngineError, Result};
use lake_job::{TableName, resolve_location};
use lake_proto::places::{Places, Right, normal};
use lake_proto::store_url::{self, Cloud, Container, FORMS};
use lake_proto::{ErrorClass, Fault};
use url::Url;

use super::mounts::resolve_mount;

const SCHEMA: &str = "_lake_outside";
/// Before the digits, because a name begins with a letter.
const LETTER: char = 't';
/// Names leave out these two schemes, and have all others.
const SCHEME: &str = "s3://";
const LOCAL_SCHEME: &str = "file://";

/// Folders with what may be done there; none at first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outside(BTreeMap<String, Right>);

impl Outside {
    /// These folders, beside the warehouse with the URL `root`. What may be written may be read, too.
    ///
    /// # Errors
    /// What was expected, for a text that is no folder, and for a folder that shares files with the warehouse.
    pub fn new(readable: &[String], writable: &[String], root: &str) -> Result<Self, String> {
        let root = store_url::canonical(root);
        let root = root.trim_end_matches('/');
        let mut folders = BTreeMap::<String, Right>::new();
        for (texts, right) in [(writable, Right::Write), (readable, Right::Read)] {
            for text in texts {
                let folder = normal(text).map_err(|fault: Fault| fault.message)?;
                let containers = Container::from_url(&folder).zip(Container::from_url(root));
                if containers.is_some_and(|(one, other)| one.may_be_alias(other)) {
                    return Err(format!(
                        "'{text}' may be in the container of the warehouse: name the account in both URLs"
                    ));
                }
                if is_within(&folder, root) || is_within(root, &folder) {
                    return Err(format!("'{text}' shares files with the warehouse: name a folder apart from that"));
                }
                // The longest one decides, and must not take away what a shorter one allows.
                if !folders.keys().any(|known| is_within(&folder, known)) {
                    folders.insert(folder, right);
                }
            }
        }
        Ok(Self(folders))
    }

    /// The same for stores.
    pub fn places(&self) -> Places {
        Places::named(self.0.clone())
    }

    /// Refuses what may not be done at a URL.
    ///
    /// # Errors
    /// `denied` (code `local-denied`).
    pub fn check(&self, url: &str, right: Right) -> Result<()> {
        if self.places().check(url, right).is_ok() {
            return Ok(());
        }
        let (done, options) = match right {
            Right::Read => ("read", "--allow-local or --allow-write"),
            Right::Write => ("written", "--allow-write"),
        };
        let message = format!(
            "'{url}' cannot be {done}, because it is in no folder that {options} of the gateway names: add its folder there, \
             and restart the gateway"
        );
        Err(EngineError::new(ErrorClass::Denied, "local-denied", message))
    }

    /// The name of the table at a URL, as [`resolve_location`] writes it; `None` for one that is neither in a store nor local.
    pub fn name(url: &str) -> Option<TableName> {
        let path = url.strip_prefix(SCHEME).or_else(|| url.strip_prefix(LOCAL_SCHEME));
        let path = path.or_else(|| Cloud::from_url(url).map(|_| url))?.trim_end_matches('/');
        let digits: Vec<String> = path.bytes().map(|byte| format!("{byte:02x}")).collect();
        Some(TableName { schema: SCHEMA.to_owned(), table: format!("{LETTER}{}", digits.concat()) })
    }

    /// Where the table is, if this is such a name.
    pub fn location(name: &TableName) -> Option<Url> {
        if name.schema != SCHEMA {
            return None;
        }
        let digits = name.table.strip_prefix(LETTER)?;
        let byte = |at: usize| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
        let bytes: Option<Vec<u8>> = (0..digits.len()).step_by(2).map(byte).collect();
        let path = String::from_utf8(bytes?).ok()?;
        let text = match Cloud::from_url(&path) {
            Some(_) => path,
            None => format!("{}{path}", if path.starts_with('/') { LOCAL_SCHEME } else { SCHEME }),
        };
        // A client can write such a name by itself.
        Url::parse(&resolve_location(&text, Path::new("/")).ok()?).ok()
    }

    /// A message with URLs in the place of such names.
    pub fn with_urls(message: &str) -> String {
        let mark = format!("{SCHEMA}.");
        let mut parts = message.split(mark.as_str());
        let mut written = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let end = part.find(|letter: char| !letter.is_ascii_alphanumeric()).unwrap_or(part.len());
            let (table, rest) = part.split_at_checked(end).unwrap_or((part, ""));
            let name = TableName { schema: SCHEMA.to_owned(), table: table.to_owned() };
            written.push_str(&Self::location(&name).map_or_else(|| name.to_string(), String::from));
            written.push_str(rest);
        }
        written
    }
}

/// The URL of a table's folder, without a trailing slash. A relative path begins in `working_directory`.
///
/// # Errors
/// `invalid-job` (code `url`) for what is neither a local path nor one in an object store.
pub fn table_url(path: &str, working_directory: &Path) -> Result<Url> {
    let invalid = |message: String| EngineError::invalid("url", message);
    let mounted = resolve_mount(path);
    let path: &str = &mounted;
    let path = match path.split_once(':') {
        Some(("dbfs", rest)) if rest.starts_with('/') => {
            return Err(invalid(format!(
                "'{path}' is in no mount: add it to spark.lake.mounts, or use a local path, {FORMS}"
            )));
        }
        // Hadoop prints local URLs with one slash.
        Some(("file", rest)) if rest.starts_with('/') && !rest.starts_with("//") => format!("{LOCAL_SCHEME}{rest}"),
        Some((scheme, rest))
            if rest.starts_with('/')
                && !scheme.contains('/')
                && scheme != "file"
                && Cloud::from_scheme(scheme).is_none() =>
        {
            return Err(invalid(format!("'{scheme}:' is not supported for tables: use a local path, {FORMS}")));
        }
        _ => path.to_owned(),
    };
    // Programs put `file://` before paths with `..` in them.
    let escaped = path.replace('?', "%3F").replace('#', "%23");
    let local =
        Url::parse(&escaped).ok().filter(|_| path.starts_with(LOCAL_SCHEME)).and_then(|url| url.to_file_path().ok());
    let path = local.map_or(path, |local| local.to_string_lossy().into_owned());
    let url = resolve_location(&path, working_directory).map_err(invalid)?;
    let mut url = Url::parse(&url).map_err(|error| invalid(format!("'{path}' is no location of a table: {error}")))?;
    let segments: String = url.path().split('/').filter(|part| !part.is_empty()).flat_map(|part| ["/", part]).collect();
    if segments.is_empty() && url.scheme() == "file" {
        return Err(invalid("the root of the file system is no location of a table: name a folder".to_owned()));
    }
    url.set_path(&segments);
    Ok(url)
}

/// Whether `url` is the folder, or lies inside it.
pub(super) fn is_within(url: &str, folder: &str) -> bool {
    url.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outside(readable: &[&str], writable: &[&str]) -> Result<Outside, String> {
        let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>();
        Outside::new(&texts(readable), &texts(writable), "s3a://lake/warehouse/")
    }

    #[test]
    fn only_the_named_folders_may_be_read_or_written() {
        let named = outside(&["s3a://landing/in/", "s3://silver/hr", "s3://lake/raw"], &["s3://silver"]).unwrap();
        for (url, may_read, may_write) in [
            ("s3://landing/in/*.csv", true, false),
            ("s3://landing/inner/a.csv", false, false),
            ("s3://landing", false, false),
            ("s3://silver/hr/people", true, true),
            ("s3://lake/raw/a", true, false),
            ("s3://lake/warehouse/gold/sales", false, false),
            ("file:///silver/a", false, false),
        ] {
            assert_eq!(named.check(url, Right::Read).is_ok(), may_read, "{url}");
            assert_eq!(named.check(url, Right::Write).is_ok(), may_write, "{url}");
        }
        assert_eq!(Outside::default().check("s3://silver/a", Right::Read).unwrap_err().code(), "local-denied");
    }

    #[test]
    fn a_folder_that_shares_files_with_the_warehouse_is_refused() {
        for folder in ["s3://lake", "s3a://lake/warehouse", "s3://lake/warehouse/gold", "s3://other/*", "s3://"] {
            assert!(outside(&[folder], &[]).is_err() && outside(&[], &[folder]).is_err(), "{folder}");
        }
        assert!(outside(&["s3://lake/warehouses"], &[]).is_ok());
    }

    #[test]
    fn all_spellings_of_a_folder_give_one_url() {
        let url = |path| table_url(path, Path::new("/work")).map(String::from);
        for path in ["My Data/t", "./x/../My Data//t/", "file:/work/My Data/t", "file:///work/x/../My%20Data/t"] {
            assert_eq!(url(path).unwrap(), "file:///work/My%20Data/t", "{path}");
        }
        assert_eq!(url("s3a://silver//t/").unwrap(), "s3://silver/t");
        for path in ["", "/", "dbfs:/mnt/t", "hdfs://host/t", "s3://silver/../t"] {
            assert_eq!(url(path).unwrap_err().code(), "url", "{path}");
        }
    }

    #[test]
    fn a_name_keeps_its_url_and_messages_show_that() {
        let name = Outside::name("s3://silver/Sales/day=1/").unwrap();
        assert_eq!(name.table, name.table.to_lowercase());
        assert_eq!(Outside::location(&name).unwrap().as_str(), "s3://silver/Sales/day=1");
        let message = format!("there is no table '{name}', nor {SCHEMA}.other");
        let expected = format!("there is no table 's3://silver/Sales/day=1', nor {SCHEMA}.other");
        assert_eq!(Outside::with_urls(&message), expected);

        assert_eq!(Outside::name("hdfs://silver"), None);
        for url in ["gs://silver/t", "abfss://silver@acme.dfs.core.windows.net/t"] {
            assert_eq!(Outside::location(&Outside::name(url).unwrap()).unwrap().as_str(), url);
        }
        assert_eq!(Outside::location(&Outside::name("file:///Silver").unwrap()).unwrap().as_str(), "file:///Silver");
        assert_eq!(Outside::location(&Outside::name("s3://silver/a/../b").unwrap()), None);
        assert_eq!(Outside::location(&TableName { schema: "gold".to_owned(), table: name.table }), None);
    }
}
