//! `CHAR(n)` and `VARCHAR(n)` in definitions: string columns with their type among their metadata, which writers check. Pure.

use lake_engine_base::Result;
use lake_engine_delta::constraints::{CHAR_TYPE, EXACT_LENGTH};
use lake_engine_delta::definition::TableDefinition;
use lake_job::Language;

use super::ddl::ColumnClauses;
use super::session::Session;
use super::statement::refused;

const AS_STRING: &str = "spark.sql.legacy.charVarcharAsString";

impl Session {
    /// Notes the lengths of new columns. Outside a private gateway they take any string.
    pub(super) fn declare_lengths(&self, columns: &[ColumnClauses], definition: &mut TableDefinition) -> Result<()> {
        if self.language != Language::Spark || self.has_setting(AS_STRING, "true") {
            return Ok(());
        }
        for ColumnClauses { parent, name, data_type, .. } in columns {
            let kind = data_type.to_string().to_lowercase().replace("character(", "char(");
            if !kind.contains("char(") {
                continue;
            }
            if !self.warehouse.is_private() || !parent.is_empty() || kind.contains('<') {
                let message = format!("the length in {name} {kind} is not checked: write STRING, or set {AS_STRING}");
                self.tolerate(refused(&message), "stores any string")?;
                continue;
            }
            let path = std::slice::from_ref(name);
            definition.set_column_metadata(path, CHAR_TYPE, Some(kind.as_str()))?;
            definition.set_column_metadata(path, EXACT_LENGTH, kind.starts_with("char(").then_some("true"))?;
        }
        Ok(())
    }
}
