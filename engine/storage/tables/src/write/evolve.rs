//! What becomes of a table's columns when a step gives others. Pure.
//!
//! Names compare without case. Whether the values of a column fit into the table's is found out when rows are aligned with
//! it; here it only matters which columns there are.

mod difference;

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema};
use lake_engine_base::{EngineError, Result, sql_type};
use lake_engine_delta::schema::protocol::is_true;
use lake_engine_delta::schema::widening::ENABLED as WIDENING;
use lake_engine_delta::{Shape, Snapshot, table_schema};
use lake_job::{Evolution, Replaced, SENSITIVE, Table, TableInput};

pub use self::difference::{Difference, Loss};
use super::{Mode, track};
use crate::schema_merge::{MergedSchema, Mismatch, find};

/// A table as a step leaves it.
pub(super) struct Evolved {
    pub(super) table: Snapshot,
    /// Its columns that the step's rows lack: they are NULL.
    pub(super) missing: Vec<String>,
    pub(super) differences: Vec<Difference>,
}

/// The table `known` as the step leaves it, whose query gives the columns `query`.
///
/// # Errors
/// `invalid-job`, code `write-columns` for a column that the query must give; as [`Snapshot::reshaped`].
pub(super) fn evolved(step: &Table, mode: &dyn Mode, known: Snapshot, query: &Schema) -> Result<Evolved> {
    // A statement, whose step names no input, has numbered its rows. A job would bring values of its own.
    let is_job = !matches!(&step.input, TableInput::From(name) if name.is_empty());
    if let Some(column) = known.identity_columns().find(|column| is_job && !column.allows_explicit) {
        let message =
            format!("a job cannot fill the identity column '{}': write the table with PySpark or SQL", column.name);
        return Err(lake_engine_base::EngineError::invalid("write-columns", message));
    }
    let given = mode.columns(query);
    let is_taken = |field: &&FieldRef| !step.omit.iter().any(|name| name.eq_ignore_ascii_case(field.name()));
    let given: Fields = given.fields().iter().filter(is_taken).cloned().collect();
    let after = Before {
        columns: known.schema().fields(),
        partition_by: known.partition_columns(),
        demanded: demanded(step, &known),
        rows: rows_before(step),
        may_widen: is_true(known.properties(), WIDENING) || is_true(&step.properties, WIDENING),
        has_query: !matches!(step.input, TableInput::From(_)),
    }
    .after(step.evolve, &given, &step.partition_by)?;
    let After { columns, partition_by, missing, mut differences } = after;
    // A table that is filled anew goes by the mode's properties of today. One that was filled in another mode lacks them.
    let mut properties = mode.properties();
    properties.retain(|(key, _)| step.full_refresh || !known.properties().contains_key(key));
    // What the job says today holds, whenever the table was made.
    properties.extend(step.properties.get(SENSITIVE).map(|names| (SENSITIVE.to_owned(), names.clone())));
    if let Some((property, columns)) = track::retracked(step, known.properties()) {
        properties.push(property);
        differences.push(Difference::Retracked { columns });
    }
    if step.evolve == Evolution::AddColumns && differences.iter().any(Difference::is_wider) {
        properties.push((WIDENING.to_owned(), "true".to_owned()));
    }
    let is_other = |(key, value): &(String, String)| known.properties().get(key) != Some(value);
    let properties: Vec<(String, String)> = properties.into_iter().filter(is_other).collect();
    let is_same = columns == *known.schema().fields() && partition_by == known.partition_columns();
    if is_same && properties.is_empty() {
        return Ok(Evolved { table: known, missing, differences });
    }
    let shape = Shape { schema: Arc::new(Schema::new(columns)), partition_by, properties };
    Ok(Evolved { table: known.reshaped(&shape)?, missing, differences })
}

/// Columns that the step's rows have to bring, and why.
fn demanded(step: &Table, known: &Snapshot) -> Vec<(String, &'static str)> {
    let keys = step.mode.keyed().into_iter().flat_map(|keyed| keyed.keys.iter().chain(&keyed.sequence_by));
    let keys = keys.map(|name| (name.clone(), "'keys' or 'sequence_by' names it"));
    let partitions = known.partition_columns().iter().filter(|name| !is_ours(name));
    let partitions = partitions.map(|name| (name.clone(), "the table is partitioned by it"));
    let computed =
        known.computed_columns().map(|name| (name.to_owned(), "the table has a default or a formula for it"));
    keys.chain(partitions).chain(computed).collect()
}

/// What we add ourselves (`_rescued`, the audit columns) comes and goes with the job's settings.
fn is_ours(column: &str) -> bool {
    column.starts_with('_')
}

fn rows_before(step: &Table) -> RowsBefore {
    if step.full_refresh || step.mode.replaced() == Replaced::Everything {
        return RowsBefore::Go;
    }
    if step.mode.keyed().is_some() { RowsBefore::AreUpdated } else { RowsBefore::Stay }
}

/// What becomes of the rows that a table has before a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RowsBefore {
    Stay,
    /// They stay, and get some of their values from new rows.
    AreUpdated,
    Go,
}

/// A table before a step, as far as its columns go.
struct Before<'a> {
    columns: &'a Fields,
    partition_by: &'a [String],
    /// Columns that rows have to bring, and why.
    demanded: Vec<(String, &'static str)>,
    rows: RowsBefore,
    /// Whether columns may get wider types while files keep the older ones.
    may_widen: bool,
    /// Whether a query picks the values. Without one a struct comes as its input has it, and JSON leaves out fields that are NULL.
    has_query: bool,
}

/// The same table after the step.
#[derive(Debug, PartialEq)]
struct After {
    columns: Fields,
    partition_by: Vec<String>,
    missing: Vec<String>,
    differences: Vec<Difference>,
}

impl Before<'_> {
    /// After a step whose query gives these columns, and whose job partitions the table so.
    fn after(&self, evolution: Evolution, given: &Fields, partition_by: &[String]) -> Result<After> {
        match evolution {
            Evolution::AddColumns => self.extended(given),
            Evolution::Overwrite if self.rows == RowsBefore::Go => self.replaced(given, partition_by),
            Evolution::None | Evolution::Overwrite => {
                self.refuse_lost_fields(given)?;
                let (columns, partition_by) = (self.columns.clone(), self.partition_by.to_vec());
                Ok(After { columns, partition_by, missing: Vec::new(), differences: Vec::new() })
            }
        }
    }

    /// With the columns that only the query has behind its own.
    fn extended(&self, given: &Fields) -> Result<After> {
        if self.has_query {
            self.refuse_lost_fields(given)?;
        }
        let merged = MergedSchema::for_job(self.columns, self.partition_by, given, self.may_widen)?;
        let columns = merged.fields;
        let (mut missing, mut inside) = (Vec::new(), Vec::new());
        for column in self.columns {
            match find(given, column.name()) {
                Some(given) => fields_missing(column.data_type(), given.data_type(), column.name(), &mut inside),
                None => {
                    self.may_be_missing(column)?;
                    missing.push(column);
                }
            }
        }
        let (old_rows, is_kept) = (self.rows != RowsBefore::Go, self.rows == RowsBefore::AreUpdated);
        let mut differences: Vec<Difference> =
            merged.added.iter().map(|column| Difference::New { column: sql_type::column(column), old_rows }).collect();
        for (within, Mismatch { path, stored, given }) in merged.widened {
            let column = sql_type::column(&Field::new(path, given, true));
            differences.push(Difference::Retyped { column, was: sql_type::sql_type(&stored), within });
        }
        let shown: Vec<&FieldRef> = missing.iter().copied().filter(|column| !is_ours(column.name())).collect();
        differences.extend(shown.iter().map(|column| Difference::Missing { column: column.name().clone(), is_kept }));
        // An update replaces the whole struct.
        differences.extend(inside.into_iter().map(|column| Difference::Missing { column, is_kept: false }));
        differences.extend(renamed(columns.get(self.columns.len()..).unwrap_or_default(), &shown));
        let missing = missing.iter().map(|column| column.name().clone()).collect();
        Ok(After { columns, partition_by: self.partition_by.to_vec(), missing, differences })
    }

    /// With the columns of the query. Those that it gives as they are stay what they are.
    fn replaced(&self, given: &Fields, partition_by: &[String]) -> Result<After> {
        let columns = instead(self.columns, given, "")?;
        let spelled = |name: &String| find(&columns, name).map_or(name, |column| column.name()).clone();
        let partition_by: Vec<String> = partition_by.iter().map(spelled).collect();
        let is_new = |column: &&FieldRef| find(self.columns, column.name()).is_none();
        let new: Vec<FieldRef> = columns.iter().filter(is_new).cloned().collect();
        let gone: Vec<&FieldRef> =
            self.columns.iter().filter(|column| find(&columns, column.name()).is_none()).collect();
        let mut differences: Vec<Difference> =
            new.iter().map(|column| Difference::New { column: sql_type::column(column), old_rows: false }).collect();
        differences.extend(gone.iter().map(|column| Difference::Gone { column: column.name().clone() }));
        for column in &columns {
            let known = find(self.columns, column.name());
            if let Some(known) = known.filter(|known| known.data_type() != column.data_type()) {
                let (column, was) = (sql_type::column(column), sql_type::sql_type(known.data_type()));
                differences.push(Difference::Retyped { column, was, within: known.name().clone() });
            }
        }
        if partition_by != self.partition_by {
            let (now, was) = (partition_by.join(", "), self.partition_by.join(", "));
            differences.push(Difference::Repartitioned { now, was });
        }
        Ok(After { columns, partition_by, missing: Vec::new(), differences })
    }

    /// Refuses a query without a column that NULL cannot stand for.
    fn may_be_missing(&self, column: &FieldRef) -> Result<()> {
        let name = column.name();
        let demanded = self.demanded.iter().find(|(demanded, _)| demanded.eq_ignore_ascii_case(name));
        let why = match demanded {
            Some((_, why)) => *why,
            None if !column.is_nullable() => "it is NOT NULL",
            None => return Ok(()),
        };
        let message = format!("the query gives no column '{name}', and {why}: select it");
        Err(EngineError::invalid("write-columns", message))
    }

    /// Refuses structs without all their fields where they would take the place of whole ones: an update keeps columns that
    /// the query lacks, and cannot keep parts of them.
    fn refuse_lost_fields(&self, given: &Fields) -> Result<()> {
        if self.rows != RowsBefore::AreUpdated {
            return Ok(());
        }
        let mut lost = Vec::new();
        for column in given {
            if let Some(known) = find(self.columns, column.name()) {
                fields_missing(known.data_type(), column.data_type(), known.name(), &mut lost);
            }
        }
        let Some(field) = lost.first() else { return Ok(()) };
        let message = format!("the query gives no field '{field}', which updated rows would lose: select it");
        Err(EngineError::invalid("write-columns", message))
    }
}

/// The fields of `given` as those of a table. One that `table` has with its type is that one.
fn instead(table: &Fields, given: &Fields, above: &str) -> Result<Fields> {
    let mut fields: Vec<FieldRef> = Vec::with_capacity(given.len());
    for field in given {
        let path = format!("{above}{}", field.name());
        if find(&fields, field.name()).is_some() {
            let message =
                format!("the query gives column '{path}' twice: names of columns are unique without regard to case");
            return Err(EngineError::invalid("write-columns", message));
        }
        let known = find(table, field.name());
        fields.push(match (known, field.data_type()) {
            // NULL has no type of its own.
            (Some(known), DataType::Null) => known.clone(),
            (Some(known), kind) => match (known.data_type(), kind) {
                (DataType::Struct(inside), DataType::Struct(given)) => {
                    let inside = instead(inside, given, &format!("{path}."))?;
                    Arc::new(known.as_ref().clone().with_data_type(DataType::Struct(inside)))
                }
                _ => {
                    let made = as_column(field, &path)?;
                    if is_alike(known.data_type(), made.data_type()) {
                        known.clone()
                    } else {
                        renamed_to(&made, field.name())
                    }
                }
            },
            (None, _) => renamed_to(&as_column(field, &path)?, field.name()),
        });
    }
    Ok(fields.into())
}

/// The column of a table for such values, under the name `path`.
fn as_column(field: &FieldRef, path: &str) -> Result<FieldRef> {
    let made = table_schema(&Schema::new(vec![field.as_ref().clone().with_name(path)]))?;
    Ok(Arc::new(made.field(0).clone()))
}

fn renamed_to(field: &FieldRef, name: &str) -> FieldRef {
    Arc::new(field.as_ref().clone().with_name(name))
}

/// Whether columns of tables hold the same values. Whether a part of them may be NULL does not matter.
fn is_alike(one: &DataType, other: &DataType) -> bool {
    match (one, other) {
        (DataType::Struct(one), DataType::Struct(other)) => {
            let is_same = |(one, other): (&FieldRef, &FieldRef)| {
                one.name() == other.name() && is_alike(one.data_type(), other.data_type())
            };
            one.len() == other.len() && one.iter().zip(other).all(is_same)
        }
        (DataType::List(one), DataType::List(other)) | (DataType::Map(one, _), DataType::Map(other, _)) => {
            is_alike(one.data_type(), other.data_type())
        }
        (one, other) => one == other,
    }
}

/// Finds the fields inside a column of the table that `given` lacks, by their paths.
fn fields_missing(table: &DataType, given: &DataType, path: &str, found: &mut Vec<String>) {
    use DataType as T;
    match (table, given) {
        (T::Struct(table), T::Struct(given)) => {
            for field in table {
                let path = format!("{path}.{}", field.name());
                match find(given, field.name()) {
                    Some(given) => fields_missing(field.data_type(), given.data_type(), &path, found),
                    None => found.push(path),
                }
            }
        }
        (
            T::List(table),
            T::List(given)
            | T::LargeList(given)
            | T::FixedSizeList(given, _)
            | T::ListView(given)
            | T::LargeListView(given),
        ) => fields_missing(table.data_type(), given.data_type(), &format!("{path}.element"), found),
        (T::Map(table, _), T::Map(given, _)) => {
            let (T::Struct(table), T::Struct(given)) = (table.data_type(), given.data_type()) else { return };
            for (side, (table, given)) in ["key", "value"].iter().zip(table.iter().zip(given)) {
                fields_missing(table.data_type(), given.data_type(), &format!("{path}.{side}"), found);
            }
        }
        _ => {}
    }
}

/// For each new column, the missing ones of its type.
fn renamed(new: &[FieldRef], missing: &[&FieldRef]) -> Vec<Difference> {
    let suspect = |column: &FieldRef| {
        let alike = missing.iter().filter(|old| is_alike(old.data_type(), column.data_type()));
        let old: Vec<String> = alike.map(|old| old.name().clone()).collect();
        (!old.is_empty()).then(|| Difference::Renamed { new: column.name().clone(), old })
    };
    new.iter().filter(|column| !is_ours(column.name())).filter_map(suspect).collect()
}

#[cfg(test)]
mod tests;
