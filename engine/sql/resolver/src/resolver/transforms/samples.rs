//! `TABLESAMPLE`, `df.sample` and the parts of `df.randomSplit`. Pure.
//!
//! A seed gives a sequence of numbers, and the files of a table arrive in any order. So rows take the numbers in the order of
//! their values.

use std::ops::Range;
use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::{UnnestOptions, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::WindowFunction;
use datafusion::logical_expr::registry::FunctionRegistry;
use datafusion::logical_expr::{
    Expr, Filter, LogicalPlan, Unnest, WindowFrame, WindowFrameBound, WindowFrameUnits, cast, lit,
};
use lake_engine_base::moment::asks_for_time;
use lake_engine_functions::BY_SEED;
use lake_syntax::PlanId;

use crate::resolver::relation::{Attribute, NamedExpr, Relation};
use crate::resolver::state::Resolver;

/// Of one row on average.
const MAX_COPIES: f64 = 50.0;
/// A number of copies that is rarer does not occur.
const MIN_PROBABILITY: f64 = 1e-9;
/// The weights of a split add up to 1 only so far.
const ROUNDING: f64 = 1e-6;
/// Of these, each part of a split has a range.
const BUCKETS: u32 = 1_000_000;

impl Resolver<'_> {
    pub(super) fn sample(
        &mut self,
        at: PlanId,
        input: Relation,
        bounds: Range<f64>,
        seed: Option<i64>,
    ) -> Result<Relation> {
        if !(-ROUNDING..=1.0 + ROUNDING).contains(&(bounds.end - bounds.start)) {
            let message = format!("the fraction of a sample must be from 0 to 1, found {}", bounds.end - bounds.start);
            return Err(self.error(at, "INVALID_PARAMETER_VALUE", message));
        }
        let (rows, draw) = self.draw(at, input, seed)?;
        let is_chosen = draw.clone().gt_eq(lit(bounds.start)).and(draw.lt(lit(bounds.end)));
        Ok(Relation::new(LogicalPlan::Filter(Filter::try_new(is_chosen, Arc::new(rows.plan))?), rows.attributes))
    }

    /// The hash of a row decides its part, so that no single task has to see all rows.
    pub(super) fn random_split(
        &mut self,
        at: PlanId,
        mut rows: Relation,
        bounds: Range<f64>,
        seed: i64,
    ) -> Result<Relation> {
        // Each part would hash another time. The order of the rows does not depend on it.
        if asks_for_time(&rows.plan)? {
            return self.sample(at, rows, bounds, Some(seed));
        }
        let mut values = self.row_keys(&rows)?;
        let copy = self.append_row_number(&mut rows.plan, &values)?;
        values.extend([cast(copy, DataType::Int32), lit(seed)]);
        let remainder = self.function(at.into(), "xxhash64", values)? % lit(i64::from(BUCKETS));
        let bucket = cast(self.function(at.into(), "abs", vec![remainder])?, DataType::Float64);
        let [first, end] = [bounds.start, bounds.end].map(|bound| lit(bound * f64::from(BUCKETS)));
        let is_chosen = bucket.clone().gt_eq(first).and(bucket.lt(end));
        Ok(Relation::new(LogicalPlan::Filter(Filter::try_new(is_chosen, Arc::new(rows.plan))?), rows.attributes))
    }

    /// The number of copies of each row has Poisson's distribution.
    pub(super) fn sample_with_replacement(
        &mut self,
        at: PlanId,
        input: Relation,
        mean: f64,
        seed: Option<i64>,
    ) -> Result<Relation> {
        if !(0.0..=MAX_COPIES).contains(&mean) {
            let message = format!("a sample has 0 to {MAX_COPIES} copies of a row: draw fewer, and unite them");
            return Err(self.unsupported(at, message));
        }
        let (rows, copies) = match seed {
            Some(seed) => self.draw_by_seed(at, input, "poisson", vec![lit(mean), lit(seed)])?,
            None => self.draw_copies(at, input, mean)?,
        };
        let list = self.function(at.into(), "array_repeat", vec![lit(1), copies])?;
        let (rows, list) = self.append_unnamed(rows, list)?;
        let unnest = Unnest::try_new(Arc::new(rows.plan), vec![list.column], UnnestOptions::new())?;
        self.columns.update(&unnest.schema);
        Ok(Relation::new(LogicalPlan::Unnest(unnest), rows.attributes))
    }

    fn draw_copies(&mut self, at: PlanId, input: Relation, mean: f64) -> Result<(Relation, Expr)> {
        let (rows, draw) = self.draw(at, input, None)?;
        let (mut branches, mut probability, mut total, mut copies) = (Vec::new(), (-mean).exp(), 0.0, 0_i32);
        while total < 1.0 - MIN_PROBABILITY {
            total += probability;
            branches.push((draw.clone().lt(lit(total)), lit(copies)));
            copies += 1;
            probability *= mean / f64::from(copies);
        }
        Ok((rows, self.case(at.into(), branches, Some(lit(copies)))?))
    }

    /// The rows, and a column that has a number from 0 to 1 for each.
    fn draw(&mut self, at: PlanId, rows: Relation, seed: Option<i64>) -> Result<(Relation, Expr)> {
        let Some(seed) = seed else {
            let random = self.function(at.into(), "rand", Vec::new())?;
            return self.append_unnamed(rows, random).map(|(rows, column)| (rows, column.expr()));
        };
        self.draw_by_seed(at, rows, "rand", vec![lit(seed)])
    }

    fn draw_by_seed(
        &mut self,
        at: PlanId,
        mut rows: Relation,
        function: &str,
        arguments: Vec<Expr>,
    ) -> Result<(Relation, Expr)> {
        let mut call = WindowFunction::new(self.session.udwf(&format!("{function}{BY_SEED}"))?, arguments);
        for value in rows.visible().map(Attribute::expr) {
            let key = match self.data_type(&value)? {
                DataType::Null => continue,
                // Maps have no order.
                nested if nested.is_nested() => self.explicit_cast(at.into(), value, &DataType::Utf8)?,
                _ => value,
            };
            call.params.order_by.push(key.sort(true, true));
        }
        // By this frame sorted rows keep their order, and the keys only break ties.
        call.params.window_frame =
            WindowFrame::new_bounds(WindowFrameUnits::Rows, WindowFrameBound::CurrentRow, WindowFrameBound::CurrentRow);
        let column = self.append_window(&mut rows.plan, Expr::from(call))?;
        Ok((rows, column))
    }

    /// Adds a column to the plan that no name finds.
    fn append_unnamed(&mut self, input: Relation, value: Expr) -> Result<(Relation, Attribute)> {
        let items = [input.items(), vec![NamedExpr::new(value, "sample")]].concat();
        let mut rows = self.replace_columns(input, items)?;
        let Some(column) = rows.attributes.pop() else { return internal_err!("a projection has lost a column") };
        Ok((rows, column))
    }
}
