//! Where the rows of a data frame are written. Pure.

use bytes::Bytes;
use lake_engine_base::sql_type::sql_type;
use lake_engine_connectors::export::Found;
use lake_job::FilesTarget;
use lake_proto::Fault;
use lake_spark_proto::write_operation::save_table::TableSaveMethod;
use lake_spark_proto::write_operation::{SaveMode, SaveTable, SaveType};
use lake_spark_proto::write_operation_v2::Mode;
use lake_spark_proto::{WriteOperation, WriteOperationV2};

use super::columns::plain;
use super::comments::is_format;
use super::depth::Depth;
use super::expressions::{dotted, sql};
use super::files::folder;
use super::names::{Column, Items, Scope, same};
use super::part::{Part, Query};
use super::problem::{MISMATCH, unsupported};
use super::relations::{Writer, no_column};
use super::tables::by_path;
use super::words::{joined, literal, name};

const INSTEAD: &str = "make a view of it, and write INSERT or CREATE TABLE … AS SELECT * FROM the_view";
pub(super) const INSERT_OVERWRITE: &str = "INSERT OVERWRITE";
/// Further columns of the source of a MERGE: which rows of the table go, and the place of a row in its partition.
const GOING: &str = "`_lake_going`";
const PLACE: &str = "`_lake_place`";

/// Rows that are written into a table or a folder.
#[derive(Debug)]
pub(super) struct Save {
    pub(super) query: Query,
    pub(super) table: String,
    pub(super) target: Target,
    /// Whether rows that overwrite others replace only those of their partitions. `None` leaves it to the session.
    pub(super) is_dynamic: Option<bool>,
    /// Statements that follow, unless the table was there and is left as it is.
    pub(super) then: Vec<String>,
}

impl Save {
    pub(super) fn new(query: Query, table: String, target: Target) -> Self {
        Self { query, table, target, is_dynamic: None, then: Vec::new() }
    }
}

/// What becomes of the table.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// It is made by CREATE, with `how` behind that word.
    Created { how: &'static str, options: String },
    /// It is made anew, or only the partitions of the rows are.
    Overwritten { options: String },
    /// It is there, and made anew.
    Replaced { options: String },
    /// It gets rows whose columns are found by their names. With `options` it is made where it is missing. It may get columns that
    /// it lacks.
    ByName { options: Option<String>, may_grow: bool },
    /// Rows whose columns are found by their names replace all others, or only those of their partitions.
    Filled,
    /// It gets rows whose columns are in its order.
    ByPlace { word: &'static str },
    /// The rows replace those of the same partitions, or all of a table that has none. With `options` it is made where it is missing.
    Partitions { is_by_place: bool, options: Option<String> },
    /// The query is the whole statement that changes it.
    Changed,
    /// It is a folder, which may have files.
    Files(Box<FilesTarget>, Found),
}

/// `df.write.save(…)`, `df.write.saveAsTable(…)` and `df.write.insertInto(…)`
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) for what SQL cannot say; those of the data frame.
pub(super) fn saved(writer: Writer<'_>, write: &WriteOperation, depth: Depth) -> Result<Save, Fault> {
    let is_arranged = !write.sort_column_names.is_empty() || !write.clustering_columns.is_empty();
    if is_arranged || write.bucket_by.is_some() {
        return Err(unsupported("bucketBy(), sortBy() and clusterBy()", "use partitionBy()"));
    }
    let format = write.source.as_deref();
    let (table, is_inserted) = match &write.save_type {
        Some(SaveType::Table(SaveTable { table_name, save_method })) => {
            of_tables(format)?;
            (dotted(table_name), *save_method == i32::from(TableSaveMethod::InsertInto))
        }
        Some(SaveType::Path(path))
            if format.is_none_or(|format| format.is_empty() || format.eq_ignore_ascii_case("delta")) =>
        {
            (by_path(path), false)
        }
        Some(SaveType::Path(path)) => return in_files(writer, write, path, depth),
        None => {
            let what = format!("df.write.save() without a path, in the format '{}'", format.unwrap_or_default());
            return Err(unsupported(&what, "write a table; a job exports rows into databases"));
        }
    };
    let wanted = Options::of(write.options.iter())?;
    let partitions: Vec<String> = write.partitioning_columns.iter().map(|column| name(column)).collect();
    let options = partitioned_by(&partitions);
    let mode = SaveMode::try_from(write.mode).unwrap_or(SaveMode::Unspecified);
    let target = match mode {
        SaveMode::Overwrite if wanted.condition.is_some() => {
            let condition = wanted.condition.unwrap_or_default();
            return in_place_of(writer, write.input.as_ref(), table, |scope| scope.text(&condition), depth);
        }
        SaveMode::Overwrite if is_inserted => Target::ByPlace { word: INSERT_OVERWRITE },
        _ if is_inserted => Target::ByPlace { word: "INSERT INTO" },
        SaveMode::Append => {
            Target::ByName { options: Some(options), may_grow: wanted.may_grow || write.with_schema_evolution }
        }
        SaveMode::Overwrite if wanted.has_new_columns && wanted.is_dynamic != Some(true) => {
            Target::Created { how: "OR REPLACE TABLE", options }
        }
        SaveMode::Overwrite => Target::Overwritten { options },
        SaveMode::Ignore => Target::Created { how: "TABLE IF NOT EXISTS", options },
        SaveMode::ErrorIfExists | SaveMode::Unspecified => Target::Created { how: "TABLE", options },
    };
    let save = save(writer, write.input.as_ref(), table, target, depth)?;
    Ok(Save { is_dynamic: wanted.is_dynamic, ..save })
}

/// `df.writeTo(…)`
///
/// # Errors
/// As [`saved`].
pub(super) fn written_to(writer: Writer<'_>, write: &WriteOperationV2, depth: Depth) -> Result<Save, Fault> {
    of_tables(write.provider.as_deref())?;
    let wanted = Options::of(write.options.iter())?;
    if !write.clustering_columns.is_empty() {
        return Err(unsupported("clusterBy()", "use partitionedBy()"));
    }
    let scope = Scope { columns: &[], depth };
    let partitions =
        write.partitioning_columns.iter().map(|column| sql(column, scope)).collect::<Result<Vec<_>, _>>()?;
    let (options, table, input) = (partitioned_by(&partitions), dotted(&write.table_name), write.input.as_ref());
    let target = match Mode::try_from(write.mode) {
        Ok(Mode::Create) => Target::Created { how: "TABLE", options },
        Ok(Mode::CreateOrReplace) => Target::Created { how: "OR REPLACE TABLE", options },
        Ok(Mode::Replace) => Target::Replaced { options },
        Ok(Mode::Append) => Target::ByName { options: None, may_grow: wanted.may_grow || write.with_schema_evolution },
        Ok(Mode::OverwritePartitions) => Target::Partitions { is_by_place: false, options: None },
        Ok(Mode::Overwrite) => {
            let condition = write.overwrite_condition.clone().unwrap_or_default();
            return in_place_of(writer, input, table, |scope| sql(&condition, scope), depth);
        }
        _ => return Err(unsupported("this way to write a table", INSTEAD)),
    };
    let mut save = save(writer, input, table, target, depth)?;
    // A table that is there keeps its own.
    if matches!(save.target, Target::Created { .. } | Target::Replaced { .. }) {
        save.then.extend(with_properties(&save.table, write.table_properties.iter()));
    }
    Ok(save)
}

fn save(writer: Writer<'_>, input: Option<&Bytes>, table: String, target: Target, depth: Depth) -> Result<Save, Fault> {
    let Some(input) = input else { return Err(unsupported("writing nothing", INSTEAD)) };
    Ok(Save::new(writer.written(input, depth)?, table, target))
}

/// Files in a folder: one, or one for each value of the columns that name folders.
fn in_files(writer: Writer<'_>, write: &WriteOperation, path: &str, depth: Depth) -> Result<Save, Fault> {
    let target = folder(write.source.as_deref().unwrap_or_default(), path, write.options.iter())?;
    let target = FilesTarget { partition_by: write.partitioning_columns.clone(), ..target };
    let found = match SaveMode::try_from(write.mode) {
        Ok(SaveMode::Append) => Found::Keep,
        Ok(SaveMode::Overwrite) => Found::Replace,
        Ok(SaveMode::Ignore) => Found::Leave,
        _ => Found::Refuse,
    };
    let target = Target::Files(Box::new(target), found);
    let mut save = save(writer, write.input.as_ref(), path.to_owned(), target, depth)?;
    if !write.partitioning_columns.is_empty() {
        let keys = joined(&write.partitioning_columns, ", ");
        save.query.text = format!("SELECT * FROM ({}\n) AS t ORDER BY {keys}", save.query.text);
    }
    Ok(save)
}

/// Rows in the place of those of a table that fulfil a condition, as one MERGE. Its source has a further row, and by its key that
/// matches all rows that go. New rows must fulfil the condition, too: the next write with it would not replace them.
fn in_place_of(
    mut writer: Writer<'_>,
    input: Option<&Bytes>,
    table: String,
    condition: impl Fn(Scope<'_>) -> Result<String, Fault>,
    depth: Depth,
) -> Result<Save, Fault> {
    let columns = writer.columns_of(&table, "t")?;
    let goes = condition(Scope { columns: &columns, depth })?;
    let rows = writer.known_part(input, depth)?;
    let there = writer.schema(&Part::new(format!("SELECT * FROM {table}")))?;
    let (mut items, mut written) = (Items::default(), Vec::with_capacity(rows.columns().len()));
    for column in rows.columns() {
        let Some(field) = there.fields().iter().find(|field| same(field.name(), &column.name)) else {
            return Err(no_column(&column.name, &columns));
        };
        items.keep(column);
        // The condition is about values as the table has them.
        let sql = match field.data_type() {
            kind if kind.is_nested() => column.sql.clone(),
            kind => format!("CAST({} AS {})", column.sql, sql_type(&plain(kind))),
        };
        written.push(Column { sql, ..Column::new(field.name()) });
    }
    let stays = condition(Scope { columns: &written, depth })?;
    let asked = condition(Scope { columns: &[], depth })?;
    let message = format!("{MISMATCH}, {asked}: leave it out, or replace more rows; nothing was written");
    let nothing = "NULL, ".repeat(items.texts.len());
    let source = format!(
        "SELECT {}, CASE WHEN {stays} THEN CAST(NULL AS INT) ELSE raise_error({}) END AS {GOING} FROM {} AS t \
         UNION ALL SELECT {nothing}1",
        items.text(),
        literal(&message),
        rows.nested()
    );
    let text = format!(
        "MERGE INTO {table} AS t USING ({source}) AS s ON s.{GOING} = CASE WHEN {goes} THEN 1 END \
         WHEN MATCHED THEN DELETE WHEN NOT MATCHED AND s.{GOING} IS NULL THEN INSERT *"
    );
    Ok(Save::new(writer.query(text), table, Target::Changed))
}

/// Rows in the place of those in the same partitions, as one MERGE. The first row of each partition is there twice: once for
/// itself, and once to match all rows that go. So the query runs once.
pub(super) fn in_partitions(table: &str, partitions: &[String], query: &str) -> String {
    let same: String = partitions.iter().map(|key| name(key)).map(|key| format!(" AND t.{key} <=> s.{key}")).collect();
    let keys = joined(partitions, ", ");
    let placed =
        format!("SELECT *, row_number() OVER (PARTITION BY {keys} ORDER BY {keys}) AS {PLACE} FROM ({query}\n) AS q");
    let twice = format!("explode(CASE WHEN {PLACE} = 1 THEN array(true, false) ELSE array(false) END)");
    format!(
        "MERGE INTO {table} AS t USING (SELECT *, {twice} AS {GOING} FROM ({placed}) AS q) AS s ON s.{GOING}{same} \
         WHEN MATCHED THEN DELETE WHEN NOT MATCHED AND NOT s.{GOING} THEN INSERT *"
    )
}

/// What a CREATE says of the columns that divide a table, which are in SQL.
pub(super) fn partitioned_by(columns: &[String]) -> String {
    if columns.is_empty() { String::new() } else { format!(" PARTITIONED BY ({})", columns.join(", ")) }
}

/// The statement that gives a table its properties, if there are any.
pub(super) fn with_properties<'a>(
    table: &str,
    properties: impl Iterator<Item = (&'a String, &'a String)>,
) -> Option<String> {
    let mut pairs: Vec<String> =
        properties.map(|(key, value)| format!("{} = {}", literal(key), literal(value))).collect();
    pairs.sort_unstable();
    (!pairs.is_empty()).then(|| format!("ALTER TABLE {table} SET TBLPROPERTIES ({})", pairs.join(", ")))
}

fn of_tables(format: Option<&str>) -> Result<(), Fault> {
    match format {
        None | Some("") => Ok(()),
        Some(format) if is_format(format) => Ok(()),
        Some(format) => Err(unsupported(&format!("a table in the format {format}"), "all tables are Delta tables")),
    }
}

/// What options say about writing a table.
#[derive(Debug, Default)]
struct Options {
    may_grow: bool,
    /// A table that is replaced gets the columns of the rows, which is so without it, too.
    has_new_columns: bool,
    /// Whether the rows replace only those of their partitions.
    is_dynamic: Option<bool>,
    /// The rows replace those that fulfil it.
    condition: Option<String>,
}

impl Options {
    fn of<'a>(options: impl Iterator<Item = (&'a String, &'a String)>) -> Result<Self, Fault> {
        let mut found = Self::default();
        for (option, value) in options {
            match option.to_lowercase().as_str() {
                "mergeschema" => found.may_grow = value.eq_ignore_ascii_case("true"),
                "partitionoverwritemode" => found.is_dynamic = Some(value.eq_ignore_ascii_case("dynamic")),
                "replacewhere" => found.condition = Some(value.clone()),
                "overwriteschema" => found.has_new_columns = value.eq_ignore_ascii_case("true"),
                _ => return Err(unsupported(&format!("the option {option} of a table that is written"), INSTEAD)),
            }
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use arrow::datatypes::{DataType, Field, Schema};
    use lake_spark_proto::relation::RelType;
    use lake_spark_proto::{Relation, Sql};

    use super::super::depth::closed;
    use super::super::part::Known;
    use super::*;

    fn write(mode: SaveMode, save_type: SaveType, option: Option<(&str, &str)>) -> WriteOperation {
        let text = Sql { query: "SELECT 1 AS a".to_owned(), ..Sql::default() };
        WriteOperation {
            input: Some(closed(&Relation { rel_type: Some(RelType::Sql(text)), ..Relation::default() })),
            save_type: Some(save_type),
            mode: mode.into(),
            partitioning_columns: vec!["a".to_owned()],
            options: option.map(|(option, value)| (option.to_owned(), value.to_owned())).into_iter().collect(),
            ..WriteOperation::default()
        }
    }

    fn into_table(mode: SaveMode, method: TableSaveMethod, option: Option<(&str, &str)>) -> Result<Save, Fault> {
        let table = SaveTable { table_name: "gold.t".to_owned(), save_method: method.into() };
        let write = write(mode, SaveType::Table(table), option);
        let saved = saved(Writer::new(&BTreeMap::new(), "UTC", &mut Known::new()), &write, Depth::default())?;
        assert_eq!((saved.query.text.as_str(), saved.table.as_str()), ("SELECT 1 AS a", "`gold`.`t`"));
        Ok(saved)
    }

    #[test]
    fn the_mode_says_what_becomes_of_the_table() {
        let options = " PARTITIONED BY (`a`)".to_owned();
        let table = TableSaveMethod::SaveAsTable;
        let found = into_table(SaveMode::Overwrite, table, Some(("overwriteSchema", "true"))).unwrap();
        assert_eq!(found.target, Target::Created { how: "OR REPLACE TABLE", options: options.clone() });
        let found = into_table(SaveMode::Append, table, Some(("mergeSchema", "true"))).unwrap();
        assert_eq!(found.target, Target::ByName { options: Some(options.clone()), may_grow: true });
        for (option, is_dynamic) in [("dynamic", true), ("static", false)] {
            let found = into_table(SaveMode::Overwrite, table, Some(("partitionOverwriteMode", option))).unwrap();
            let expected = (Target::Overwritten { options: options.clone() }, Some(is_dynamic));
            assert_eq!((found.target, found.is_dynamic), expected);
        }
        let found = into_table(SaveMode::Overwrite, TableSaveMethod::InsertInto, None).unwrap();
        assert_eq!((found.target, found.is_dynamic), (Target::ByPlace { word: INSERT_OVERWRITE }, None));
        let fault = into_table(SaveMode::Overwrite, table, Some(("txnVersion", "1"))).unwrap_err();
        assert!(fault.message.contains("txnVersion"), "{fault}");
    }

    #[test]
    fn a_path_is_a_table_or_a_folder_with_files() {
        let path = |format: Option<&str>| {
            let mut write = write(SaveMode::Append, SaveType::Path("/out/t".to_owned()), None);
            write.source = format.map(str::to_owned);
            saved(Writer::new(&BTreeMap::new(), "UTC", &mut Known::new()), &write, Depth::default())
        };
        assert_eq!(path(Some("delta")).unwrap().table, "delta.`/out/t`");
        let Save { query, target, .. } = path(Some("parquet")).unwrap();
        assert_eq!(query.text, "SELECT * FROM (SELECT 1 AS a\n) AS t ORDER BY `a`");
        let Target::Files(target, Found::Keep) = target else { panic!("{target:?}") };
        assert_eq!((target.url.as_str(), target.partition_by.as_slice()), ("file:///out/t", &["a".to_owned()][..]));
        assert!(path(Some("orc")).unwrap_err().message.contains("'orc'"));
    }

    /// `df.writeTo("t").tableProperty("team", "sales")` and its end
    #[test]
    fn only_a_table_that_is_made_gets_properties() {
        for (mode, expected) in [(Mode::Append, 0), (Mode::Create, 1)] {
            let write = WriteOperationV2 {
                input: write(SaveMode::Append, SaveType::Path(String::new()), None).input,
                table_name: "t".to_owned(),
                mode: mode.into(),
                table_properties: [("team".to_owned(), "sales".to_owned())].into(),
                ..WriteOperationV2::default()
            };
            let mut known = Known::new();
            let saved = written_to(Writer::new(&BTreeMap::new(), "UTC", &mut known), &write, Depth::default());
            assert_eq!(saved.unwrap().then.len(), expected, "{mode:?}");
        }
    }

    /// `df.write.mode("overwrite").option("replaceWhere", "a > 1").saveAsTable("t")`
    #[test]
    fn rows_replace_those_that_fulfil_a_condition_in_one_statement() {
        let table = SaveTable { table_name: "t".to_owned(), save_method: TableSaveMethod::SaveAsTable.into() };
        let write = write(SaveMode::Overwrite, SaveType::Table(table), Some(("replaceWhere", "a > 1")));
        let (kept, mut known) = (BTreeMap::new(), Known::new());
        let columns = Arc::new(Schema::new(vec![Field::new("a", DataType::Int32, true)]));
        for text in ["SELECT * FROM `t`", "SELECT 1 AS a"] {
            known.learn(text.to_owned(), columns.clone());
        }
        let saved = saved(Writer::new(&kept, "UTC", &mut known), &write, Depth::default()).unwrap();
        assert_eq!(saved.target, Target::Changed);
        let message = format!("{MISMATCH}, a > 1: leave it out, or replace more rows; nothing was written");
        let source = format!(
            "SELECT `a`, CASE WHEN CAST(`a` AS int) > 1 THEN CAST(NULL AS INT) ELSE raise_error('{message}') END \
             AS `_lake_going` FROM (SELECT 1 AS a\n) AS t UNION ALL SELECT NULL, 1"
        );
        let expected = format!(
            "MERGE INTO `t` AS t USING ({source}) AS s ON s.`_lake_going` = CASE WHEN t.`a` > 1 THEN 1 END \
             WHEN MATCHED THEN DELETE WHEN NOT MATCHED AND s.`_lake_going` IS NULL THEN INSERT *"
        );
        assert_eq!(saved.query.text, expected);
    }
}
