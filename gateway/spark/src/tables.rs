//! Names of tables that Spark has and the engine does not: by the path of a Delta table, as in delta.`/data/lake/gold/sales`, and in
//! the schema `default`. Pure.

use std::path::Path;

use chrono::NaiveDateTime;
use lake_engine_warehouse::{Entry, Outside, table_url};
use lake_gateway_base::schemas::PUBLIC;
use lake_job::TableName;
use lake_proto::Fault;
use lake_syntax::{Literal, Name, TableVersion, Tree, path_name, quote_name, quote_parts, split_name};

use super::names::DEFAULT;
use super::problem::unsupported;
use crate::describe::CATALOG;

/// Spark keeps the table `gold.sales` in the folder `gold.db/sales` of its warehouse.
pub(super) const DATABASE_FOLDER: &str = ".db/";

/// The name in SQL of a Delta table by its path.
pub(super) fn by_path(path: &str) -> String {
    format!("delta.{}", quote_name(&path_name(path).pop().unwrap_or_default()))
}

/// The name of a table as a program gives it, in SQL.
pub(super) fn dotted(text: &str) -> String {
    quote_parts(&name_parts(text))
}

/// The parts of that name.
pub(super) fn name_parts(text: &str) -> Name {
    split_name(text).unwrap_or_else(|| vec![text.to_owned()])
}

/// The name of what a program gives as either. The client asks for a clone at a path by that path as its name.
pub(super) fn name_or_path(text: &str) -> Name {
    if split_name(text).is_none() && text.contains('/') { path_name(text) } else { name_parts(text) }
}

/// The name of a table for the engine, whatever schema the session is in.
pub(super) fn whole_name(table: &TableName) -> String {
    quote_parts(&qualified(table))
}

fn qualified(table: &TableName) -> Name {
    vec![if table.schema.is_empty() { PUBLIC } else { table.schema.as_str() }.to_owned(), table.table.clone()]
}

/// The path in delta.`/data/t`. Without a slash it is a table in a schema that is called `delta`.
pub(super) fn delta_path(name: &[String]) -> Option<&str> {
    let [format, path] = in_spark_catalog(name) else { return None };
    (format.eq_ignore_ascii_case("delta") && path.contains('/')).then_some(path)
}

/// The name with the engine's schema for Spark's `default`.
pub(super) fn in_public(name: &[String]) -> Name {
    let is_own = |catalog: &String| [CATALOG, "hive_metastore"].iter().any(|own| catalog.eq_ignore_ascii_case(own));
    match name {
        [catalog @ .., schema, table] if catalog.iter().all(is_own) && schema.eq_ignore_ascii_case(DEFAULT) => {
            [catalog, &[PUBLIC.to_owned(), table.clone()]].concat()
        }
        _ => name.to_vec(),
    }
}

fn in_spark_catalog(name: &[String]) -> &[String] {
    match name {
        [catalog, rest @ ..] if rest.len() == 2 && catalog.eq_ignore_ascii_case(CATALOG) => rest,
        _ => name,
    }
}

/// The table and the version of a path that ends in `@v3` or `@yyyyMMddHHmmssSSS`.
pub(super) fn split_version<'a>(path: &'a str, tree: &mut Tree) -> Option<(&'a str, TableVersion)> {
    let (table, suffix) = path.rsplit_once('@')?;
    if let Some(version) = suffix.strip_prefix(['v', 'V']) {
        return Some((table, TableVersion::Version(version.parse().ok()?)));
    }
    let timestamp = NaiveDateTime::parse_from_str(suffix, "%Y%m%d%H%M%S%3f").ok()?;
    Some((table, TableVersion::Timestamp(tree.constant(Literal::String(timestamp.to_string())))))
}

/// The name of the table at any path, there or not. `root` is the URL of the warehouse, and `entries` are its tables.
///
/// # Errors
/// `invalid-job` (code `url`) for a path that is neither local nor in an object store.
pub(super) fn private_name(path: &str, working_directory: &Path, root: &str, entries: &[Entry]) -> Result<Name, Fault> {
    let (url, root) = (table_url(path, working_directory)?, root.trim_end_matches('/'));
    let is_there_in_spark = |entry: &&Entry| {
        let TableName { schema, table } = &entry.name;
        url.as_str() == format!("{root}/{schema}{DATABASE_FOLDER}{table}")
            && entry.location.starts_with(&format!("{root}/{schema}/"))
    };
    let name =
        entries.iter().find(is_there_in_spark).map(|entry| entry.name.clone()).or_else(|| Outside::name(url.as_str()));
    name.as_ref().map(qualified).ok_or_else(|| Fault::internal("the URL of a table has no name"))
}

/// The same on a shared gateway, where a folder of the warehouse has the name, and so the rights, of its table.
///
/// # Errors
/// `invalid-job` for a path where no table can be: one is in a folder of the warehouse, or outside of that in a store.
pub(super) fn shared_name(path: &str, root: &str, entries: &[Entry]) -> Result<Name, Fault> {
    if !path.starts_with('/') && !path.contains(":/") {
        let instead = "a shared gateway takes absolute paths, and spark-submit any";
        return Err(unsupported(&format!("a Delta table at the relative path '{path}'"), instead));
    }
    let url = table_url(path, Path::new("/"))?;
    let (is_local, url, root) = (url.scheme() == "file", url.as_str(), root.trim_end_matches('/'));
    let below = url.strip_prefix(root).and_then(|rest| rest.strip_prefix('/')).unwrap_or_default();
    // The engine decides whether it may be used.
    if let Some(outside) = Outside::name(url).filter(|_| !is_local && below.is_empty() && url != root) {
        return Ok(qualified(&outside));
    }
    if let Some(entry) = entries.iter().find(|entry| entry.location.trim_end_matches('/') == url) {
        return Ok(qualified(&entry.name));
    }
    // The engine finds no others by their names.
    let is_plain = |part: &&str| {
        !part.is_empty()
            && !part.starts_with('-')
            && part
                .chars()
                .all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit() || "_-".contains(letter))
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
    Ok(qualified(&name))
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
        let name = name_parts(text);
        let bound = delta_path(&name).map(|path| shared_name(path, "file:///lake", std::slice::from_ref(&entry)));
        Ok(bound.transpose()?.unwrap_or_else(|| in_public(&name)).join("."))
    }

    #[test]
    fn a_table_is_found_by_its_path_or_in_the_default_schema() {
        for (text, expected) in [
            ("delta.`/lake/gold/sales/`", "gold.sales"),
            ("`delta`.`file:///lake/t`", "public.t"),
            ("delta.`/lake/gold/old`", "gold.new"),
            ("a.default.b", "a.default.b"),
            ("`default`.u", "public.u"),
            ("`spark_catalog`.`default`.`t`", "spark_catalog.public.t"),
            ("hive_metastore.default.t", "hive_metastore.public.t"),
            ("delta.a", "delta.a"),
        ] {
            assert_eq!(written(text).unwrap(), expected);
        }
    }

    #[test]
    fn a_path_elsewhere_is_refused() {
        for path in
            ["/other/gold/sales", "/lake/a/b/c", "/lake/.lake/catalog", "/lake/gold/Sales", "/lake", "/lake/../x"]
        {
            let fault = written(&format!("delta.`{path}`")).unwrap_err();
            assert!(fault.code == "spark-unsupported" && fault.message.contains(path), "{fault}");
        }
    }

    #[test]
    fn a_path_in_s3_is_a_table_of_the_warehouse_or_one_outside() {
        let name = |path: &str| shared_name(path, "s3://lake/warehouse", &[]).map(|name| quote_parts(&name));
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
