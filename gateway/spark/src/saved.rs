//! Where the rows of a data frame are written. Edge: translates it.

use bytes::Bytes;
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_engine_connectors::export::Found;
use lake_engine_iceberg::partition::HiddenField;
use lake_engine_streaming::Options;
use lake_engine_warehouse as warehouse;
use lake_engine_warehouse::{Creation, ExportRows, Matching, TableWrite};
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_spark_proto::write_operation::save_table::TableSaveMethod;
use lake_spark_proto::write_operation::{SaveMode, SaveTable, SaveType};
use lake_spark_proto::write_operation_v2::Mode;
use lake_spark_proto::{WriteOperation, WriteOperationV2};
use lake_syntax::{Expr, ExprId};

use super::buckets::BucketSpec;
use super::databases::DatabaseWrite;
use super::files::{FileWrite, path_option};
use super::iceberg::{FORMAT, prepare_write, table_in_sql};
use super::names::is_format;
use super::options::Direction;
use super::part::Query;
use super::problem::unsupported;
use super::tables::{by_path, dotted};
use super::topics;
use super::translator::Translator;
use super::write_options;
use crate::translator::ONE_TASK;

const INSTEAD: &str = "make a view of it, and write INSERT or CREATE TABLE … AS SELECT * FROM the_view";

/// Rows that are written into a table or a folder.
#[derive(Debug)]
pub(super) struct Save {
    pub(super) query: Query,
    pub(super) table: String,
    pub(super) target: Target,
    pub(super) buckets: Option<Box<BucketSpec>>,
    /// The same rows for tasks that write files or a database side by side.
    pub(super) for_workers: Option<Box<ExportRows>>,
}

/// What becomes of the table.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// It is a Delta table, which gets the rows in one commit.
    Table(Box<TableWrite>),
    /// It is a folder, which may have files.
    Files(Box<FileWrite>, Found),
    /// It is in a database.
    Database(Box<DatabaseWrite>, Found),
    /// It is a topic of Kafka, by the options of its writer.
    Topic(Options),
    /// The format `noop` computes the rows and drops them.
    Discard,
}

/// `df.write.save(…)`, `df.write.saveAsTable(…)` and `df.write.insertInto(…)`
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) for what SQL cannot say; those of the data frame.
pub(super) async fn saved(translator: &mut Translator<'_>, write: &WriteOperation) -> Result<Save, Fault> {
    let format = write.source.as_deref();
    let chosen = translator.format(format);
    check_layout(write)?;
    if chosen == "jdbc" {
        let database = DatabaseWrite::new(write, &crate::databases::Jvm::of(translator.client))?;
        let target = Target::Database(Box::new(database), found(write));
        return save(translator, write.input.as_ref(), String::new(), target).await;
    }
    if chosen == "noop" {
        return save(translator, write.input.as_ref(), String::new(), Target::Discard).await;
    }
    if chosen == "kafka" {
        if !matches!(found(write), Found::Keep | Found::Refuse) {
            return Err(unsupported("this mode for the format 'kafka'", "write append"));
        }
        let target = Target::Topic(topics::options(translator.client, Direction::Write, &write.options)?);
        return save(translator, write.input.as_ref(), String::new(), target).await;
    }
    let save_type = write.save_type.clone().or_else(|| path_option(&write.options).map(SaveType::Path));
    let (table, creation) = match &save_type {
        Some(SaveType::Table(SaveTable { table_name, save_method })) => {
            of_tables(format)?;
            let is_inserted = *save_method == i32::from(TableSaveMethod::InsertInto);
            (dotted(table_name), if is_inserted { Creation::Never } else { Creation::InCatalog })
        }
        Some(SaveType::Path(name)) if chosen == FORMAT => (table_in_sql(name), Creation::AtPath),
        Some(SaveType::Path(path)) if chosen == "delta" => (by_path(path), Creation::AtPath),
        Some(SaveType::Path(path)) => {
            let target = Target::Files(Box::new(FileWrite::new(&chosen, path, write)?), found(write));
            return save(translator, write.input.as_ref(), path.clone(), target).await;
        }
        None => {
            let what = format!("df.write.save() without a path, in the format '{}'", format.unwrap_or_default());
            return Err(unsupported(&what, "name a path, or use the format jdbc with PostgreSQL or MySQL"));
        }
    };
    let mode = match SaveMode::try_from(write.mode).unwrap_or(SaveMode::Unspecified) {
        SaveMode::Overwrite => warehouse::SaveMode::Overwrite,
        _ if creation == Creation::Never => warehouse::SaveMode::Append,
        SaveMode::Append => warehouse::SaveMode::Append,
        SaveMode::Ignore => warehouse::SaveMode::Ignore,
        SaveMode::ErrorIfExists | SaveMode::Unspecified => warehouse::SaveMode::ErrorIfExists,
    };
    let matching = match format {
        _ if creation == Creation::Never => Matching::ByPosition(Vec::new()),
        Some(format) if format.eq_ignore_ascii_case("delta") => Matching::ByName,
        _ => Matching::LikeParquet,
    };
    let options = write_options::parse(write.options.iter(), |warning| translator.client.warn(warning))?;
    let merge_schema = write.with_schema_evolution.then_some(true).or(options.merge_schema);
    let (partition_by, is_by_name) = (write.partitioning_columns.clone(), matching == Matching::ByName);
    let mut wanted = TableWrite {
        mode,
        creation,
        matching,
        merge_schema,
        partition_by,
        file_format: format
            .map(str::to_lowercase)
            .filter(|format| creation == Creation::InCatalog && !["", "delta"].contains(&format.as_str())),
        file_options: write.options.clone().into_iter().collect(),
        cluster_by: write.clustering_columns.clone(),
        casts_values: (mode, creation) == (warehouse::SaveMode::Append, Creation::InCatalog)
            && is_by_name
            && translator.client.settings().allows_implicit_casts(),
        ..options
    };
    if chosen == FORMAT {
        wanted.location = wanted.location.filter(|_| creation == Creation::InCatalog);
        prepare_write(&mut wanted);
    }
    let buckets = BucketSpec::parse(write)?.map(Box::new);
    Ok(Save { buckets, ..save(translator, write.input.as_ref(), table, Target::Table(Box::new(wanted))).await? })
}

/// Refuses buckets and clustering where Spark or Delta Lake does.
fn check_layout(write: &WriteOperation) -> Result<(), Fault> {
    let is_delta = write.source.as_ref().is_some_and(|format| format.eq_ignore_ascii_case("delta"));
    let saves_table = matches!(&write.save_type, Some(SaveType::Table(table)) if table.save_method != i32::from(TableSaveMethod::InsertInto));
    let leaves_format = saves_table && write.source.is_none() && path_option(&write.options).is_none();
    let message = match &write.bucket_by {
        Some(_) if is_delta || !saves_table => {
            "bucketBy() is for saveAsTable() in other formats than delta: use partitionBy()"
        }
        None if !write.sort_column_names.is_empty() => "sortBy() must be used together with bucketBy(): use orderBy()",
        _ if !write.clustering_columns.is_empty() && !is_delta && !leaves_format => {
            return Err(unsupported("clusterBy() without the format delta", "use partitionBy()"));
        }
        _ => return Ok(()),
    };
    Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::SqlUnsupported, message))
}

/// `df.writeTo(…)`
///
/// # Errors
/// As [`saved`].
pub(super) async fn written_to(translator: &mut Translator<'_>, write: &WriteOperationV2) -> Result<Save, Fault> {
    of_tables(write.provider.as_deref())?;
    let mut wanted = write_options::parse(write.options.iter(), |warning| translator.client.warn(warning))?;
    let mut transforms = Vec::new();
    for column in &write.partitioning_columns {
        let column = translator.value(Some(column))?;
        match &translator.tree[column] {
            Expr::Column { parts, .. } if parts.len() == 1 => wanted.partition_by.extend(parts.clone()),
            Expr::Call(call) => {
                let argument = |id: &ExprId| match &translator.tree[*id] {
                    Expr::Column { parts, .. } => parts.join("."),
                    _ => translator.describe(*id),
                };
                transforms.push(HiddenField::from_call(
                    &call.name,
                    &call.arguments.iter().map(argument).collect::<Vec<_>>(),
                )?);
            }
            _ => {
                let what = format!("partitionedBy({})", translator.describe(column));
                return Err(unsupported(&what, "add a column with that value, and name it"));
            }
        }
    }
    (wanted.mode, wanted.creation) = match Mode::try_from(write.mode) {
        Ok(Mode::Create) => (warehouse::SaveMode::ErrorIfExists, Creation::InCatalog),
        Ok(Mode::CreateOrReplace) => (warehouse::SaveMode::Replace, Creation::InCatalog),
        Ok(Mode::Replace) => (warehouse::SaveMode::Replace, Creation::Never),
        Ok(Mode::Append) => (warehouse::SaveMode::Append, Creation::Never),
        Ok(Mode::OverwritePartitions) => {
            wanted.is_dynamic = Some(true);
            (warehouse::SaveMode::Overwrite, Creation::Never)
        }
        Ok(Mode::Overwrite) => {
            let condition = translator.value(write.overwrite_condition.as_ref())?;
            let condition = translator.describe(condition);
            wanted.replace_where = Some(condition).filter(|condition| !condition.eq_ignore_ascii_case("true"));
            wanted.is_dynamic = Some(false);
            (warehouse::SaveMode::Overwrite, Creation::Never)
        }
        _ => return Err(unsupported("this way to write a table", INSTEAD)),
    };
    if matches!(wanted.mode, warehouse::SaveMode::Append | warehouse::SaveMode::Overwrite) {
        // A table that is there keeps its own partitioning and properties.
        wanted.partition_by.clear();
        wanted.casts_values = translator.client.settings().allows_implicit_casts();
    } else {
        wanted.cluster_by.clone_from(&write.clustering_columns);
        wanted.properties.extend(write.table_properties.clone());
        HiddenField::store(&transforms, &mut wanted.properties);
        wanted.location = wanted.properties.remove("location").or(wanted.location);
        if wanted.location.is_some()
            && write
                .provider
                .as_ref()
                .is_some_and(|format| !["delta", FORMAT].contains(&format.to_lowercase().as_str()))
        {
            return Err(unsupported("a table of plain files at a location", "write using(\"delta\")"));
        }
    }
    let format = write.provider.as_deref().map(str::to_lowercase).filter(|format| !format.is_empty());
    let needs_delta = wanted.location.is_some() || !wanted.cluster_by.is_empty() || format.as_deref() == Some("delta");
    if wanted.mode == warehouse::SaveMode::ErrorIfExists && !needs_delta {
        // `create()` is `saveAsTable()`. Only a Delta table can keep properties.
        wanted.matching = Matching::LikeParquet;
        wanted.file_format = format.filter(|_| wanted.properties.is_empty());
        wanted.file_options = write.options.clone().into_iter().collect();
    }
    if write.provider.as_ref().is_some_and(|format| format.eq_ignore_ascii_case(FORMAT)) {
        prepare_write(&mut wanted);
    }
    wanted.merge_schema = write.with_schema_evolution.then_some(true).or(wanted.merge_schema);
    save(translator, write.input.as_ref(), dotted(&write.table_name), Target::Table(Box::new(wanted))).await
}

async fn save(
    translator: &mut Translator<'_>,
    input: Option<&Bytes>,
    table: String,
    mut target: Target,
) -> Result<Save, Fault> {
    let Some(input) = input else { return Err(unsupported("writing nothing", INSTEAD)) };
    let mut rows = translator.relation(Some(input)).await?;
    let unsorted = rows.plan;
    let (keyed, mut partitioning) = Box::pin(translator.with_partition_key(unsorted)).await;
    match &mut target {
        Target::Table(write) => {
            if let Some((count, keys)) = translator.file_layout(rows.plan) {
                (write.file_count, write.file_keys) = (Some(count), keys);
            }
        }
        Target::Files(files, _) if files.partition_by.is_empty() => {
            rows.plan = Box::pin(translator.number_files(rows.plan)).await?
        }
        Target::Files(files, _) => rows.plan = translator.sort_stably(rows.plan, &files.partition_by),
        Target::Database(..) | Target::Topic(_) | Target::Discard => {}
    }
    let keeps_order =
        matches!(&target, Target::Files(files, _) if !files.partition_by.is_empty()) && translator.is_sorted(unsorted);
    if keeps_order {
        partitioning = RequestedPartitioning::SortedGroups;
    }
    let mut for_workers = None;
    if !matches!(target, Target::Table(_)) {
        let query = translator.subtree(if keeps_order || partitioning == ONE_TASK { rows.plan } else { keyed }).await?;
        for_workers = Some(Box::new(ExportRows { query, partitioning, text: rows.description.clone() }));
    }
    Ok(Save { query: translator.finish(rows).await?, table, target, buckets: None, for_workers })
}

fn found(write: &WriteOperation) -> Found {
    match SaveMode::try_from(write.mode) {
        Ok(SaveMode::Append) => Found::Keep,
        Ok(SaveMode::Overwrite) => Found::Replace,
        Ok(SaveMode::Ignore) => Found::Leave,
        _ => Found::Refuse,
    }
}

pub(super) fn of_tables(format: Option<&str>) -> Result<(), Fault> {
    match format {
        None | Some("") => Ok(()),
        Some(format) if is_format(format) => Ok(()),
        Some(format) => Err(unsupported(&format!("a table in the format {format}"), "write delta or iceberg")),
    }
}

#[cfg(test)]
mod tests {

    use lake_spark_proto::relation::RelType;
    use lake_spark_proto::{Relation, Sql};

    use super::super::messages::encode;
    use super::*;
    use crate::answers::tests::client;

    fn write(mode: SaveMode, save_type: SaveType, option: Option<(&str, &str)>) -> WriteOperation {
        let text = Sql { query: "SELECT 1 AS a".to_owned(), ..Sql::default() };
        WriteOperation {
            input: Some(encode(&Relation { rel_type: Some(RelType::Sql(text)), ..Relation::default() })),
            save_type: Some(save_type),
            mode: mode.into(),
            partitioning_columns: vec!["a".to_owned()],
            options: option.map(|(option, value)| (option.to_owned(), value.to_owned())).into_iter().collect(),
            ..WriteOperation::default()
        }
    }

    async fn into_table(
        mode: SaveMode,
        method: TableSaveMethod,
        option: Option<(&str, &str)>,
    ) -> Result<TableWrite, Fault> {
        let table = SaveTable { table_name: "gold.t".to_owned(), save_method: method.into() };
        let write = write(mode, SaveType::Table(table), option);
        let (_directory, client) = client().await;
        let saved = saved(&mut Translator::new(&client), &write).await?;
        assert_eq!((saved.query.text.as_str(), saved.table.as_str()), ("SELECT 1 AS a", "`gold`.`t`"));
        let Target::Table(write) = saved.target else { panic!("no table") };
        Ok(*write)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_mode_says_what_becomes_of_the_table() {
        let table = TableSaveMethod::SaveAsTable;
        let found = into_table(SaveMode::Overwrite, table, Some(("overwriteSchema", "true"))).await.unwrap();
        assert_eq!((found.mode, found.overwrite_schema), (warehouse::SaveMode::Overwrite, true));
        assert_eq!(found.partition_by, ["a"]);
        let found = into_table(SaveMode::Append, table, Some(("mergeSchema", "true"))).await.unwrap();
        assert_eq!((found.mode, found.merge_schema), (warehouse::SaveMode::Append, Some(true)));
        for (option, is_dynamic) in [("dynamic", true), ("static", false)] {
            let found = into_table(SaveMode::Overwrite, table, Some(("partitionOverwriteMode", option))).await.unwrap();
            assert_eq!(found.is_dynamic, Some(is_dynamic));
        }
        let found = into_table(SaveMode::Overwrite, table, Some(("replaceWhere", "a > 1"))).await.unwrap();
        assert_eq!(found.replace_where.as_deref(), Some("a > 1"));
        let found = into_table(SaveMode::Overwrite, TableSaveMethod::InsertInto, None).await.unwrap();
        assert_eq!((found.matching, found.is_dynamic), (Matching::ByPosition(Vec::new()), None));
        let fault = into_table(SaveMode::Overwrite, table, Some(("txnVersion", "1"))).await.unwrap_err();
        assert!(fault.message.contains("txnVersion"), "{fault}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_path_is_a_table_or_a_folder_with_files() {
        let (_directory, client) = client().await;
        let path = async |format: Option<&str>| {
            let mut write = write(SaveMode::Append, SaveType::Path("/out/t".to_owned()), None);
            write.source = format.map(str::to_owned);
            saved(&mut Translator::new(&client), &write).await
        };
        assert_eq!(path(Some("delta")).await.unwrap().table, "delta.`/out/t`");
        let Save { query, target, .. } = path(Some("parquet")).await.unwrap();
        let rows = query.tree.unwrap();
        assert!(matches!(rows.tree[rows.root], lake_syntax::Plan::Sort { .. }));
        let Target::Files(target, Found::Keep) = target else { panic!("{target:?}") };
        assert_eq!((target.path.as_str(), target.partition_by.as_slice()), ("/out/t", &["a".to_owned()][..]));
        assert!(path(Some("hudi")).await.unwrap_err().message.contains("'hudi'"));
    }

    /// `df.writeTo("t").tableProperty("team", "sales")` and its end
    #[tokio::test(flavor = "multi_thread")]
    async fn only_a_table_that_is_made_gets_properties() {
        for (mode, expected) in [(Mode::Append, 0), (Mode::Create, 1)] {
            let write = WriteOperationV2 {
                input: write(SaveMode::Append, SaveType::Path(String::new()), None).input,
                table_name: "t".to_owned(),
                mode: mode.into(),
                table_properties: [("team".to_owned(), "sales".to_owned())].into(),
                ..WriteOperationV2::default()
            };
            let (_directory, client) = client().await;
            let saved = written_to(&mut Translator::new(&client), &write).await;
            let Target::Table(write) = saved.unwrap().target else { panic!("no table") };
            assert_eq!(write.properties.len(), expected, "{mode:?}");
        }
    }
}
