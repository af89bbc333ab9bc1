//! Turns the rows that a step's query makes of a new copy into the changes that its table needs. Pure, but for planning.
//!
//! Keys that the copy lacks are deleted. A table of changes gets only the rows that differ from their last change, so that the
//! steps behind it follow as they do with changes from the log.

use std::sync::Arc;

use arrow::datatypes::Field;
use datafusion::common::{Column, JoinType, NullEquality, ScalarValue};
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{
    Expr, ExprFunctionExt, LogicalPlanBuilder, Operator, binary_expr, cast, ident, lit, try_cast, when,
};
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{DeltaTableProvider, Snapshot};
use lake_engine_postgres::wal::{Clock, Fingerprint};
use lake_job::{AUDIT, Table, WriteMode, change};
use lake_proto::ErrorClass;
use lake_proto::quantity::counted;

/// From 1970-01-01 to 2000-01-01.
const EPOCH_MICROS: i64 = 946_684_800_000_000;
const RANK: &str = "_lake_rank";

/// A copy among the rows of a step's query. Rows with a lower `_sequence` are changes from the log.
#[derive(Debug)]
pub(crate) struct Recopied {
    cause: String,
    clock: Clock,
    keys: Vec<String>,
    /// Updates come behind a delete of the row that they replace.
    has_old_rows: bool,
    /// Rows without a `_sequence` stay. No change has made them, so the source never had them.
    pub(super) keeps_foreign_rows: bool,
    /// All rows stay that the copy lacks.
    pub(super) is_archive: bool,
}

impl Recopied {
    pub(super) fn new(table: &Table, fingerprint: &Fingerprint, clock: Clock, cause: &str) -> Self {
        let keys = table.mode.keyed().map_or_else(|| fingerprint.key(), |keyed| keyed.keys.clone());
        Self {
            cause: cause.to_owned(),
            clock,
            keys,
            has_old_rows: fingerprint.has_old_rows(),
            keeps_foreign_rows: true,
            is_archive: false,
        }
    }

    /// A step that fails shows no notes, so its error says why it has read all rows.
    pub(crate) fn explain(&self, error: EngineError) -> EngineError {
        error.within(format!("copying its source again, because {}", self.cause))
    }

    /// Refuses a merge in which `late_rows` of the copy have lost against older rows, by a `sequence_by` of the job.
    ///
    /// # Errors
    /// `data-quality` (code `source-drift`).
    pub(crate) fn check_applied(&self, table: &Table, late_rows: u64) -> Result<()> {
        if late_rows == 0 || !matches!(table.mode, WriteMode::Merge(_)) {
            return Ok(());
        }
        let message = format!(
            "{}, and a copy does not make table {} equal to its source, because sequence_by takes {late_rows} of its rows for \
             late ones: run the job with --full-refresh",
            self.cause, table.name
        );
        Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::SourceDrift, message))
    }

    /// For a merge that has deleted rows of the table's `version`. The other modes still have them.
    pub(crate) fn deletion_warning(&self, table: &Table, deleted: u64, version: i64) -> Option<String> {
        let is_unasked = table.streams.archive.is_none() && !self.is_archive;
        (is_unasked && deleted > 0 && matches!(table.mode, WriteMode::Merge(_))).then(|| {
            format!(
                "the copy deletes {} that the source no longer gives: to keep such rows, set archive = true and restore version \
                 {version}; archive = false ends this warning",
                counted(deleted, "row")
            )
        })
    }

    pub(super) fn changed_at(&self) -> Expr {
        timestamp(self.clock.changed_us)
    }

    /// The `logged` changes without those of migrations, which are known by their `_changed_at`. No reader of the source may have
    /// seen the rows that these wrote, and the copy has their outcome.
    ///
    /// # Errors
    /// Those of planning.
    pub(super) fn without_migrations(&self, logged: DataFrame, migrations: &[i64]) -> Result<DataFrame> {
        let is_other = ident(change::CHANGED_AT).in_list(migrations.iter().copied().map(timestamp).collect(), true);
        let is_needed = lit(self.is_archive).and(ident(change::OP).eq(lit("delete")));
        Ok(logged.filter(is_other.or(is_needed))?)
    }

    /// What the step writes into `target` in the place of `rows`.
    ///
    /// # Errors
    /// `invalid-job` (code `merge-column`) when the query lacks a key, `_op` or `_sequence`.
    pub(crate) fn reconcile(
        &self,
        table: &Table,
        rows: DataFrame,
        target: &Snapshot,
        session: &SessionContext,
    ) -> Result<DataFrame> {
        if self.is_archive && table.mode.keyed().is_some() {
            return Ok(rows);
        }
        let fields: Vec<Field> = rows.schema().fields().iter().map(|field| field.as_ref().clone()).collect();
        let keys = self.keys.iter().map(|key| spelled(&fields, key)).collect::<Result<Vec<_>>>()?;
        let (op, sequence) = (spelled(&fields, change::OP)?, spelled(&fields, change::SEQUENCE)?);
        let layout = Layout { fields, keys, op, sequence };
        let rows = layout.select(rows, |_| None)?;
        let copy = rows.clone().filter(ident(&layout.sequence).eq(lit(self.clock.sequence)))?;
        let logged = rows.clone().filter(ident(&layout.sequence).lt(lit(self.clock.sequence)))?;
        let stored = layout.stored(table, target, session)?;
        let is_merged = matches!(table.mode, WriteMode::Merge(_));
        let known = if is_merged { stored } else { layout.latest(stored.union(logged.clone())?)? };
        if table.mode.keyed().is_some() {
            let mut gone = layout.join(known, copy, JoinType::LeftAnti)?;
            if self.keeps_foreign_rows && stored_field(target, change::SEQUENCE).is_some() {
                gone = gone.filter(ident(&layout.sequence).is_not_null())?;
            }
            return Ok(rows.union(self.deleted(&layout, gone)?)?);
        }
        let is_unmatched = ident(other(&layout.sequence)).is_null();
        let differs = is_unmatched.clone().or(layout.differs(table, target));
        let is_gone = if self.has_old_rows { differs.clone() } else { is_unmatched.clone() };
        let is_gone = if self.is_archive { is_gone.and(!is_unmatched.clone()) } else { is_gone };
        let gone = layout.join(known.clone(), copy.clone(), JoinType::Left)?.filter(is_gone)?;
        let op = when(is_unmatched, lit("insert")).otherwise(lit("update"))?;
        let new = layout.join(copy, known, JoinType::Left)?.filter(differs)?;
        let new = layout.select(new, |field| (*field.name() == layout.op).then(|| op.clone()))?;
        Ok(logged.union(self.deleted(&layout, gone)?)?.union(new)?)
    }

    /// The rows as deleted just before the copy.
    fn deleted(&self, layout: &Layout, rows: DataFrame) -> Result<DataFrame> {
        layout.select(rows, |field| match field.name().to_lowercase().as_str() {
            change::OP => Some(lit("delete")),
            change::SEQUENCE => Some(lit(self.clock.sequence - 1)),
            change::CHANGED_AT => Some(self.changed_at()),
            change::UNCHANGED => Some(lit(ScalarValue::Null)),
            _ => None,
        })
    }
}

/// The columns of the step's query, and how it spells some of them.
struct Layout {
    fields: Vec<Field>,
    keys: Vec<String>,
    op: String,
    sequence: String,
}

impl Layout {
    /// These columns of `rows`, with `value` in the place of some.
    fn select(&self, rows: DataFrame, value: impl Fn(&Field) -> Option<Expr>) -> Result<DataFrame> {
        let column = |field: &Field| {
            let value = value(field).map(|value| cast(value, field.data_type().clone()));
            value.unwrap_or_else(|| ident(field.name())).alias(field.name())
        };
        Ok(rows.select(self.fields.iter().map(column).collect::<Vec<Expr>>())?)
    }

    /// The rows of the table as changes, without versions that have ended.
    fn stored(&self, table: &Table, target: &Snapshot, session: &SessionContext) -> Result<DataFrame> {
        let mut rows = session.read_table(Arc::new(DeltaTableProvider::new(target.clone())))?;
        if let Some(end) = stored_field(target, "valid_to").filter(|_| matches!(table.mode, WriteMode::Scd2(_))) {
            rows = rows.filter(ident(end.name()).is_null())?;
        }
        self.select(rows, |field| {
            Some(match stored_field(target, field.name()) {
                _ if *field.name() == self.op && table.mode.keyed().is_some() => lit("insert"),
                Some(stored) if self.keys.contains(field.name()) => ident(stored.name()),
                Some(stored) => try_cast(ident(stored.name()), field.data_type().clone()),
                None => lit(ScalarValue::Null),
            })
        })
    }

    /// The last change of each key, unless it removes the row.
    fn latest(&self, changes: DataFrame) -> Result<DataFrame> {
        let newest_first = vec![ident(&self.sequence).sort(false, false)];
        let rank = row_number().partition_by(self.keys.iter().map(ident).collect()).order_by(newest_first).build()?;
        let latest = changes.window(vec![rank.alias(RANK)])?.filter(ident(RANK).eq(lit(1_u64)))?;
        self.select(latest.filter(ident(&self.op).in_list(vec![lit("insert"), lit("update")], false))?, |_| None)
    }

    /// By the keys. The columns of `right` are called [`other`].
    fn join(&self, left: DataFrame, right: DataFrame, how: JoinType) -> Result<DataFrame> {
        let renamed: Vec<Expr> =
            self.fields.iter().map(|field| ident(field.name()).alias(other(field.name()))).collect();
        let (right, (state, left)) = (right.select(renamed)?.into_unoptimized_plan(), left.into_parts());
        let on: (Vec<Column>, Vec<Column>) =
            self.keys.iter().map(|key| (Column::new_unqualified(key), Column::new_unqualified(other(key)))).unzip();
        let joined =
            LogicalPlanBuilder::from(left).join_detailed(right, how, on, None, NullEquality::NullEqualsNull)?;
        Ok(DataFrame::new(state, joined.build()?))
    }

    /// Whether the sides of a [join](Self::join) have different values.
    fn differs(&self, table: &Table, target: &Snapshot) -> Expr {
        let mut differences: Vec<Expr> = Vec::new();
        for field in &self.fields {
            let name = field.name().to_lowercase();
            let is_audit = table.audit && AUDIT.contains(&name.as_str());
            if is_audit || [change::OP, change::SEQUENCE, change::CHANGED_AT].contains(&name.as_str()) {
                continue;
            }
            // The cast of the stored value may have rounded the difference away.
            if stored_field(target, &name).is_some_and(|old| sql_type(old.data_type()) != sql_type(field.data_type())) {
                return lit(true);
            }
            differences.push(binary_expr(ident(field.name()), Operator::IsDistinctFrom, ident(other(field.name()))));
        }
        // In pairs: a chain would be as deep as the table is wide.
        while differences.len() > 1 {
            differences = differences.chunks(2).filter_map(|pair| pair.iter().cloned().reduce(Expr::or)).collect();
        }
        differences.pop().unwrap_or_else(|| lit(false))
    }
}

/// Of microseconds since 2000.
fn timestamp(changed_us: i64) -> Expr {
    lit(ScalarValue::TimestampMicrosecond(Some(changed_us.saturating_add(EPOCH_MICROS)), Some("UTC".into())))
}

fn other(name: &str) -> String {
    format!("_lake_other_{name}")
}

fn stored_field<'a>(target: &'a Snapshot, name: &str) -> Option<&'a Field> {
    target.schema().fields().iter().find(|field| field.name().eq_ignore_ascii_case(name)).map(AsRef::as_ref)
}

fn spelled(fields: &[Field], name: &str) -> Result<String> {
    let found = fields.iter().find(|field| field.name().eq_ignore_ascii_case(name));
    found.map(|field| field.name().clone()).ok_or_else(|| {
        let message =
            format!("the query does not give '{name}', by which a copy is compared with the table: select it");
        EngineError::invalid("merge-column", message)
    })
}
