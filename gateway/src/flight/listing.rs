//! What clients ask about the gateway and its tables, as the protocol wants it. Pure.

use std::sync::{Arc, LazyLock};

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use arrow_flight::error::Result;
use arrow_flight::sql::metadata::{GetCatalogsBuilder, SqlInfoData, SqlInfoDataBuilder};
use arrow_flight::sql::{
    CommandGetDbSchemas, CommandGetTableTypes, CommandGetTables, SqlInfo, SqlNullOrdering, SqlSupportedCaseSensitivity,
    SqlSupportedTransaction,
};
use lake_engine_warehouse::{Entry, EntryKind};
use lake_gateway_base::schemas::PUBLIC;
use lake_job::Language;

use super::answers::plain;

/// The warehouse. Statements may name it before a schema, by this name or another.
const CATALOG: &str = "lake";
const TABLE: &str = "TABLE";
const VIEW: &str = "VIEW";

/// Primary keys, of which there are none.
pub(super) static PRIMARY_KEYS: LazyLock<SchemaRef> = LazyLock::new(|| {
    let mut fields = names("");
    fields.extend([Field::new("key_name", DataType::Utf8, true), Field::new("key_sequence", DataType::Int32, false)]);
    Arc::new(Schema::new(fields))
});

/// Foreign keys, of which there are none either.
pub(super) static FOREIGN_KEYS: LazyLock<SchemaRef> = LazyLock::new(|| {
    let mut fields = names("pk_");
    fields.extend(names("fk_"));
    fields.extend([
        Field::new("key_sequence", DataType::Int32, false),
        Field::new("fk_key_name", DataType::Utf8, true),
        Field::new("pk_key_name", DataType::Utf8, true),
        Field::new("update_rule", DataType::UInt8, false),
        Field::new("delete_rule", DataType::UInt8, false),
    ]);
    Arc::new(Schema::new(fields))
});

fn names(prefix: &str) -> Vec<Field> {
    let fields = [("catalog_name", true), ("db_schema_name", true), ("table_name", false), ("column_name", false)];
    fields.map(|(name, is_nullable)| Field::new(format!("{prefix}{name}"), DataType::Utf8, is_nullable)).into()
}

pub(super) fn catalogs() -> Result<RecordBatch> {
    let mut catalogs = GetCatalogsBuilder::new();
    catalogs.append(CATALOG);
    catalogs.build()
}

pub(super) fn schemas(asked: CommandGetDbSchemas, schemas: &[String]) -> Result<RecordBatch> {
    let mut answer = asked.into_builder();
    for schema in schemas {
        answer.append(CATALOG, schema);
    }
    answer.build()
}

pub(super) fn tables(asked: CommandGetTables, entries: &[Entry]) -> Result<RecordBatch> {
    let mut answer = asked.into_builder();
    for Entry { name, kind, columns, .. } in entries {
        let schema = if name.schema.is_empty() { PUBLIC } else { &name.schema };
        let kind = match kind {
            EntryKind::Table => TABLE,
            EntryKind::View => VIEW,
        };
        answer.append(CATALOG, schema, &name.table, kind, &plain(columns))?;
    }
    answer.build()
}

pub(super) fn table_types(asked: CommandGetTableTypes) -> Result<RecordBatch> {
    let mut answer = asked.into_builder();
    answer.append(TABLE);
    answer.append(VIEW);
    answer.build()
}

/// What this gateway is and does.
pub(super) fn facts(language: Language) -> Result<SqlInfoData> {
    let mut facts = SqlInfoDataBuilder::new();
    for (name, value) in [
        (SqlInfo::FlightSqlServerName, "Lake"),
        (SqlInfo::FlightSqlServerVersion, env!("CARGO_PKG_VERSION")),
        (SqlInfo::FlightSqlServerArrowVersion, arrow::ARROW_VERSION),
        (SqlInfo::SqlIdentifierQuoteChar, if language == Language::Spark { "`" } else { "\"" }),
        (SqlInfo::SqlSearchStringEscape, "\\"),
        (SqlInfo::SqlExtraNameCharacters, ""),
        (SqlInfo::SqlSchemaTerm, "schema"),
        (SqlInfo::SqlCatalogTerm, "warehouse"),
        (SqlInfo::SqlProcedureTerm, "procedure"),
    ] {
        facts.append(name, value);
    }
    for (name, value) in [
        (SqlInfo::FlightSqlServerReadOnly, false),
        (SqlInfo::FlightSqlServerSql, true),
        (SqlInfo::FlightSqlServerSubstrait, false),
        (SqlInfo::FlightSqlServerCancel, false),
        (SqlInfo::FlightSqlServerBulkIngestion, true),
        (SqlInfo::FlightSqlServerIngestTransactionsSupported, false),
        (SqlInfo::SqlDdlCatalog, false),
        (SqlInfo::SqlDdlSchema, true),
        (SqlInfo::SqlDdlTable, true),
        (SqlInfo::SqlAllTablesAreSelectable, true),
        (SqlInfo::SqlCatalogAtStart, true),
        (SqlInfo::SqlSupportsColumnAliasing, true),
        (SqlInfo::SqlNullPlusNullIsNull, true),
    ] {
        facts.append(name, value);
    }
    for (name, value) in [
        (SqlInfo::FlightSqlServerTransaction, i32::from(SqlSupportedTransaction::None)),
        (SqlInfo::SqlIdentifierCase, i32::from(SqlSupportedCaseSensitivity::SqlCaseSensitivityLowercase)),
        (SqlInfo::SqlQuotedIdentifierCase, i32::from(SqlSupportedCaseSensitivity::SqlCaseSensitivityCaseInsensitive)),
        (SqlInfo::SqlNullOrdering, i32::from(SqlNullOrdering::SqlNullsSortedHigh)),
    ] {
        facts.append(name, value);
    }
    facts.build()
}

#[cfg(test)]
mod tests {
    use arrow::array::AsArray as _;
    use lake_job::TableName;

    use super::*;

    fn texts(batch: &RecordBatch, column: &str) -> Vec<String> {
        let values = batch.column_by_name(column).unwrap().as_string::<i32>();
        values.iter().flatten().map(str::to_owned).collect()
    }

    #[test]
    fn tables_without_a_schema_are_public_and_patterns_choose() {
        let entry = |schema: &str, table: &str, kind| Entry {
            name: TableName { schema: schema.to_owned(), table: table.to_owned() },
            kind,
            columns: Arc::new(Schema::new(vec![Field::new("id", DataType::Int64, false)])),
            comment: None,
            location: String::new(),
        };
        let entries = [
            entry("", "words", EntryKind::Table),
            entry("gold", "sales", EntryKind::Table),
            entry("gold", "totals", EntryKind::View),
        ];
        let all = tables(CommandGetTables { include_schema: true, ..CommandGetTables::default() }, &entries).unwrap();
        assert_eq!(texts(&all, "db_schema_name"), ["gold", "gold", "public"]);
        assert_eq!(texts(&all, "table_type"), [TABLE, VIEW, TABLE]);
        assert!(all.column_by_name("table_schema").is_some());
        let some = CommandGetTables { table_name_filter_pattern: Some("s%".to_owned()), ..CommandGetTables::default() };
        assert_eq!(texts(&tables(some, &entries).unwrap(), "table_name"), ["sales"]);
        let known = schemas(CommandGetDbSchemas::default(), &["silver".to_owned(), "gold".to_owned()]).unwrap();
        assert_eq!(texts(&known, "db_schema_name"), ["gold", "silver"]);
    }

    #[test]
    fn clients_get_the_facts_that_they_ask_for() {
        let facts = facts(Language::DataFusion).unwrap();
        assert_eq!(facts.record_batch([0, 8]).unwrap().num_rows(), 2);
        assert!(facts.record_batch([]).unwrap().num_rows() > 20);
        assert_eq!((PRIMARY_KEYS.fields().len(), FOREIGN_KEYS.fields().len()), (6, 13));
    }
}
