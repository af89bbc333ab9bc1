//! What Spark shows of one table or view. Pure.
//!
//! dbt-spark finds columns, owner and kind of a table in these strings.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{Field, SchemaRef};
use lake_engine_base::Result;
use lake_engine_base::batches::plain;
use lake_engine_base::sql_type::sql_type;
use lake_engine_delta::Snapshot;
use lake_engine_functions::write_type;
use lake_engine_iceberg::partition::HiddenField;
use lake_engine_iceberg::properties::{COMPATIBILITY, has_metadata};
use lake_engine_tables::catalog::{Objects, Outside};
use lake_syntax::{quote_name, quote_parts, quote_string};

use super::{OWNER, batch, pairs, schema_name, texts, tree, unsupported};
use crate::commands::buckets;
use crate::commands::char_types::string_type;
use crate::commands::show::output::{SPARK_CATALOG, find_column, rows};
use crate::warehouse::policy::SessionPolicy;
use crate::{Entry, EntryKind};

/// The writer version of Delta tables that name their features.
const NAMES_FEATURES: i32 = 7;
/// By default Spark redacts a property whose key or value has one of these.
const SECRET_WORDS: [&str; 6] = ["url", "secret", "password", "token", "accesskey", "access.key"];
/// Spark has their values only from ANALYZE, which keeps none in Lake.
const STATISTICS: [&str; 7] = ["min", "max", "num_nulls", "distinct_count", "avg_col_len", "max_col_len", "histogram"];

/// A table, view or query, for a user who may read it.
pub struct TableDescription {
    /// With their comments.
    pub columns: SchemaRef,
    /// `None` for a temporary view or a query.
    pub entry: Option<Entry>,
    /// `None` unless it is a Delta table. The user may be denied some of its rows.
    pub snapshot: Option<Snapshot>,
}

impl TableDescription {
    /// None for a view.
    pub fn partition_columns(&self) -> Vec<String> {
        let of_files = self.entry.as_ref().and_then(Entry::file_storage).map(|files| files.partition_by);
        of_files.or_else(|| self.snapshot.as_ref().map(|table| table.partition_columns().to_vec())).unwrap_or_default()
    }

    /// Those of `bucketBy` or `CLUSTERED BY`.
    pub fn bucket_columns(&self) -> Vec<String> {
        buckets::recorded(self.entry.as_ref(), self.snapshot.as_ref())
    }

    /// With the catalogue it is DESCRIBE EXTENDED.
    pub(crate) fn describe(&self, catalog: Option<&Objects>) -> Result<RecordBatch> {
        let row = |values: [&str; 3]| values.map(|value| Some(value.to_owned())).to_vec();
        let of_column = |field: &Arc<Field>| {
            vec![Some(field.name().clone()), Some(column_type(field, self.snapshot.as_ref())), comment(field)]
        };
        let mut found: Vec<_> = self.columns.fields().iter().map(of_column).collect();
        let partitions = self.partition_columns();
        if !partitions.is_empty() {
            found.extend([["# Partition Information", "", ""], ["# col_name", "data_type", "comment"]].map(row));
            found.extend(self.columns.fields().iter().filter(|field| partitions.contains(field.name())).map(of_column));
        }
        if let Some((entry, catalog)) = self.entry.as_ref().zip(catalog) {
            found.extend([["", "", ""], ["# Detailed Table Information", "", ""]].map(row));
            found.extend(
                facts(entry, catalog, self.snapshot.as_ref()).iter().map(|(name, value)| row([name, value, ""])),
            );
            if let Some(table) = &self.snapshot {
                found.push(row(["Table Properties", &listed_properties(table), ""]));
            }
        }
        rows(&["col_name", "data_type", "comment"], &found)
    }

    /// Spark writes NULL as a string here.
    pub(super) fn describe_column(&self, path: &[String], is_extended: bool) -> Result<RecordBatch> {
        let field = find_column(&self.columns, path)?;
        let null = || "NULL".to_owned();
        let mut facts = vec![
            ("col_name", path.concat()),
            ("data_type", column_type(&field, self.snapshot.as_ref())),
            ("comment", comment(&field).unwrap_or_else(null)),
        ];
        facts.extend(STATISTICS.into_iter().filter(|_| is_extended).map(|name| (name, null())));
        pairs(facts)
    }

    /// The statement that would make a table like this one.
    pub(super) fn definition(&self, parts: &[String], catalog: &Objects) -> Result<RecordBatch> {
        let Self { columns, entry: Some(entry), snapshot: Some(table) } = self else {
            return Err(unsupported("SHOW CREATE TABLE of a view or of plain files", "DESCRIBE has its columns"));
        };
        let of_column = |field: &Arc<Field>| {
            let comment = comment(field).map(|text| format!(" COMMENT {}", quote_string(&text))).unwrap_or_default();
            let required = if field.is_nullable() { "" } else { " NOT NULL" };
            format!(
                "\n  {} {}{required}{comment}",
                quote_name(field.name()),
                string_type(field, Some(table))
                    .map_or_else(|| write_type(field.data_type()), |name| name.to_uppercase())
            )
        };
        let columns: Vec<String> = columns.fields().iter().map(of_column).collect();
        let format = if has_metadata(table.properties()) { "iceberg" } else { "delta" };
        let mut text = format!("CREATE TABLE {} ({})\nUSING {format}", quote_parts(parts), columns.join(","));
        let mut partitioning: Vec<String> = table.partition_columns().iter().map(|column| quote_name(column)).collect();
        partitioning.extend(HiddenField::from_properties(table.properties())?.iter().map(HiddenField::to_string));
        if !partitioning.is_empty() {
            text.push_str(&format!("\nPARTITIONED BY ({})", partitioning.join(", ")));
        }
        if catalog.is_external(&entry.name) {
            text.push_str(&format!("\nLOCATION {}", quote_string(&entry.location)));
        }
        if let Some(comment) = &entry.comment {
            text.push_str(&format!("\nCOMMENT {}", quote_string(comment)));
        }
        if !table.cluster_columns().is_empty() {
            let keys: Vec<String> = table.cluster_columns().into_iter().map(quote_name).collect();
            text.push_str(&format!("\nCLUSTER BY ({})", keys.join(", ")));
        }
        // CREATE TABLE refuses the properties that it sets by itself.
        let mut properties = table.properties().clone();
        properties.retain(|key, _| !key.starts_with("lake.") && key != "delta.columnMapping.maxColumnId");
        if !properties.is_empty() {
            let pairs =
                properties.iter().map(|(key, value)| format!("\n  {} = {}", quote_string(key), quote_string(value)));
            text.push_str(&format!("\nTBLPROPERTIES ({})", pairs.collect::<Vec<_>>().join(",")));
        }
        batch([("createtab_stmt", texts([Some(text)].into_iter()))])
    }

    pub(super) fn properties(self, parts: &[String], key: Option<&str>, policy: SessionPolicy) -> Result<RecordBatch> {
        let Self { columns: _, entry, snapshot: table } = self;
        let mut found = table.as_ref().map(|table| table.properties().clone()).unwrap_or_default();
        found.extend(entry.iter().flat_map(Entry::view_properties));
        // Delta Lake shows the protocol among them. A shared gateway lists what is stored, and gives the protocol by its keys.
        if let Some(table) = table.filter(|_| key.is_some() || policy.follows_spark) {
            found.extend(protocol_properties(&table));
        }
        if let Some(key) = key {
            let missing = || format!("Table {} does not have property: {key}", parts.join("."));
            let value = found.remove(key).unwrap_or_else(missing);
            found = [(key.to_owned(), value)].into();
        }
        batch([("key", texts(found.keys().cloned().map(Some))), ("value", texts(found.values().cloned().map(Some)))])
    }
}

/// Without Lake's own, and without values that may be secrets.
fn listed_properties(table: &Snapshot) -> String {
    let mut properties = table.properties().clone();
    properties.retain(|key, _| !key.starts_with("lake."));
    properties.extend(protocol_properties(table));
    let pairs = properties.iter().map(|(key, value)| {
        let pair = format!("{key}={value}");
        let lower = pair.to_lowercase();
        if SECRET_WORDS.iter().any(|word| lower.contains(word)) { format!("{key}=*********(redacted)") } else { pair }
    });
    format!("[{}]", pairs.collect::<Vec<_>>().join(","))
}

fn protocol_properties(table: &Snapshot) -> Vec<(String, String)> {
    let (reader, writer) = table.protocol_versions();
    let versions = [("delta.minReaderVersion", reader), ("delta.minWriterVersion", writer)];
    let features = table.features().into_iter().filter(|_| writer >= NAMES_FEATURES);
    let features = features.map(|name| (format!("delta.feature.{name}"), "supported".to_owned()));
    versions.into_iter().map(|(key, version)| (key.to_owned(), version.to_string())).chain(features).collect()
}

/// What Spark calls the kind of a table or view.
pub fn table_type(entry: &Entry, catalog: &Objects) -> &'static str {
    match entry.kind {
        EntryKind::View => {
            entry.file_storage().map_or("VIEW", |files| if files.is_managed { "MANAGED" } else { "EXTERNAL" })
        }
        EntryKind::Table if catalog.is_external(&entry.name) || Outside::location(&entry.name).is_some() => "EXTERNAL",
        EntryKind::Table => "MANAGED",
    }
}

/// The name of the type, with the length of a CHAR or VARCHAR.
pub fn column_type(field: &Field, table: Option<&Snapshot>) -> String {
    string_type(field, table).unwrap_or_else(|| sql_type(&plain(field.data_type())))
}

/// The comment of a column.
pub fn comment(field: &Field) -> Option<String> {
    field.metadata().get("comment").cloned()
}

/// What `SHOW TABLE EXTENDED` says of a table.
pub(super) fn information(entry: &Entry, catalog: &Objects, table: Option<&Snapshot>) -> String {
    let facts =
        facts(entry, catalog, table).into_iter().map(|(name, value)| format!("{name}: {value}\n")).collect::<String>();
    format!("{facts}Schema: {}", tree(&entry.columns))
}

fn facts(entry: &Entry, catalog: &Objects, table: Option<&Snapshot>) -> Vec<(&'static str, String)> {
    let mut facts = vec![
        ("Catalog", SPARK_CATALOG.to_owned()),
        ("Database", schema_name(&entry.name.schema).to_owned()),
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

#[cfg(test)]
mod tests {
    use arrow::datatypes::{DataType, Schema};
    use lake_job::TableName;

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
