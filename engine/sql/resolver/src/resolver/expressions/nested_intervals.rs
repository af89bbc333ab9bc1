//! The units of intervals on their way into and out of arrays, maps and structs. Pure.

use arrow::datatypes::{DataType, Field};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::{get_field, named_struct};
use datafusion::logical_expr::{Expr, lit};
use lake_engine_functions::interval_units::{Units, qualified_type, replace_intervals, units_metadata};
use lake_engine_functions::legacy;
use lake_syntax::NodeId;

use super::operand::{OnError, typed_null};
use crate::resolver::state::Resolver;

/// How the names of DataFusion's and our functions of nested values begin. A user's function may give any interval.
const BUILTIN: [&str; 8] = ["array_", "flatten", "get_field", "greatest", "least", "map", "named_struct", "spark_"];
const VALUE: &str = "value";

impl Resolver<'_> {
    /// The call with the units that its result takes from its arguments.
    pub(in crate::resolver) fn keep_units(&self, call: Expr, result: &DataType) -> Result<Expr> {
        let count = Units::within_type(result).len();
        let (name, arguments) = match &call {
            _ if count == 0 => return Ok(call),
            Expr::ScalarFunction(own) if BUILTIN.iter().any(|start| own.name().starts_with(start)) => {
                (own.name(), &own.args)
            }
            Expr::HigherOrderFunction(own) => (own.name(), &own.args),
            Expr::AggregateFunction(own) => (own.func.name(), &own.params.args),
            Expr::WindowFunction(own) => (own.fun.name(), &own.params.args),
            _ => return Ok(call),
        };
        let mut fields = Vec::with_capacity(arguments.len());
        for argument in arguments {
            fields.push(self.field(if let Expr::Lambda(lambda) = argument {
                lambda.body.as_ref()
            } else {
                argument
            })?);
        }
        if !result.is_nested() && !fields.iter().any(|field| field.data_type().is_nested()) {
            return Ok(call);
        }
        let sources: Vec<Vec<Units>> = fields.iter().map(|field| Units::within_field(field)).collect();
        let (all, first) = (sources.concat(), sources.first().map(Vec::as_slice).unwrap_or_default());
        let last_of = |units: &[Units]| units.rchunks(count).next().map(<[Units]>::to_vec);
        let exact = match name.trim_start_matches("spark_") {
            "get_field" | "get_fields" => {
                fields.first().zip(arguments.get(1)).and_then(|(whole, name)| field_units(&qualified_type(whole), name))
            }
            "map_keys" | "max_by" | "min_by" => first.get(..count).map(<[Units]>::to_vec),
            "element_at" | "get" | "get_item" | "map_values" | "try_element_at" => last_of(first),
            "aggregate" | "array_transform" | "map_zip_with" | "transform_numbered" | "transform_values"
            | "zip_with" => sources.last().cloned(),
            _ => Some(all),
        };
        let units = exact.filter(|units| units.len() == count).unwrap_or_else(|| Units::common(result, &sources));
        self.with_type_metadata(call, units_metadata(&units))
    }

    /// `typeof(value)`.
    pub(super) fn nested_type_name(&mut self, at: NodeId, value: Expr) -> Result<Expr> {
        let name = self.kernel("typeof", vec![self.qualified_row(value)?])?;
        self.function(at, "regexp_extract", vec![name, lit("(?s):(.*)>")])
    }

    /// A cast in which the units of the value or of the result count.
    pub(super) fn nested_interval_cast(&self, value: Expr, to: &Field, on_error: OnError) -> Result<Expr> {
        let (from, wanted) = (self.data_type(&value)?, row_type(qualified_type(to)));
        let mut row = self.qualified_row(value)?;
        if to.data_type().is_string() {
            row = self.convert_row(row, replace_intervals(&from, &DataType::Utf8))?;
        }
        let row = match on_error {
            OnError::Legacy => legacy::cast(row, &wanted)?,
            _ => self.fallible_kernel("converted", vec![row, typed_null(&wanted)?], on_error)?,
        };
        let value = get_field(self.convert_row(row, to.data_type().clone())?, VALUE);
        self.with_type_metadata(value, units_metadata(&Units::within_field(to)))
    }

    /// The value in a type that has the units in its fields, which is where functions see them. It is the field of a struct,
    /// because a constant array loses the metadata of its items.
    fn qualified_row(&self, value: Expr) -> Result<Expr> {
        let qualified = qualified_type(self.field(&value)?.as_ref());
        self.convert_row(named_struct(vec![lit(VALUE), value]), qualified)
    }

    fn convert_row(&self, row: Expr, to: DataType) -> Result<Expr> {
        self.kernel("converted", vec![row, typed_null(&row_type(to))?])
    }
}

fn row_type(value: DataType) -> DataType {
    DataType::Struct(vec![Field::new(VALUE, value, true)].into())
}

pub(super) fn has_nested_intervals(data_type: &DataType) -> bool {
    data_type.is_nested() && !Units::within_type(data_type).is_empty()
}

fn field_units(qualified: &DataType, name: &Expr) -> Option<Vec<Units>> {
    match qualified {
        DataType::List(item) => field_units(item.data_type(), name),
        DataType::Struct(fields) => Some(Units::within_field(fields.find(name.as_literal()?.try_as_str()??)?.1)),
        _ => None,
    }
}
