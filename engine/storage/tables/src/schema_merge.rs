//! The columns of a table merged with those of new rows, by Delta Lake's rules. Pure.
//!
//! Names compare without case. New fields go behind the others, at any depth. The caller decides which differences it accepts.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema};
use lake_engine_base::Result;
use lake_engine_base::batches::plain;
use lake_engine_delta::schema::protocol::is_true;
use lake_engine_delta::schema::widening::{self, is_widening};
use lake_engine_delta::{COLUMN_METADATA, Shape, Snapshot, table_schema};

/// Which columns get the wider type of their new values.
#[derive(Debug, Clone, Copy, Default)]
pub struct Widening {
    /// From `tinyint` up to `int`, which Parquet stores alike.
    pub small_integers: bool,
    /// All that the protocol lists, in a table that has type widening enabled.
    pub by_protocol: bool,
}

/// The result of a merge.
#[derive(Debug, Default)]
pub struct MergedSchema {
    fields: Vec<FieldRef>,
    /// The paths of new columns and fields.
    pub added: Vec<String>,
    /// Fields that keep their type although the new values have another.
    pub mismatches: Vec<Mismatch>,
}

#[derive(Debug)]
pub struct Mismatch {
    pub path: String,
    pub stored: DataType,
    pub given: DataType,
}

impl MergedSchema {
    /// # Errors
    /// `invalid-job` (code `delta-type`) for a new column of a type that no table can have.
    pub fn new(table: &Snapshot, given: &[FieldRef], mut widening: Widening) -> Result<Self> {
        widening.by_protocol &= is_true(table.properties(), widening::ENABLED);
        let mut merged = Self::default();
        let mut fields = table.schema().fields().to_vec();
        for field in given {
            // The values of partition columns are strings in the log.
            let is_partition = table.partition_columns().iter().any(|name| name.eq_ignore_ascii_case(field.name()));
            merged.merge_field(&mut fields, field, "", if is_partition { Widening::default() } else { widening })?;
        }
        Ok(Self { fields, ..merged })
    }

    /// The table with the merged columns, which its next commit writes if they are others.
    pub fn apply(&self, table: Snapshot) -> Result<Snapshot> {
        let schema = Arc::new(Schema::new(self.fields.clone()));
        if schema.fields() == table.schema().fields() {
            return Ok(table);
        }
        table.reshaped(&Shape { schema, partition_by: table.partition_columns().to_vec(), properties: Vec::new() })
    }

    fn merge_field(
        &mut self,
        fields: &mut Vec<FieldRef>,
        given: &Field,
        above: &str,
        widening: Widening,
    ) -> Result<()> {
        let path = format!("{above}{}", given.name());
        match fields.iter_mut().find(|field| field.name().eq_ignore_ascii_case(given.name())) {
            Some(stored) => *stored = self.merge_type(stored, &plain(given.data_type()), &path, widening)?,
            None => {
                fields.push(new_column(given)?);
                self.added.push(path);
            }
        }
        Ok(())
    }

    fn merge_type(&mut self, stored: &Field, given: &DataType, path: &str, widening: Widening) -> Result<FieldRef> {
        use DataType::{Int8, Int16, Int32, List, Map, Null, Struct, Timestamp};
        let kind = match (stored.data_type(), given) {
            (Struct(inside), Struct(given)) => {
                let mut fields = inside.to_vec();
                for field in given {
                    self.merge_field(&mut fields, field, &format!("{path}."), widening)?;
                }
                Struct(fields.into())
            }
            (List(item), List(given)) => {
                List(self.merge_type(item, given.data_type(), &format!("{path}.element"), Widening::default())?)
            }
            (Map(entries, is_sorted), Map(given, _)) => Map(self.merge_entries(entries, given, path)?, *is_sorted),
            (kind, given) if kind == given => kind.clone(),
            (_, Null) | (Timestamp(_, Some(_)), Timestamp(_, Some(_))) | (Int16 | Int32, Int8 | Int16) => {
                stored.data_type().clone()
            }
            (Int8 | Int16, Int16 | Int32) if widening.small_integers => given.clone(),
            (kind, given) if widening.by_protocol && is_widening(kind, given) => given.clone(),
            (kind, given) if widening.by_protocol && is_widening(given, kind) => kind.clone(),
            (kind, given) => {
                self.mismatches.push(Mismatch { path: path.to_owned(), stored: kind.clone(), given: given.clone() });
                kind.clone()
            }
        };
        Ok(Arc::new(stored.clone().with_data_type(kind)))
    }

    fn merge_entries(&mut self, entries: &FieldRef, given: &Field, path: &str) -> Result<FieldRef> {
        let (DataType::Struct(stored), DataType::Struct(given)) = (entries.data_type(), given.data_type()) else {
            return Ok(entries.clone());
        };
        let mut sides = Vec::with_capacity(stored.len());
        for (side, given) in stored.iter().zip(given) {
            let path = format!("{path}.{}", side.name());
            sides.push(self.merge_type(side, given.data_type(), &path, Widening::default())?);
        }
        Ok(Arc::new(entries.as_ref().clone().with_data_type(DataType::Struct(sides.into()))))
    }
}

/// The column of a table for such values, with their metadata.
pub fn new_column(given: &Field) -> Result<FieldRef> {
    let mut column = table_schema(&Schema::new(vec![given.clone()]))?.field(0).clone();
    if let Some(json) = given.metadata().get(COLUMN_METADATA) {
        column.metadata_mut().insert(COLUMN_METADATA.to_owned(), json.clone());
    }
    Ok(Arc::new(column))
}

/// The field of this name, in any case of letters.
pub fn find<'a>(fields: &'a Fields, name: &str) -> Option<&'a FieldRef> {
    fields.iter().find(|field| field.name().eq_ignore_ascii_case(name))
}
