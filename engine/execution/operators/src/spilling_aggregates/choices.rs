//! Aggregates that choose one row of each group: `first`, `last`, `max_by` and `min_by`. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, BooleanArray};
use arrow::buffer::{BooleanBuffer, NullBuffer};
use arrow::compute::{cast, nullif};
use arrow::datatypes::DataType;
use datafusion::common::{internal_datafusion_err, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::{EmitTo, GroupsAccumulator};
use datafusion::physical_expr::aggregate::AggregateFunctionExpr;
use lake_kernels::best_rows::{BestRows, Choice};
use lake_kernels::group_lists::selection;

/// The state of `first` and `last` is the value and whether there is one. That of the others is their arguments, of which the last
/// one is the key, and NULL when there is no row.
pub(super) struct ChoiceAccumulator {
    rows: BestRows,
    has_flag: bool,
    ignores_nulls: bool,
}

impl ChoiceAccumulator {
    /// `None` for other functions.
    pub(super) fn try_new(function: &AggregateFunctionExpr) -> Result<Option<Self>> {
        let choice = match function.fun().name() {
            _ if !function.order_bys().is_empty() => return Ok(None),
            "first_value" => Choice::First,
            "last_value" => Choice::Last,
            "spark_min_by" => Choice::Least,
            "spark_max_by" => Choice::Greatest,
            _ => return Ok(None),
        };
        let has_flag = matches!(choice, Choice::First | Choice::Last);
        let mut types: Vec<DataType> = function.state_fields()?.iter().map(|field| field.data_type().clone()).collect();
        types.truncate(types.len().saturating_sub(usize::from(has_flag)));
        let ignores_nulls = !has_flag || function.ignore_nulls();
        Ok(Some(Self { rows: BestRows::new(choice, types)?, has_flag, ignores_nulls }))
    }

    /// Nested types may differ from those of the state in the names and nullability of their fields.
    fn typed(&self, columns: &[ArrayRef]) -> Result<Vec<ArrayRef>> {
        columns.iter().zip(self.rows.types()).map(|(column, kind)| Ok(cast(column, kind)?)).collect()
    }

    fn candidates(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Option<NullBuffer> {
        selection(filter, values.last().filter(|_| self.ignores_nulls))
    }
}

/// It is used up by `state` or `evaluate`.
impl GroupsAccumulator for ChoiceAccumulator {
    fn update_batch(
        &mut self,
        values: &[ArrayRef],
        groups: &[usize],
        filter: Option<&BooleanArray>,
        count: usize,
    ) -> Result<()> {
        let (columns, candidates) = (self.typed(values)?, self.candidates(values, filter));
        Ok(self.rows.add(&columns, groups, candidates.as_ref(), count)?)
    }

    fn merge_batch(&mut self, states: &[ArrayRef], groups: &[usize], count: usize) -> Result<()> {
        let candidates = match states {
            [_, flags] if self.has_flag => selection(flags.as_boolean_opt(), None),
            _ => selection(None, states.last()),
        };
        let columns = self.typed(states)?;
        Ok(self.rows.add(&columns, groups, candidates.as_ref(), count)?)
    }

    fn state(&mut self, emit_to: EmitTo) -> Result<Vec<ArrayRef>> {
        if emit_to != EmitTo::All {
            return internal_err!("chosen rows are emitted all at once");
        }
        let (mut columns, has_row) = self.rows.rows()?;
        columns.extend(self.has_flag.then(|| Arc::new(has_row) as ArrayRef));
        Ok(columns)
    }

    fn evaluate(&mut self, emit_to: EmitTo) -> Result<ArrayRef> {
        self.state(emit_to)?.into_iter().next().ok_or_else(|| internal_datafusion_err!("a chosen row has no value"))
    }

    fn convert_to_state(&self, values: &[ArrayRef], filter: Option<&BooleanArray>) -> Result<Vec<ArrayRef>> {
        let mut columns = self.typed(values)?;
        let Some(last) = columns.pop() else { return internal_err!("a chosen row has no value") };
        let candidates = self.candidates(values, filter);
        let is_candidate = candidates.map_or_else(|| BooleanBuffer::new_set(last.len()), NullBuffer::into_inner);
        if self.has_flag {
            return Ok(vec![last, Arc::new(BooleanArray::new(is_candidate, None))]);
        }
        columns.push(nullif(&last, &BooleanArray::new(!&is_candidate, None))?);
        Ok(columns)
    }

    fn size(&self) -> usize {
        self.rows.bytes()
    }
}
