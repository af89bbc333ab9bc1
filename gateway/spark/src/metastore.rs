//! Whether a program uses its Hive metastore, by its settings. Pure.

use std::collections::BTreeMap;

use lake_engine_warehouse::Metastore;
use lake_proto::Fault;
use lake_settings::invalid;

/// Programs have long named their metastore without an effect, so that alone must not hand them production's tables.
pub(super) const SETTING: &str = "spark.lake.useMetastore";
/// Spark takes a setting of Hive with any of these, and the first one wins.
const PREFIXES: [&str; 3] = ["spark.", "", "spark.hadoop."];

pub(super) fn is_uris(key: &str) -> bool {
    key.ends_with("hive.metastore.uris")
}

/// # Errors
/// `invalid-job` (code `config` or `metastore`) for settings that lead to no metastore that can be used.
pub(super) fn from_settings(settings: &BTreeMap<String, String>) -> Result<Option<Metastore>, Fault> {
    match settings.get(SETTING).map(|value| value.trim().to_lowercase()).as_deref() {
        None | Some("false") => return Ok(None),
        Some("true") => {}
        Some(other) => return Err(invalid(format!("{SETTING}: expected true or false, found '{other}'"))),
    }
    let get = |name: &str| PREFIXES.iter().find_map(|prefix| settings.get(&format!("{prefix}hive.metastore.{name}")));
    for name in ["sasl.enabled", "use.SSL"] {
        if get(name).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            return Err(invalid(format!(
                "hive.metastore.{name} is true, and only a metastore without Kerberos and TLS can be used"
            )));
        }
    }
    if get("catalog.default")
        .or(settings.get("spark.hadoop.metastore.catalog.default"))
        .is_some_and(|name| name != "hive")
    {
        return Err(invalid("of a metastore only the catalog 'hive' can be used: leave out metastore.catalog.default"));
    }
    let uris = get("uris")
        .ok_or_else(|| invalid(format!("{SETTING} needs hive.metastore.uris, as a setting or in hive-site.xml")))?;
    Ok(Some(Metastore::new(uris, Some((super::files::table_options, settings.clone())))?))
}
