//! Names of tables that Spark has and the engine does not: by the path of a Delta table, as in delta.`/data/lake/gold/sales`, and in
//! the schema `default`. Pure.

use std::ops::Range;
use std::path::Path;

use chrono::NaiveDateTime;
use lake_engine_warehouse::{Entry, Outside, table_url};
use lake_gateway_base::schemas::PUBLIC;
use lake_job::TableName;
use lake_proto::Fault;

use super::problem::unsupported;
use super::statement::{DEFAULT, parts};
use super::words::{Word, joined, name, unquoted, words};

/// Spark keeps the table `gold.sales` in the folder `gold.db/sales` of its warehouse.
pub(super) const DATABASE_FOLDER: &str = ".db/";

/// Such a name, or the part of it that the engine does not have, by its place in a text.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Foreign {
    place: Range<usize>,
    /// `None` for the schema `default`.
    pub(super) path: Option<String>,
}

/// The name of a Delta table by its path.
pub(super) fn by_path(path: &str) -> String {
    let prefix = match path {
        // An empty path is to be refused, and not to mean the working directory.
        "" => "file://",
        _ if path.starts_with('/') || path.contains(":/") => "",
        _ => "./",
    };
    format!("delta.{}", name(&format!("{prefix}{path}")))
}

/// The name of a table as a program gives it, in SQL.
pub(super) fn dotted(text: &str) -> String {
    parts(text).map_or_else(|| name(text), |parts| joined(parts, "."))
}

/// The name of a table for the engine, whatever schema the session is in.
pub(super) fn whole_name(table: &TableName) -> String {
    let schema = if table.schema.is_empty() { PUBLIC } else { table.schema.as_str() };
    joined([schema, table.table.as_str()], ".")
}

/// The names in a text that the engine does not have.
pub(super) fn foreign(text: &str) -> Vec<Foreign> {
    let words = words(text);
    let is_name = |word: &Word<'_>| !word.text.starts_with(['\'', '"']);
    let mut found = Vec::new();
    for (at, three) in words.windows(3).enumerate() {
        let [first, dot, second] = three else { continue };
        if !dot.is(".") || !is_name(first) || !is_name(second) {
            continue;
        }
        // Behind a catalogue stands a schema; behind anything else that is a name of its own, a column or a field.
        let above = at.checked_sub(2).and_then(|above| words.get(above..at));
        let is_catalog = |word: &Word<'_>| unquoted(word.text).eq_ignore_ascii_case("spark_catalog");
        let is_below = matches!(above, Some([above, dot]) if dot.is(".") && !is_catalog(above));
        let (schema, table) = (unquoted(first.text), unquoted(second.text));
        if is_below {
            continue;
        }
        if schema.eq_ignore_ascii_case(DEFAULT) {
            found.push(Foreign { place: first.start..first.end(), path: None });
        } else if schema.eq_ignore_ascii_case("delta")
            && is_path(&table, at.checked_sub(1).and_then(|before| words.get(before)))
        {
            found.push(Foreign { place: first.start..second.end(), path: Some(table) });
        }
    }
    found
}

/// A read of a path that ends in `@v3` or `@yyyyMMddHHmmssSSS`.
pub(super) struct VersionedPath {
    pub(super) place: Range<usize>,
    pub(super) path: String,
    /// The same with `AS OF`.
    pub(super) sql: String,
}

/// Those of a text, from the last to the first.
pub(super) fn versioned_paths(text: &str) -> Vec<VersionedPath> {
    let versioned = |Foreign { place, path }: Foreign| {
        let path = path?;
        let (table, suffix) = path.rsplit_once('@')?;
        let clause = match suffix.strip_prefix(['v', 'V']) {
            Some(version) => format!("VERSION AS OF {}", version.parse::<u64>().ok()?),
            None => format!("TIMESTAMP AS OF '{}'", NaiveDateTime::parse_from_str(suffix, "%Y%m%d%H%M%S%3f").ok()?),
        };
        let before = words(text.get(..place.start)?).pop()?;
        let sql = format!("{} {clause}", by_path(table));
        ["from", "join", "using"].iter().any(|word| before.is(word)).then_some(VersionedPath { place, path, sql })
    };
    if text.contains('@') { foreign(text).into_iter().rev().filter_map(versioned).collect() } else { Vec::new() }
}

/// Whether what follows `delta.` is a path. After other words than these, delta.`km/h` is a column of a relation called `delta`.
fn is_path(name: &str, before: Option<&Word<'_>>) -> bool {
    const BEFORE_TABLES: [&str; 19] = [
        "from",
        "join",
        "into",
        "table",
        "update",
        "using",
        "overwrite",
        "exists",
        "optimize",
        "vacuum",
        "restore",
        "history",
        "detail",
        "describe",
        "desc",
        "extended",
        "formatted",
        "tblproperties",
        "clone",
    ];
    let is_table = before.is_none_or(|before| BEFORE_TABLES.iter().any(|word| before.is(word)));
    ["/", "./", "../"].iter().any(|start| name.starts_with(start))
        || name.contains(":/")
        || (is_table && name.contains('/'))
}

/// The text with names that the engine has.
///
/// # Errors
/// Those of `resolve`, which gives the name of a path.
pub(super) fn renamed(
    text: &str,
    foreign: &[Foreign],
    resolve: impl Fn(&str) -> Result<String, Fault>,
) -> Result<String, Fault> {
    let (mut written, mut copied) = (String::with_capacity(text.len()), 0);
    for Foreign { place, path } in foreign {
        written.push_str(text.get(copied..place.start).unwrap_or_default());
        match path {
            Some(path) => written.push_str(&resolve(path)?),
            None => written.push_str(PUBLIC),
        }
        copied = place.end;
    }
    written.push_str(text.get(copied..).unwrap_or_default());
    Ok(written)
}

/// The name of the table at any path, there or not. `root` is the URL of the warehouse, and `entries` are its tables.
///
/// # Errors
/// `invalid-job` (code `url`) for a path that is neither local nor in an object store.
pub(super) fn private_name(
    path: &str,
    working_directory: &Path,
    root: &str,
    entries: &[Entry],
) -> Result<String, Fault> {
    let (url, root) = (table_url(path, working_directory)?, root.trim_end_matches('/'));
    let is_there_in_spark = |entry: &&Entry| {
        let TableName { schema, table } = &entry.name;
        url.as_str() == format!("{root}/{schema}{DATABASE_FOLDER}{table}")
            && entry.location.starts_with(&format!("{root}/{schema}/"))
    };
    let name =
        entries.iter().find(is_there_in_spark).map(|entry| entry.name.clone()).or_else(|| Outside::name(url.as_str()));
    name.as_ref().map(whole_name).ok_or_else(|| Fault::internal("the URL of a table has no name"))
}

/// The same on a shared gateway, where a folder of the warehouse has the name, and so the rights, of its table.
///
/// # Errors
/// `invalid-job` for a path where no table can be: one is in a folder of the warehouse, or outside of that in a store.
pub(super) fn shared_name(path: &str, root: &str, entries: &[Entry]) -> Result<String, Fault> {
    if !path.starts_with('/') && !path.contains(":/") {
        let instead = "a shared gateway takes absolute paths, and spark-submit any";
        return Err(unsupported(&format!("a Delta table at the relative path '{path}'"), instead));
    }
    let url = table_url(path, Path::new("/"))?;
    let (is_local, url, root) = (url.scheme() == "file", url.as_str(), root.trim_end_matches('/'));
    let below = url.strip_prefix(root).and_then(|rest| rest.strip_prefix('/')).unwrap_or_default();
    // The engine decides whether it may be used.
    if let Some(outside) = Outside::name(url).filter(|_| !is_local && below.is_empty() && url != root) {
        return Ok(whole_name(&outside));
    }
    if let Some(entry) = entries.iter().find(|entry| entry.location.trim_end_matches('/') == url) {
        return Ok(whole_name(&entry.name));
    }
    // The engine finds no others by their names.
    let is_plain = |part: &&str| {
        part.starts_with(|letter: char| letter.is_ascii_lowercase() || letter == '_')
            && part.chars().all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '_')
    };
    let parts: Vec<&str> = below.split('/').filter(is_plain).collect();
    let (schema, table) = match parts.as_slice() {
        [table] if below == *table => ("", *table),
        [schema, table] if below.len() == schema.len() + table.len() + 1 => (*schema, *table),
        _ => {
            let instead = format!(
                "tables are in folders of the warehouse, as in {root}/gold/sales with small letters, or outside of it in a bucket"
            );
            return Err(unsupported(&format!("a Delta table at '{path}'"), &instead));
        }
    };
    let name = TableName { schema: schema.to_owned(), table: table.to_owned() };
    let is_elsewhere = |entry: &Entry| !entry.location.is_empty() && !entry.location.starts_with(&format!("{root}/"));
    if entries.iter().any(|entry| entry.name == name && is_elsewhere(entry)) {
        let instead = format!("the name {name} has another LOCATION, so use another folder");
        return Err(unsupported(&format!("a Delta table at '{path}'"), &instead));
    }
    Ok(whole_name(&name))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::datatypes::Schema;
    use lake_engine_warehouse::EntryKind;

    use super::*;

    fn written(text: &str) -> Result<String, Fault> {
        let entry = Entry {
            name: TableName { schema: "gold".to_owned(), table: "new".to_owned() },
            kind: EntryKind::Table,
            columns: Arc::new(Schema::empty()),
            comment: None,
            location: "file:///lake/gold/old".to_owned(),
        };
        renamed(text, &foreign(text), |path| shared_name(path, "file:///lake", std::slice::from_ref(&entry)))
    }

    #[test]
    fn a_table_is_found_by_its_path_or_in_the_default_schema() {
        for (text, expected) in [
            ("select * from delta.`/lake/gold/sales/`", "select * from `gold`.`sales`"),
            ("merge into `delta`.`file:///lake/t` as t using u", "merge into `public`.`t` as t using u"),
            (
                "select * from delta.`/lake/gold/old` where a.default.b = 1",
                "select * from `gold`.`new` where a.default.b = 1",
            ),
            (
                "select 'default.t' from spark_catalog.default.t, `default`.u",
                "select 'default.t' from spark_catalog.public.t, public.u",
            ),
            ("select * from `spark_catalog`.`default`.`t`", "select * from `spark_catalog`.public.`t`"),
            ("select delta.a, delta.`km/h` from delta", "select delta.a, delta.`km/h` from delta"),
        ] {
            assert_eq!(written(text).unwrap(), expected);
        }
    }

    #[test]
    fn a_path_elsewhere_is_refused() {
        for path in
            ["/other/gold/sales", "/lake/a/b/c", "/lake/.lake/catalog", "/lake/gold/Sales", "/lake", "/lake/../x"]
        {
            let fault = written(&format!("select * from delta.`{path}`")).unwrap_err();
            assert!(fault.code == "spark-unsupported" && fault.message.contains(path), "{fault}");
        }
    }

    #[test]
    fn a_path_in_s3_is_a_table_of_the_warehouse_or_one_outside() {
        let name = |path: &str| shared_name(path, "s3://lake/warehouse", &[]);
        assert_eq!(name("s3a://lake/warehouse/gold/sales/").unwrap(), "`gold`.`sales`");
        for (path, url) in
            [("s3a://silver/Sales/", "s3://silver/Sales"), ("s3://lake/warehouses/t", "s3://lake/warehouses/t")]
        {
            assert_eq!(name(path).unwrap(), whole_name(&Outside::name(url).unwrap()));
        }
        for path in ["s3://lake/warehouse", "s3://lake/warehouse/.lake/catalog", "s3://silver/../lake"] {
            assert!(name(path).is_err(), "{path}");
        }
    }
}
