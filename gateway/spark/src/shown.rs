//! The answers of SHOW and DESCRIBE with the columns that Spark gives them. Edge: asks the warehouse.
//!
//! dbt-spark finds columns, owner and kind of a table in their texts.

use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, RecordBatch, StringArray};
use arrow::datatypes::{Field, SchemaRef};
use lake_engine_base::EngineError;
use lake_engine_base::sql_type::sql_type;
use lake_engine_delta::Snapshot;
use lake_engine_iceberg::partition::HiddenField;
use lake_engine_iceberg::properties::{COMPATIBILITY, has_metadata};
use lake_engine_tables::catalog::{Objects, Outside};
use lake_engine_warehouse::{Entry, EntryKind, string_type, write_type};
use lake_gateway_base::apart;
use lake_gateway_base::schemas::{self, PUBLIC};
use lake_job::TableName;
use lake_proto::Fault;
use lake_syntax::{Listing, Show, Statement, StatementKind, quote_name, quote_parts, quote_string};

use super::client::Client;
use super::columns::{plain, tree};
use super::lending::collect;
use super::names::{DEFAULT, fits, root_schema, table};
use super::part::Asked;
use super::problem::{no_schema, unsupported};
use super::rows::Rows;
use super::{known, partitions};
use crate::names::joined;

/// The only catalogue.
pub(super) const CATALOG: &str = lake_engine_warehouse::SPARK_CATALOG;
/// The writer version of Delta tables that name their features.
const NAMES_FEATURES: i32 = 7;
/// Tables belong to no one.
const OWNER: &str = "unknown";

/// What one of them gives.
///
/// # Errors
/// `not-found` for a schema or table that is not there; those of the store.
pub(super) async fn answer(client: &Client, show: &Show, statement: Statement) -> Result<Rows, Fault> {
    match show {
        // There is one catalogue.
        Show::Schemas(Listing { namespace: _, pattern }) => {
            let names = schemas(client).await?;
            let names = names.into_iter().filter(|name| fits(name, pattern.as_deref()));
            rows([("namespace", texts(names.map(Some)))])
        }
        Show::CreateTable(parts) => definition(client, parts).await,
        Show::Partitions(parts, wanted) => Box::pin(partitions::list(client, parts, wanted)).await,
        Show::History(table, most) => {
            Box::pin(known::answer(client, &Asked::History { table: quote_parts(table), most: *most })).await
        }
        Show::Detail(table) => Box::pin(known::answer(client, &Asked::Detail(quote_parts(table)))).await,
        Show::Catalogs(_) | Show::CreateView(_) | Show::Grants { grantee: _, objects: _ } => {
            collect(Box::pin(client.run_statement(statement)).await?).await
        }
        Show::DescribeColumn { table, column, is_extended } => {
            describe_column(client, table, column, *is_extended).await
        }
        Show::Tables(within) => of_tables(&visible(client, within).await?, "tableName"),
        Show::Views(within) => {
            let mut found = visible(client, within).await?;
            found.retain(|table| {
                table.entry.as_ref().is_none_or(|entry| entry.kind == EntryKind::View && entry.file_storage().is_none())
            });
            of_tables(&found, "viewName")
        }
        Show::TablesExtended(within) => {
            let (found, catalog) = (listed(client, within).await?, catalog(client).await?);
            let mut details = Vec::with_capacity(found.len());
            for entry in found.iter().map(|table| table.entry.as_ref()) {
                // A table that cannot be opened is listed all the same.
                let table = opened(client, entry.filter(|entry| entry.kind == EntryKind::Table)).await.ok().flatten();
                details.push(entry.map(|entry| information(entry, &catalog, table.as_ref())));
            }
            rows([
                ("namespace", texts(found.iter().map(|table| Some(table.namespace.clone())))),
                ("tableName", texts(found.iter().map(|table| Some(table.name.clone())))),
                ("isTemporary", flags(found.iter().map(|_| false))),
                ("information", texts(details.iter().cloned())),
            ])
        }
        Show::Columns(parts) => {
            let columns = columns(client, parts).await?;
            rows([("col_name", texts(columns.fields().iter().map(|field| Some(field.name().clone()))))])
        }
        Show::Properties(parts, key) => properties(client, parts, key.as_deref()).await,
        Show::DescribeTable { table: parts, is_extended } => {
            described(client, &columns(client, parts).await?, entry(client, parts).await?, *is_extended).await
        }
        Show::DescribeQuery(root) => {
            let columns = Box::pin(client.statement_columns(statement.with_kind(StatementKind::Query(*root)))).await?;
            described(client, &columns, None, false).await
        }
        Show::DescribeSchema(name) => {
            let schema = &name.last().cloned().unwrap_or_default().to_lowercase();
            if !schemas(client).await?.contains(schema) {
                return Err(no_schema(schema));
            }
            let catalog = catalog(client).await?;
            let comment = catalog.schemas.get(schema).cloned().flatten().unwrap_or_default();
            let location = schema_location(client, &catalog, schema);
            let properties = catalog.schema_options.get(schema).into_iter().flat_map(|options| &options.properties);
            let properties: Vec<String> = properties.map(|(key, value)| format!("({key},{value})")).collect();
            let listed = format!("({})", properties.join(", "));
            let mut facts = vec![
                ("Catalog Name", CATALOG),
                ("Namespace Name", schema.as_str()),
                ("Comment", comment.as_str()),
                ("Location", location.as_str()),
                ("Owner", OWNER),
            ];
            facts.extend((!properties.is_empty()).then_some(("Properties", listed.as_str())));
            rows([
                ("info_name", texts(facts.iter().map(|(name, _)| Some((*name).to_owned())))),
                ("info_value", texts(facts.iter().map(|(_, value)| Some((*value).to_owned())))),
            ])
        }
    }
}

/// What the folders of the warehouse cannot say.
pub(super) async fn catalog(client: &Client) -> Result<Arc<Objects>, Fault> {
    let warehouse = client.warehouse.clone();
    Ok(apart::apart(move || async move { warehouse.catalog().await }).await?)
}

/// The URL of the folder in which the tables of a schema are made.
pub(super) fn schema_location(client: &Client, catalog: &Objects, schema: &str) -> String {
    let own = catalog.schema_options.get(schema).and_then(|options| options.location.clone());
    own.unwrap_or_else(|| {
        format!("{}/{}", client.warehouse.root(), root_schema(schema)).trim_end_matches('/').to_owned()
    })
}

/// What Spark calls the kind of a table or view.
pub(super) fn table_type(entry: &Entry, catalog: &Objects) -> &'static str {
    match entry.kind {
        EntryKind::View => {
            entry.file_storage().map_or("VIEW", |files| if files.is_managed { "MANAGED" } else { "EXTERNAL" })
        }
        EntryKind::Table if catalog.is_external(&entry.name) || Outside::location(&entry.name).is_some() => "EXTERNAL",
        EntryKind::Table => "MANAGED",
    }
}

/// A table as lists have it.
pub(super) struct Listed {
    /// Empty for a temporary view.
    pub(super) namespace: String,
    pub(super) name: String,
    /// `None` for a temporary view.
    pub(super) entry: Option<Entry>,
}

impl Listed {
    pub(super) fn temporary(name: String) -> Self {
        Self { namespace: String::new(), name, entry: None }
    }

    pub(super) fn of(entry: &Entry) -> Self {
        Self { namespace: spark_schema(&entry.name), name: entry.name.table.clone(), entry: Some(entry.clone()) }
    }
}

fn spark_schema(name: &TableName) -> String {
    if name.schema.is_empty() { DEFAULT.to_owned() } else { name.schema.clone() }
}

/// Every schema, with the one of tables that have none.
pub(super) async fn schemas(client: &Client) -> Result<Vec<String>, Fault> {
    let names = schemas::schemas(&client.warehouse).await?.into_iter();
    let mut names: Vec<String> = names.map(|name| if name == PUBLIC { DEFAULT.to_owned() } else { name }).collect();
    names.sort_unstable();
    names.dedup();
    Ok(names)
}

/// Without temporary views.
///
/// # Errors
/// `not-found` (code `schema`) when there is no such schema.
async fn listed(client: &Client, Listing { namespace, pattern }: &Listing) -> Result<Vec<Listed>, Fault> {
    let schema = namespace.iter().flatten().last().map_or_else(|| client.schema(), |schema| schema.to_lowercase());
    let schema = if root_schema(&schema).is_empty() { DEFAULT.to_owned() } else { schema };
    if !schemas(client).await?.contains(&schema) {
        return Err(no_schema(&schema));
    }
    let entries = apart::entries(&client.warehouse).await?;
    let wanted =
        |entry: &&Entry| entry.name.schema == root_schema(&schema) && fits(&entry.name.table, pattern.as_deref());
    Ok(entries.iter().filter(wanted).map(Listed::of).collect())
}

/// The same, and the temporary views of the session.
pub(super) async fn visible(client: &Client, within: &Listing) -> Result<Vec<Listed>, Fault> {
    let mut found = listed(client, within).await?;
    let views = client.views().into_iter().filter(|view| fits(view, within.pattern.as_deref()));
    found.extend(views.map(Listed::temporary));
    Ok(found)
}

fn of_tables(found: &[Listed], column: &str) -> Result<Rows, Fault> {
    rows([
        ("namespace", texts(found.iter().map(|table| Some(table.namespace.clone())))),
        (column, texts(found.iter().map(|table| Some(table.name.clone())))),
        ("isTemporary", flags(found.iter().map(|table| table.entry.is_none()))),
    ])
}

/// The columns of whatever has this name for the session.
///
/// # Errors
/// `not-found` (code `table`).
pub(super) async fn columns(client: &Client, parts: &[String]) -> Result<SchemaRef, Fault> {
    let table = joined(parts, ".");
    let columns = client.columns(&format!("SELECT * FROM {table}")).await?;
    // Only lists have the comments of columns.
    let found = entry(client, parts).await?;
    Ok(found.map(|entry| entry.columns).filter(|known| is_same(known, &columns)).unwrap_or(columns))
}

fn is_same(known: &SchemaRef, columns: &SchemaRef) -> bool {
    let names = |columns: &SchemaRef| columns.fields().iter().map(|field| field.name().clone()).collect::<Vec<_>>();
    names(known) == names(columns)
}

/// A table or view of the warehouse by its name.
pub(super) async fn entry(client: &Client, parts: &[String]) -> Result<Option<Entry>, Fault> {
    if let [view] = parts
        && client.views().contains(&view.to_lowercase())
    {
        return Ok(None);
    }
    let bound = client.bind_name(parts).await?;
    let (wanted, warehouse) = (table(&bound, &client.schema()), client.warehouse.clone());
    Ok(apart::apart(move || async move { warehouse.entry(&wanted).await }).await?)
}

/// The table of an entry, for its definition; `None` for a view.
async fn opened(client: &Client, entry: Option<&Entry>) -> Result<Option<Snapshot>, Fault> {
    let Some(entry) = entry else { return Ok(None) };
    Ok(apart::table_definition(&client.warehouse, entry.name.clone(), client.user()).await?)
}

/// None for a view.
pub(super) async fn partition_columns(client: &Client, entry: Option<&Entry>) -> Result<Vec<String>, Fault> {
    if let Some(files) = entry.and_then(Entry::file_storage) {
        return Ok(files.partition_by);
    }
    Ok(opened(client, entry).await?.map(|table| table.partition_columns().to_vec()).unwrap_or_default())
}

pub(super) fn column_type(field: &Field, table: Option<&Snapshot>) -> String {
    string_type(field, table).unwrap_or_else(|| sql_type(&plain(field.data_type())))
}

pub(super) fn comment(field: &Field) -> Option<String> {
    field.metadata().get("comment").cloned()
}

/// What `SHOW TABLE EXTENDED` says of a table.
fn information(entry: &Entry, catalog: &Objects, table: Option<&Snapshot>) -> String {
    let facts =
        facts(entry, catalog, table).into_iter().map(|(name, value)| format!("{name}: {value}\n")).collect::<String>();
    format!("{facts}Schema: {}", tree(&entry.columns))
}

fn facts(entry: &Entry, catalog: &Objects, table: Option<&Snapshot>) -> Vec<(&'static str, String)> {
    let mut facts = vec![
        ("Catalog", CATALOG.to_owned()),
        ("Database", spark_schema(&entry.name)),
        ("Table", entry.name.table.clone()),
        ("Owner", OWNER.to_owned()),
        ("Type", table_type(entry, catalog).to_owned()),
    ];
    if entry.kind == EntryKind::Table {
        // dbt drops a table whose provider is not the format of its model. Those who ask Delta Lake for UniForm set both keys.
        let is_iceberg = table
            .map(Snapshot::properties)
            .is_some_and(|properties| has_metadata(properties) && !properties.contains_key(COMPATIBILITY));
        facts.push(("Provider", if is_iceberg { "iceberg" } else { "delta" }.to_owned()));
        // These facts are for every user, and the files have all rows and values.
        facts.extend(catalog.grants.rules(&entry.name).is_none().then(|| ("Location", entry.location.clone())));
    }
    if let Some(files) = entry.file_storage() {
        facts.extend([("Provider", files.format.name().to_owned()), ("Location", files.location)]);
    }
    // A line of its own would be taken for another fact.
    facts.extend(entry.comment.as_ref().map(|comment| ("Comment", comment.replace('\n', " "))));
    facts
}

async fn described(
    client: &Client,
    columns: &SchemaRef,
    entry: Option<Entry>,
    is_extended: bool,
) -> Result<Rows, Fault> {
    let row = |name: &str, value: &str, comment: Option<String>| (name.to_owned(), value.to_owned(), comment);
    let table = opened(client, entry.as_ref().filter(|entry| entry.kind == EntryKind::Table)).await?;
    let of_column = |field: &Arc<Field>| row(field.name(), &column_type(field, table.as_ref()), comment(field));
    let mut found: Vec<(String, String, Option<String>)> = columns.fields().iter().map(of_column).collect();
    let none = || Some(String::new());
    let partitions = partition_columns(client, entry.as_ref()).await?;
    if !partitions.is_empty() {
        found.push(row("# Partition Information", "", none()));
        found.push(row("# col_name", "data_type", Some("comment".to_owned())));
        let is_one = |field: &&Arc<Field>| partitions.contains(field.name());
        found.extend(columns.fields().iter().filter(is_one).map(of_column));
    }
    if let Some(entry) = entry.filter(|_| is_extended) {
        found.push(row("", "", none()));
        found.push(row("# Detailed Table Information", "", none()));
        let catalog = catalog(client).await?;
        found
            .extend(facts(&entry, &catalog, table.as_ref()).into_iter().map(|(name, value)| row(name, &value, none())));
    }
    rows([
        ("col_name", texts(found.iter().map(|(name, ..)| Some(name.clone())))),
        ("data_type", texts(found.iter().map(|(_, kind, _)| Some(kind.clone())))),
        ("comment", texts(found.iter().map(|(.., comment)| comment.clone()))),
    ])
}

/// Spark writes NULL as a string here. It has statistics only from ANALYZE, which keeps none in Lake.
async fn describe_column(
    client: &Client,
    parts: &[String],
    column: &[String],
    is_extended: bool,
) -> Result<Rows, Fault> {
    const STATISTICS: [&str; 7] =
        ["min", "max", "num_nulls", "distinct_count", "avg_col_len", "max_col_len", "histogram"];
    let field = lake_engine_warehouse::find_column(&*columns(client, parts).await?, column)?;
    let entry = entry(client, parts).await?.filter(|entry| entry.kind == EntryKind::Table);
    let data_type = column_type(&field, opened(client, entry.as_ref()).await?.as_ref());
    let mut facts =
        vec![("col_name", Some(column.concat())), ("data_type", Some(data_type)), ("comment", comment(&field))];
    facts.extend(STATISTICS.into_iter().filter(|_| is_extended).map(|name| (name, None)));
    rows([
        ("info_name", texts(facts.iter().map(|(name, _)| Some((*name).to_owned())))),
        ("info_value", texts(facts.into_iter().map(|(_, value)| value.or_else(|| Some("NULL".to_owned()))))),
    ])
}

/// The statement that would make a table like this one.
pub(super) async fn definition(client: &Client, parts: &[String]) -> Result<Rows, Fault> {
    let columns = columns(client, parts).await?;
    let entry = entry(client, parts).await?;
    let Some(table) = opened(client, entry.as_ref()).await? else {
        return Err(unsupported("SHOW CREATE TABLE of a view or of plain files", "DESCRIBE has its columns"));
    };
    let of_column = |field: &Arc<Field>| {
        let comment = comment(field).map(|text| format!(" COMMENT {}", quote_string(&text))).unwrap_or_default();
        let required = if field.is_nullable() { "" } else { " NOT NULL" };
        format!(
            "\n  {} {}{required}{comment}",
            quote_name(field.name()),
            string_type(field, Some(&table)).map_or_else(|| write_type(field.data_type()), |name| name.to_uppercase())
        )
    };
    let columns: Vec<String> = columns.fields().iter().map(of_column).collect();
    let format = if has_metadata(table.properties()) { "iceberg" } else { "delta" };
    let mut text = format!("CREATE TABLE {} ({})\nUSING {format}", joined(parts, "."), columns.join(","));
    let mut partitioning: Vec<String> = table.partition_columns().iter().map(|column| quote_name(column)).collect();
    partitioning.extend(HiddenField::from_properties(table.properties())?.iter().map(HiddenField::to_string));
    if !partitioning.is_empty() {
        text.push_str(&format!("\nPARTITIONED BY ({})", partitioning.join(", ")));
    }
    if let Some(entry) = &entry
        && catalog(client).await?.is_external(&entry.name)
    {
        text.push_str(&format!("\nLOCATION {}", quote_string(&entry.location)));
    }
    if let Some(comment) = entry.and_then(|entry| entry.comment) {
        text.push_str(&format!("\nCOMMENT {}", quote_string(&comment)));
    }
    if !table.cluster_columns().is_empty() {
        text.push_str(&format!("\nCLUSTER BY ({})", joined(table.cluster_columns(), ", ")));
    }
    // CREATE TABLE refuses the properties that it sets by itself.
    let mut properties = table.properties().clone();
    properties.retain(|key, _| !key.starts_with("lake.") && key != "delta.columnMapping.maxColumnId");
    if !properties.is_empty() {
        let pairs =
            properties.iter().map(|(key, value)| format!("\n  {} = {}", quote_string(key), quote_string(value)));
        text.push_str(&format!("\nTBLPROPERTIES ({})", pairs.collect::<Vec<_>>().join(",")));
    }
    rows([("createtab_stmt", texts([Some(text)].into_iter()))])
}

pub(super) async fn properties(client: &Client, parts: &[String], key: Option<&str>) -> Result<Rows, Fault> {
    // For the error that names what is there.
    columns(client, parts).await?;
    let entry = entry(client, parts).await?;
    let table = opened(client, entry.as_ref()).await?;
    let mut found = table.as_ref().map(|table| table.properties().clone()).unwrap_or_default();
    found.extend(entry.iter().flat_map(Entry::view_properties));
    // Delta Lake shows the protocol among them. A shared gateway lists what is stored, and gives the protocol by its keys.
    if let Some(table) = table.filter(|_| key.is_some() || client.warehouse.policy().follows_spark) {
        let (reader, writer) = table.protocol_versions();
        found.insert("delta.minReaderVersion".to_owned(), reader.to_string());
        found.insert("delta.minWriterVersion".to_owned(), writer.to_string());
        let features = table.features().into_iter().filter(|_| writer >= NAMES_FEATURES);
        found.extend(features.map(|name| (format!("delta.feature.{name}"), "supported".to_owned())));
    }
    if let Some(key) = key {
        let missing = || format!("Table {} does not have property: {key}", parts.join("."));
        let value = found.remove(key).unwrap_or_else(missing);
        found = [(key.to_owned(), value)].into();
    }
    rows([("key", texts(found.keys().cloned().map(Some))), ("value", texts(found.values().cloned().map(Some)))])
}

/// Columns beside each other.
///
/// # Errors
/// `internal` when they are not of one length.
pub(super) fn rows<const N: usize>(columns: [(&str, ArrayRef); N]) -> Result<Rows, Fault> {
    let columns = columns.into_iter().map(|(name, column)| (name, column, true));
    let batch = RecordBatch::try_from_iter_with_nullable(columns).map_err(EngineError::from)?;
    Ok(Rows::of(batch))
}

pub(super) fn texts(values: impl Iterator<Item = Option<String>>) -> ArrayRef {
    Arc::new(values.collect::<StringArray>())
}

pub(super) fn flags(values: impl Iterator<Item = bool>) -> ArrayRef {
    Arc::new(values.map(Some).collect::<BooleanArray>())
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Schema};

    use super::*;

    /// dbt-spark looks for `Owner: …`, `Type: VIEW` and lines of columns.
    #[test]
    fn dbt_finds_kind_owner_and_columns_of_a_table() {
        let field = Field::new("id", DataType::Int64, true);
        let mut entry = Entry {
            name: TableName { schema: "gold".to_owned(), table: "t".to_owned() },
            kind: EntryKind::Table,
            columns: Arc::new(Schema::new(vec![field])),
            comment: Some("two\nlines".to_owned()),
            location: "file:///w/gold/t".to_owned(),
        };
        let text = information(&entry, &Objects::default(), None);
        for line in ["Database: gold", "Owner: unknown", "Type: MANAGED", "Provider: delta", "Comment: two lines"] {
            assert!(text.lines().any(|found| found == line), "{line}: {text}");
        }
        assert!(text.ends_with("Schema: root\n |-- id: long (nullable = true)\n"), "{text}");
        entry.kind = EntryKind::View;
        assert!(information(&entry, &Objects::default(), None).contains("\nType: VIEW\n"));
    }
}
