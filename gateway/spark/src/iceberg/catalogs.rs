//! The catalogues of Iceberg that a program configures as `spark.sql.catalog.…`. Edge: a relative folder begins in the working directory.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use lake_engine_warehouse::table_url;
use lake_proto::Fault;

use crate::describe::CATALOG;
use crate::problem::unsupported;

const PREFIX: &str = "spark.sql.catalog.";
const DEFAULT_CATALOG: &str = "spark.sql.defaultCatalog";

/// By their names in lower case. The settings refuse statements that name a catalogue of another format.
#[derive(Debug, Default)]
pub(crate) struct Catalogs {
    known: BTreeMap<String, Catalog>,
    /// Of names without one.
    pub(crate) default: String,
    /// All that are configured, served or not, and do not mean the warehouse.
    pub(crate) foreign: Vec<String>,
    /// Whether the folder that `spark_catalog` names is that of the warehouse.
    has_session_folder: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Catalog {
    /// Another name of the warehouse.
    Warehouse,
    /// A Hadoop catalogue at this URL: the table `a.b` is in its folder `a/b`.
    Folder(String),
    /// Its tables are only read.
    Rest(RestOptions),
    /// Of any other type.
    Refused,
}

/// They have secrets.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct RestOptions(pub(crate) BTreeMap<String, String>);

impl fmt::Debug for RestOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let option = |key: &str| self.0.get(key).and_then(|value| value.rsplit('@').next());
        write!(f, "{:?}", ["uri", "warehouse", "prefix"].map(option))
    }
}

impl Catalogs {
    /// `root` is the URL of the warehouse. Without one it is that of the default catalogue, as a program's gateway has it.
    pub(crate) fn new(settings: &BTreeMap<String, String>, root: Option<&str>) -> Self {
        let default =
            settings.get(DEFAULT_CATALOG).map_or_else(|| CATALOG.to_owned(), |name| name.trim().to_lowercase());
        let with_prefix = |prefix: String| {
            let keys = settings.range(prefix.clone()..);
            keys.map_while(move |(key, value)| Some((key.strip_prefix(&prefix)?.to_owned(), value.trim().to_owned())))
        };
        let (mut known, mut foreign) = (BTreeMap::new(), Vec::new());
        let mut has_session_folder = false;
        for (name, class) in with_prefix(PREFIX.to_owned()).filter(|(name, _)| !name.contains('.')) {
            let kind = settings.get(&format!("{PREFIX}{name}.type"));
            if name != CATALOG || kind.is_some_and(|kind| !["hive", "hadoop"].contains(&kind.to_lowercase().as_str())) {
                foreign.push(name.to_lowercase());
            }
            if !class.starts_with("org.apache.iceberg.") {
                continue;
            }
            let options: BTreeMap<String, String> = with_prefix(format!("{PREFIX}{name}.")).collect();
            let name = name.to_lowercase();
            let is_root = |url: &str| root.map_or(name == default, |root| root.trim_end_matches('/') == url);
            let found = catalog(options, is_root).unwrap_or(Catalog::Refused);
            if name != CATALOG {
                known.insert(name, found);
            } else if found == Catalog::Warehouse {
                has_session_folder = true;
            }
        }
        foreign.retain(|name| known.get(name) != Some(&Catalog::Warehouse));
        Self { known, default, foreign, has_session_folder }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.known.is_empty()
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Catalog> {
        self.known.get(&name.to_lowercase())
    }

    /// Whether the setting describes one of these catalogues, or makes the warehouse the default one.
    pub(crate) fn serves(&self, key: &str) -> bool {
        key.strip_prefix(PREFIX).and_then(|name| self.get(name)).is_some_and(|catalog| *catalog != Catalog::Refused)
            || self.serves_jobs(key)
    }

    /// The same for pipelines and other jobs, which know only the warehouse.
    pub(crate) fn serves_jobs(&self, key: &str) -> bool {
        if key == "spark.sql.catalog.spark_catalog.warehouse" {
            return self.has_session_folder;
        }
        key.strip_prefix(PREFIX)
            .or((key == DEFAULT_CATALOG).then_some(&self.default))
            .is_some_and(|name| self.is_warehouse(name))
    }

    /// Whether this is another name of the warehouse.
    pub(crate) fn is_warehouse(&self, name: &str) -> bool {
        self.get(name) == Some(&Catalog::Warehouse)
    }

    /// Whether a new table of this name is one of Iceberg, whatever format its statement names.
    pub(crate) fn makes_iceberg(&self, name: &[String]) -> bool {
        match name {
            [format, path] if format.eq_ignore_ascii_case("delta") && path.contains('/') => false,
            [catalog, _, ..] if self.get(catalog).is_some() => true,
            _ => name.len() < 3 && self.is_warehouse(&self.default),
        }
    }

    /// The folder of a table in a Hadoop catalogue; `None` for a table of the warehouse.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for another catalogue, since those tables that are read have been lent by now.
    pub(crate) fn table_folder(&self, name: &[String]) -> Result<Option<String>, Fault> {
        let [catalog, _, ..] = name else { return Ok(None) };
        match self.get(catalog) {
            Some(Catalog::Rest(_)) => Err(only_read(catalog)),
            Some(Catalog::Refused) => Err(refused(catalog)),
            Some(Catalog::Folder(_) | Catalog::Warehouse) | None => self.folder(name),
        }
    }

    /// The folder of a table or namespace in a Hadoop catalogue; `None` for any other name.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for a part that is no name of a folder.
    pub(crate) fn folder(&self, name: &[String]) -> Result<Option<String>, Fault> {
        let Some((Some(Catalog::Folder(root)), parts)) =
            name.split_first().map(|(first, rest)| (self.get(first), rest))
        else {
            return Ok(None);
        };
        let is_plain = |part: &String| {
            !part.is_empty() && part.chars().all(|letter| letter.is_alphanumeric() || "_-".contains(letter))
        };
        if let [_, _, last] = parts
            && ["branch_", "tag_"].iter().any(|start| last.starts_with(start))
        {
            return Err(unsupported(
                &format!("the branch or tag '{last}' in a name"),
                "read it with VERSION AS OF, and write the table itself",
            ));
        }
        if let Some(part) = parts.iter().find(|part| !is_plain(part)) {
            return Err(unsupported(
                &format!("the name '{part}' in a Hadoop catalog"),
                "use letters, digits, '_' and '-'",
            ));
        }
        Ok(Some(std::iter::once(root).chain(parts).cloned().collect::<Vec<_>>().join("/")))
    }
}

fn catalog(options: BTreeMap<String, String>, is_root: impl Fn(&str) -> bool) -> Option<Catalog> {
    // Names without a namespace would lead elsewhere.
    if options.get("default-namespace").is_some_and(|namespace| namespace != "default") {
        return None;
    }
    let class = options.get("catalog-impl").and_then(|class| class.rsplit('.').next()?.strip_suffix("Catalog"));
    match class.or(options.get("type").map(String::as_str)).map(str::to_lowercase).as_deref() {
        Some("rest") => Some(Catalog::Rest(RestOptions(options))),
        Some("hadoop") => {
            let here = std::env::current_dir().unwrap_or_default();
            let url = table_url(options.get("warehouse")?, Path::new(&here)).ok()?;
            // Paths of tables are not encoded.
            let path = url.to_file_path().map_or_else(|()| url.to_string(), |path| path.display().to_string());
            Some(if is_root(url.as_str()) { Catalog::Warehouse } else { Catalog::Folder(path) })
        }
        None if !options.contains_key("uri") && !options.contains_key("warehouse") => Some(Catalog::Warehouse),
        _ => None,
    }
}

/// The refusal of a name in a catalogue of another type.
pub(crate) fn refused(catalog: &str) -> Fault {
    unsupported(
        &format!("the catalog of {PREFIX}{catalog}"),
        "use one of the type hadoop, or rest to read, without default-namespace",
    )
}

/// The refusal of anything but a read of a REST catalog's table.
pub(crate) fn only_read(catalog: &str) -> Fault {
    unsupported(
        &format!("this statement about the REST catalog {catalog}, whose tables Lake reads and does not change,"),
        "write into a catalog of the type hadoop, or into spark_catalog with USING iceberg; Lake's gateway serves such tables as \
         a REST catalog",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_catalogues_that_lead_to_the_configured_place_are_served() {
        let mut settings = BTreeMap::from([(DEFAULT_CATALOG.to_owned(), "main".to_owned())]);
        for (name, options) in [
            ("main", "type=hadoop warehouse=s3a://lake/main/"),
            ("other", "catalog-impl=org.apache.iceberg.hadoop.HadoopCatalog warehouse=/data/other"),
            ("remote", "type=rest uri=http://host token=secret"),
            ("metastore", "uri=thrift://host"),
            ("glue", "type=glue"),
        ] {
            settings.insert(format!("{PREFIX}{name}"), "org.apache.iceberg.spark.SparkCatalog".to_owned());
            let options = options.split(' ').filter_map(|option| option.split_once('='));
            settings.extend(options.map(|(key, value)| (format!("{PREFIX}{name}.{key}"), value.to_owned())));
        }
        let catalogs = Catalogs::new(&settings, Some("s3://lake/main"));
        let served =
            ["main", "other", "remote", "metastore", "glue"].map(|name| catalogs.serves(&format!("{PREFIX}{name}")));
        assert_eq!(served, [true, true, true, false, false]);
        assert!(catalogs.serves(DEFAULT_CATALOG) && !format!("{catalogs:?}").contains("secret"));
        assert!(!Catalogs::new(&settings, Some("s3://lake/elsewhere")).serves(DEFAULT_CATALOG));
        let folder = |parts: [&str; 3]| catalogs.folder(&parts.map(str::to_owned));
        assert_eq!(folder(["Other", "db", "t"]).unwrap().unwrap(), "/data/other/db/t");
        assert!(folder(["other", "..", "t"]).is_err());
    }
}
