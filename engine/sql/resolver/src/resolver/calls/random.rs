//! Random values and ids of rows. What a seed gives goes from row to row, so a call with one is a window function. Pure.

use std::f64::consts::TAU;

use arrow::datatypes::DataType;
use datafusion::common::{ScalarValue, plan_datafusion_err};
use datafusion::error::Result;
use datafusion::functions::math::expr_fn::{cos, ln, random, sqrt};
use datafusion::logical_expr::{Expr, cast, lit};
use lake_engine_functions::BY_SEED;
use lake_syntax::NodeId;

use super::windows::WindowSpec;
use crate::resolver::state::{Naming, Resolver};

/// Whether the last of so many arguments is a seed.
pub(super) fn has_seed(function: &str, arguments: usize) -> bool {
    matches!(
        (function, arguments),
        ("rand" | "randn" | "random" | "uuid", 1) | ("randstr" | "shuffle", 2) | ("uniform", 3)
    )
}

impl Resolver<'_> {
    pub(super) fn random_call(&mut self, at: NodeId, name: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
        Ok(Some(match (name, arguments) {
            _ if has_seed(name, arguments.len()) => {
                self.seeded_call(at, name, arguments.to_vec(), WindowSpec::all_rows())?
            }
            ("rand", []) => random(),
            // Box and Muller (1958). 0 has no logarithm.
            ("randn", []) => sqrt(lit(-2.0_f64) * ln(lit(1.0_f64) - random())) * cos(lit(TAU) * random()),
            ("uniform", [min, max]) => self.uniform(at, [min.clone(), max.clone()], random())?,
            // It is unique and the same in each query, but may have gaps and any order.
            ("lake_row_id", []) => cast(
                self.window_udf_call(at, "row_number", Vec::new(), WindowSpec::later_rows(), None)?,
                DataType::Int64,
            ),
            ("monotonically_increasing_id", []) => {
                let number = self.window_udf_call(at, "row_number", Vec::new(), WindowSpec::all_rows(), None)?;
                cast(number, DataType::Int64) - lit(1_i64)
            }
            _ => return Ok(None),
        }))
    }

    pub(super) fn seeded_call(
        &mut self,
        at: NodeId,
        name: &str,
        mut arguments: Vec<Expr>,
        mut window: WindowSpec,
    ) -> Result<Expr> {
        let seed = self.evaluate(&arguments.pop().unwrap_or_default())?;
        let Some(Ok(ScalarValue::Int64(seed))) = seed.map(|seed| seed.cast_to(&DataType::Int64)) else {
            let message = format!("the seed of {name} is a number such as 7, the same for all rows");
            return Err(self.error(at, "SEED_EXPRESSION_IS_UNFOLDABLE", message));
        };
        let seed = lit(seed.unwrap_or(0));
        if let [min, max] = arguments.as_slice() {
            let fraction = self.seeded_call(at, "rand", vec![seed], window)?;
            return self.uniform(at, [min.clone(), max.clone()], fraction);
        }
        arguments.push(match window.take_partition_id() {
            Some(partition) => seed + cast(partition, DataType::Int64),
            None => seed,
        });
        let name = if name == "random" { "rand" } else { name };
        self.window_udf_call(at, &format!("{name}{BY_SEED}"), arguments, window, None)
    }

    /// The number at a fraction of the way from one bound to the other.
    fn uniform(&mut self, at: NodeId, bounds: [Expr; 2], fraction: Expr) -> Result<Expr> {
        let types = self.argument_types(&bounds)?;
        if !types.iter().all(|given| given.is_numeric() || given.is_null()) {
            return Err(self.wrong_arguments(at, "uniform", &types, plan_datafusion_err!("it takes two numbers")));
        }
        let width = |given: &&DataType| match given {
            DataType::Decimal128(precision, _) => (1, usize::from(*precision)),
            _ => (if given.is_integer() { 0 } else { 2 }, given.primitive_width().unwrap_or(usize::MAX)),
        };
        let [min, max] = bounds.map(|bound| self.constant_argument(at, "a bound of uniform", &bound));
        let (min, max) = (min?, max?);
        let holds_both = |to: &&DataType| !to.is_null() && min.cast_to(to).is_ok() && max.cast_to(to).is_ok();
        // The tables of jobs have a double for bounds with a fraction.
        let is_storable =
            |to: &&DataType| self.dialect.naming != Naming::Job || !matches!(to, DataType::Decimal128(..));
        let widest = types.iter().max_by_key(width);
        let result_type = widest.filter(holds_both).filter(is_storable).cloned().unwrap_or(DataType::Float64);
        let (min, max) = (lit(min.cast_to(&DataType::Float64)?), lit(max.cast_to(&DataType::Float64)?));
        self.cast(at, (max - min.clone()) * fraction + min, &result_type)
    }
}
