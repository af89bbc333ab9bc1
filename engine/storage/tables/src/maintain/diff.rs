//! What has become of a table between two of its versions: columns, and rows that were added, removed or changed. Edge.
//!
//! Only files that one of the versions has alone are read. Rows that both have fall away in an aggregation, and the others
//! come in the order of their keys, so that those of one key are seen together. Both are done on disk where memory ends.
//! `rows` counts them and keeps the first ones.

mod rows;

use std::fmt;
use std::sync::Arc;

use arrow::compute::can_cast_types;
use arrow::datatypes::{FieldRef, Schema};
use datafusion::execution::SendableRecordBatchStream;
use datafusion::functions::math::expr_fn::round;
use datafusion::functions_aggregate::expr_fn::sum;
use datafusion::logical_expr::{Expr, ident, lit, try_cast};
use datafusion::prelude::{DataFrame, SessionContext};
use datafusion::scalar::ScalarValue;
use futures::TryStreamExt;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{DeltaTableProvider, LiveFile, Snapshot, Wanted, as_it_was, difference};
use lake_engine_session::session::{local_config, session};
use lake_job::AsOf;
use lake_proto::Fault;
use lake_proto::quantity::counted;
use lake_proto::visible::one_line;
use serde::Serialize;

use self::rows::Tally;
pub use self::rows::{Cell, ChangedCell, ChangedRow};
use super::{Limits, Warehouse};

/// The property of tables whose rows are known by their keys.
pub(super) const KEYS: &str = "lake.keys";
/// How often a row is in the later version more than in the earlier one.
const COUNT: &str = "count";

/// What is compared, and how much of it is shown.
#[derive(Debug, Clone)]
pub struct DiffOptions {
    /// The earlier version. A time without an offset is in UTC.
    pub from: AsOf,
    /// The later one; `None` = the newest.
    pub to: Option<AsOf>,
    /// Columns by which a row is known. Empty = those that `merge` and `scd2` have noted at the table; without any, a changed
    /// row is one that was removed and one that was added.
    pub keys: Vec<String>,
    /// How many rows of each kind are shown.
    pub examples: usize,
    /// For the comparison.
    pub limits: Limits,
}

/// The difference between two versions of a table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct TableDiff {
    /// The table's root.
    pub location: String,
    /// The earlier version.
    pub from: i64,
    /// The later one.
    pub to: i64,
    /// Columns that are not the same in both.
    pub columns: Vec<ColumnDiff>,
    /// Columns by which rows are known; empty = rows are compared as a whole, and none counts as changed.
    pub keys: Vec<String>,
    /// Rows that only the later version has.
    pub added: u64,
    /// Rows that only the earlier version has.
    pub removed: u64,
    /// Rows whose keys are in both, with other values.
    pub changed: u64,
    /// The first of the added rows, in the order of their keys.
    pub added_rows: Vec<Vec<Cell>>,
    /// The first of the removed rows.
    pub removed_rows: Vec<Vec<Cell>>,
    /// The first of the changed rows.
    pub changed_rows: Vec<ChangedRow>,
}

/// A column that one version has alone, or with another type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ColumnDiff {
    /// Its name.
    pub name: String,
    /// Its type in the earlier version; null when that has no such column.
    pub from: Option<String>,
    /// Its type in the later version; null when that has no such column.
    pub to: Option<String>,
}

/// Compares two versions of a table. Columns that only one of them has are named, and not compared.
///
/// # Errors
/// `not-found` when there is no such table (code `table`), or a version cannot be read any more (codes `table-version` and
/// `files-gone`); `invalid-job` (code `diff-keys`) when `keys` are no columns of both versions; else the store's class.
pub async fn diff(warehouse: &Warehouse, name: &str, wanted: &DiffOptions) -> Result<TableDiff, Fault> {
    let table = warehouse.open(name).await?;
    Ok(Box::pin(compare(&table, wanted)).await?)
}

async fn compare(table: &Snapshot, wanted: &DiffOptions) -> Result<TableDiff> {
    let from = Box::pin(as_it_was(table, Wanted::of(wanted.from, None)?)).await?;
    let to = match wanted.to {
        Some(to) => Box::pin(as_it_was(table, Wanted::of(to, None)?)).await?,
        None => table.clone(),
    };
    let (keys, examples, limits) = (&wanted.keys, wanted.examples, &wanted.limits);
    let comparison =
        Comparison { keys, ignored: &[], compares_new_columns: false, decimal_places: None, examples, limits };
    Box::pin(compare_snapshots(Some(&from), &to, &comparison)).await
}

/// How rows are compared, and how much is shown.
pub(super) struct Comparison<'a> {
    pub(super) keys: &'a [String],
    /// Columns that are left out.
    pub(super) ignored: &'a [String],
    /// Columns that only the later side has count as NULL on the other.
    pub(super) compares_new_columns: bool,
    /// Columns of floating-point numbers are rounded to so many.
    pub(super) decimal_places: Option<u8>,
    pub(super) examples: usize,
    pub(super) limits: &'a Limits,
}

/// Compares two snapshots, which may be of different tables. Without `from` all rows are added, and its version is -1.
pub(super) async fn compare_snapshots(
    from: Option<&Snapshot>,
    to: &Snapshot,
    wanted: &Comparison<'_>,
) -> Result<TableDiff> {
    let is_compared = |name: &str| wanted.ignored.iter().all(|ignored| !ignored.eq_ignore_ascii_case(name));
    let mut common = common(from.unwrap_or(to).scan_schema(), to.scan_schema());
    if let Some(from) = from.filter(|_| wanted.compares_new_columns) {
        let is_new = |field: &&FieldRef| from.scan_schema().field_with_name(field.name()).is_err();
        common.extend(to.scan_schema().fields().iter().filter(is_new).cloned());
    }
    common.retain(|field| is_compared(field.name()));
    let keys = keys(to, &common, wanted.keys)?;
    let mut found = TableDiff {
        location: to.location().to_string(),
        from: from.map_or(-1, Snapshot::version),
        to: to.version(),
        columns: columns(from.map_or(&Schema::empty(), |from| from.schema().as_ref()), to.schema()),
        keys: keys.iter().filter_map(|at| common.get(*at)).map(|field| field.name().clone()).collect(),
        ..TableDiff::default()
    };
    found.columns.retain(|column| is_compared(&column.name));
    if common.is_empty() {
        return Ok(found);
    }
    let names: Vec<String> = common.iter().map(|field| field.name().clone()).collect();
    let mut tally = Tally::new(names, keys.clone(), wanted.examples);
    let mut rows = Box::pin(differing(from, to, &common, &keys, wanted)).await?;
    while let Some(batch) = rows.try_next().await? {
        tally.take(&batch)?;
    }
    tally.finish(&mut found);
    Ok(found)
}

/// The rows that the versions do not have equally often, each once, with the difference in the last column. Those with equal
/// keys follow each other, removed ones first.
async fn differing(
    from: Option<&Snapshot>,
    to: &Snapshot,
    common: &[FieldRef],
    keys: &[usize],
    wanted: &Comparison<'_>,
) -> Result<SendableRecordBatchStream> {
    let (removed, added) = match from {
        // Two tables may have files of one name, and a file has other values under other physical names of columns.
        Some(from) if from.location() == to.location() && has_same_mapping(from, to, common) => {
            Box::pin(difference(to, from)).await?
        }
        Some(from) => (from.live_files().await?.to_vec(), to.live_files().await?.to_vec()),
        None => (Vec::new(), to.live_files().await?.to_vec()),
    };
    let from = from.unwrap_or(to);
    let session = session(local_config(wanted.limits.cores()), wanted.limits.runtime()?, to.stores().clone());
    let removed = side(&session, from, removed, (common, wanted.decimal_places), -1)?;
    let rows = removed.union(side(&session, to, added, (common, wanted.decimal_places), 1)?)?;
    let columns: Vec<Expr> = (0..common.len()).map(|at| ident(name(at))).collect();
    let rows = rows.aggregate(columns, vec![sum(ident(COUNT)).alias(COUNT)])?;
    let rows = rows.filter(ident(COUNT).not_eq(lit(0_i64)))?;
    // Without keys the first rows are still the same ones each time.
    let is_ordered = |at: &usize| common.get(*at).is_some_and(|field| !field.data_type().is_nested());
    let order: Vec<usize> = match keys {
        [] => (0..common.len()).filter(is_ordered).collect(),
        keys => keys.to_vec(),
    };
    let order = order.into_iter().map(name).chain([COUNT.to_owned()]).map(|name| ident(name).sort(true, true));
    let (rows, label) =
        (rows.sort(order.collect())?, format!("diff of versions {} and {}", from.version(), to.version()));
    Box::pin(wanted.limits.rows(rows, label)).await
}

/// The rows of some files of a version in the types of the later one, each with `count`.
fn side(
    session: &SessionContext,
    table: &Snapshot,
    files: Vec<LiveFile>,
    (common, decimal_places): (&[FieldRef], Option<u8>),
    count: i64,
) -> Result<DataFrame> {
    let own = table.scan_schema().clone();
    let value = |(at, field): (usize, &FieldRef)| {
        let column =
            if own.field_with_name(field.name()).is_ok() { ident(field.name()) } else { lit(ScalarValue::Null) };
        let is_same = own.field_with_name(field.name()).is_ok_and(|own| own.data_type() == field.data_type());
        let value = if is_same { column } else { try_cast(column, field.data_type().clone()) };
        match decimal_places.filter(|_| field.data_type().is_floating()) {
            // Adding zero turns -0.0 into 0.0.
            Some(places) => round(vec![value, lit(i32::from(places))]) + try_cast(lit(0), field.data_type().clone()),
            None => value,
        }
        .alias(name(at))
    };
    let columns: Vec<Expr> = common.iter().enumerate().map(value).chain([lit(count).alias(COUNT)]).collect();
    let rows = session.read_table(Arc::new(DeltaTableProvider::over(table.clone(), files)))?;
    Ok(rows.select(columns)?)
}

/// Columns of tables may have any names, also that of the count.
fn name(at: usize) -> String {
    format!("c{at}")
}

/// The columns whose values can be compared, as the later version has them.
fn common(from: &Schema, to: &Schema) -> Vec<FieldRef> {
    let is_common = |field: &&FieldRef| {
        from.field_with_name(field.name()).is_ok_and(|before| {
            let (before, after) = (before.data_type(), field.data_type());
            // Nested types may differ in what SQL does not show, such as whether an element may be NULL.
            let is_alike = sql_type(before) == sql_type(after) || (!before.is_nested() && !after.is_nested());
            before == after || (is_alike && can_cast_types(before, after))
        })
    };
    to.fields().iter().filter(is_common).cloned().collect()
}

/// Whether both snapshots read these columns from the same columns of their files.
fn has_same_mapping(from: &Snapshot, to: &Snapshot, common: &[FieldRef]) -> bool {
    let physical = |table: &Snapshot, name: &str| {
        let field = table.columns().logical.field_with_name(name).ok()?;
        field.metadata().get("delta.columnMapping.physicalName").filter(|physical| *physical != name).cloned()
    };
    common.iter().all(|field| physical(from, field.name()) == physical(to, field.name()))
}

/// What is different in the columns.
fn columns(from: &Schema, to: &Schema) -> Vec<ColumnDiff> {
    let kind = |schema: &Schema, name: &str| schema.field_with_name(name).ok().map(|field| sql_type(field.data_type()));
    let gone = from.fields().iter().filter(|field| to.field_with_name(field.name()).is_err());
    let both = to.fields().iter().chain(gone).map(|field| {
        let name = field.name().clone();
        ColumnDiff { from: kind(from, &name), to: kind(to, &name), name }
    });
    both.filter(|column| column.from != column.to).collect()
}

/// The positions of the columns by which rows are known.
fn keys(table: &Snapshot, common: &[FieldRef], wanted: &[String]) -> Result<Vec<usize>> {
    let position = |name: &str| {
        let is_it = |field: &FieldRef| field.name().eq_ignore_ascii_case(name.trim()) && !field.data_type().is_nested();
        common.iter().position(is_it)
    };
    if wanted.is_empty() {
        let noted = table.properties().get(KEYS).map(|keys| keys.split(',').map(position).collect::<Option<Vec<_>>>());
        // Rows of a version without the keys are compared as a whole.
        return Ok(noted.flatten().unwrap_or_default());
    }
    let found = |name: &String| {
        position(name).ok_or_else(|| {
            let names: Vec<&str> = common.iter().map(|field| field.name().as_str()).collect();
            let message =
                format!("rows cannot be known by '{name}': both versions have the columns {}", names.join(", "));
            EngineError::invalid("diff-keys", message)
        })
    };
    wanted.iter().map(found).collect()
}

impl fmt::Display for TableDiff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}: version {} to version {}", one_line(&self.location), self.from, self.to)?;
        self.write_changes(f)
    }
}

impl TableDiff {
    /// Whether both sides have the same columns and rows.
    pub fn is_empty(&self) -> bool {
        self.columns.is_empty() && (self.added, self.removed, self.changed) == (0, 0, 0)
    }

    /// The lines below its heading.
    pub(super) fn write_changes(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for column in &self.columns {
            writeln!(f, "  {column}")?;
        }
        let (added, removed) = (counted(self.added, "row"), counted(self.removed, "row"));
        match self.keys.as_slice() {
            [] => writeln!(f, "  {added} added, {removed} removed")?,
            keys => {
                let (changed, keys) = (counted(self.changed, "row"), one_line(&keys.join(", ")));
                writeln!(f, "  {added} added, {removed} removed, {changed} changed, by {keys}")?;
            }
        }
        for (sign, rows) in [('+', &self.added_rows), ('-', &self.removed_rows)] {
            for row in rows {
                writeln!(f, "  {sign} {}", line(row))?;
            }
        }
        for ChangedRow { keys, cells } in &self.changed_rows {
            let cell = |ChangedCell { column, from, to }: &ChangedCell| {
                format!("{column} {} -> {}", text(from.as_deref()), text(to.as_deref()))
            };
            let cells = cells.iter().map(cell).collect::<Vec<_>>().join(", ");
            writeln!(f, "  ~ {}: {}", line(keys), one_line(&cells))?;
        }
        Ok(())
    }
}

impl fmt::Display for ColumnDiff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = one_line(&self.name);
        match (&self.from, &self.to) {
            (None, Some(to)) => write!(f, "new column {name} {}", one_line(to)),
            (Some(from), Some(to)) => write!(f, "column {name} was {} and is {}", one_line(from), one_line(to)),
            (_, None) => write!(f, "column {name} is gone"),
        }
    }
}

/// `id = 1, name = Ada`
fn line(row: &[Cell]) -> String {
    let cell = |Cell { column, value }: &Cell| format!("{column} = {}", text(value.as_deref()));
    one_line(&row.iter().map(cell).collect::<Vec<_>>().join(", "))
}

fn text(value: Option<&str>) -> &str {
    value.unwrap_or("NULL")
}

#[cfg(test)]
mod tests;
