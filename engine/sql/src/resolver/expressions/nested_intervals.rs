//! The units of intervals on their way into and out of arrays, maps and structs. Pure.

use arrow::datatypes::{DataType, Field};
use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use lake_engine_functions::interval_units::{Units, qualified_type, replace_intervals, units_metadata};
use lake_engine_functions::legacy;

use super::operand::{OnError, typed_null};
use crate::resolver::state::Resolver;

/// How the names of DataFusion's and our functions of nested values begin. A user's function may give any interval.
const BUILTIN: [&str; 8] = ["array_", "flatten", "get_field", "greatest", "least", "map", "named_struct", "spark_"];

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

    /// The value in a type that has the units in its fields, which is where functions see them. It must not become a column.
    pub(super) fn with_qualified_type(&self, value: Expr) -> Result<Expr> {
        let qualified = qualified_type(self.field(&value)?.as_ref());
        self.kernel("converted", vec![value, typed_null(&qualified)?])
    }

    /// A cast in which the units of the value or of the result count.
    pub(super) fn nested_interval_cast(&self, value: Expr, to: &Field, on_error: OnError) -> Result<Expr> {
        let (from, wanted) = (self.data_type(&value)?, qualified_type(to));
        let mut value = self.with_qualified_type(value)?;
        if wanted.is_string() {
            value = self.kernel("converted", vec![value, typed_null(&replace_intervals(&from, &DataType::Utf8))?])?;
        }
        let value = match on_error {
            OnError::Legacy => legacy::cast(value, &wanted)?,
            _ => self.fallible_kernel("converted", vec![value, typed_null(&wanted)?], on_error)?,
        };
        let value = self.kernel("converted", vec![value, typed_null(to.data_type())?])?;
        self.with_type_metadata(value, units_metadata(&Units::within_field(to)))
    }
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
