//! Functions that stand for an operator, a CASE, a cast or other functions. Pure.

use arrow::datatypes::{DECIMAL256_MAX_PRECISION, DataType, TimeUnit};
use datafusion::common::ScalarValue;
use datafusion::common::config::MapKeyDedupPolicy;
use datafusion::error::Result;
use datafusion::functions_nested::map::map_udf;
use datafusion::logical_expr::{Expr, cast, lit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_functions::{has_shape, shape_type_name, timestamp};
use lake_syntax::{BinaryOp, LikeKind, NodeId};

use super::arguments::{empty_struct, string_literal};
use crate::resolver::collations::Strength;
use crate::resolver::state::{Naming, Resolver};

impl Resolver<'_> {
    /// Whether both are numbers that may be computed again, and one is no integer.
    fn is_fractional_pair(&self, left: &Expr, right: &Expr) -> Result<bool> {
        let types = [self.data_type(left)?, self.data_type(right)?];
        let is_random = types.iter().any(DataType::is_floating) && (left.is_volatile() || right.is_volatile());
        Ok(types.iter().all(DataType::is_numeric) && !types.iter().all(DataType::is_integer) && !is_random)
    }

    /// Operators may call functions of these names in turn, so only calls that a user wrote come here.
    pub(super) fn operator_call(&mut self, at: NodeId, name: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
        let result = match (name, arguments) {
            ("raise_error", [message]) => self.user_error(at, message),
            ("typeof", [value]) if has_shape(&self.data_type(value)?) => {
                let message = "typeof does not know the SRID of this geometry or geography: write st_srid(value)";
                shape_type_name(value, &self.data_type(value)?).map(lit).ok_or_else(|| self.unsupported(at, message))
            }
            // To DataFusion a NULL in an array is the greatest value, and one in a struct equals any.
            ("greatest" | "least", [first, _, ..]) if self.data_type(first)?.is_nested() => {
                let values = self.function(at, "array", arguments.to_vec())?;
                return self.operator_call(at, if name == "least" { "array_min" } else { "array_max" }, &[values]);
            }
            ("array_max" | "array_min", [array]) if matches!(self.data_type(array)?, DataType::List(element) if element.data_type().is_nested()) =>
            {
                let present = self.function(at, "array_compact", vec![array.clone()])?;
                let sorted = self.function(at, "sort_array", vec![present, lit(name == "array_min")])?;
                self.function(at, "get", vec![sorted, lit(0_i32)])
            }
            ("mod", [left, right]) => self.binary(at, left.clone(), BinaryOp::Modulo, right.clone()),
            // A common type may not have room for all digits of both, and the function drops the sign of -0.0.
            ("pmod", [left, right])
                if self.dialect.naming != Naming::Job && self.is_fractional_pair(left, right)? =>
            {
                let remainder = self.binary(at, left.clone(), BinaryOp::Modulo, right.clone())?;
                let data_type = self.data_type(&remainder)?;
                let shifted = if let DataType::Decimal128(_, scale) = data_type {
                    // Spark's own sum of decimals would round.
                    let wide =
                        |value: &Expr| cast(value.clone(), DataType::Decimal256(DECIMAL256_MAX_PRECISION, scale));
                    (wide(&remainder) + wide(right)) % wide(right)
                } else {
                    let sum = self.binary(at, remainder.clone(), BinaryOp::Plus, right.clone())?;
                    self.binary(at, sum, BinaryOp::Modulo, right.clone())?
                };
                let shifted = self.cast(at, shifted, &data_type)?;
                let is_negative = self.binary(at, remainder.clone(), BinaryOp::Lt, lit(0_i32))?;
                self.case(at, vec![(is_negative, shifted)], Some(remainder))
            }
            ("div", [left, right]) => self.binary(at, left.clone(), BinaryOp::IntegerDivide, right.clone()),
            ("equal_null", [left, right]) => self.binary(at, left.clone(), BinaryOp::NullSafeEq, right.clone()),
            ("try_add", [left, right]) => self.try_binary(at, left.clone(), BinaryOp::Plus, right.clone()),
            ("try_subtract", [left, right]) => self.try_binary(at, left.clone(), BinaryOp::Minus, right.clone()),
            ("try_multiply", [left, right]) => self.try_binary(at, left.clone(), BinaryOp::Multiply, right.clone()),
            ("try_divide", [left, right]) => self.try_binary(at, left.clone(), BinaryOp::Divide, right.clone()),
            ("try_mod", [left, right]) => self.try_binary(at, left.clone(), BinaryOp::Modulo, right.clone()),
            ("like" | "ilike", [value, pattern] | [value, pattern, _]) => {
                let kind = if name == "like" { LikeKind::Like } else { LikeKind::ILike };
                let refusal = || self.error(at, "INVALID_ESCAPE_CHAR", "the escape is one constant character");
                let character = |escape: &Expr| string_literal(escape)?.parse::<char>().ok();
                let escape = arguments.get(2).map(|escape| character(escape).ok_or_else(refusal)).transpose()?;
                self.like(at, kind, value.clone(), pattern.clone(), escape)
            }
            _ => match (cast_type(name), arguments) {
                (Some(to), [value]) => self.cast_function(at, value.clone(), &to),
                _ => return self.interval_function(at, name, arguments),
            },
        };
        result.map(Some)
    }

    /// The message ends with its condition, by which clients and the handlers of scripts know it.
    fn user_error(&mut self, at: NodeId, message: &Expr) -> Result<Expr> {
        let message = self.function(at, "concat", vec![message.clone(), lit(" [USER_RAISED_EXCEPTION]")])?;
        self.scalar_call(at, "raise_error", vec![message])
    }

    pub(super) fn conditional_call(&mut self, at: NodeId, name: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
        let (branches, otherwise) = match (name, arguments) {
            ("isnull", [value]) => return Ok(Some(value.clone().is_null())),
            ("isnotnull", [value]) => return Ok(Some(value.clone().is_not_null())),
            ("if" | "iff", [condition, then, otherwise]) => {
                (vec![(self.cast(at, condition.clone(), &DataType::Boolean)?, then.clone())], Some(otherwise.clone()))
            }
            ("assert_true", [condition, message]) => {
                let failure = self.user_error(at, message)?;
                // It is void in Spark. Jobs may have stored it, and a table has no such column.
                let passed = if self.dialect.is_lenient { ScalarValue::Boolean(None) } else { ScalarValue::Null };
                (vec![(self.cast(at, condition.clone(), &DataType::Boolean)?, lit(passed))], Some(failure))
            }
            // The function computes its value only once, but does not know all that `=` does.
            ("nullif", [value, other]) if !value.is_volatile() && !self.are_plainly_comparable(value, other)? => {
                let is_equal = self.binary(at, value.clone(), BinaryOp::Eq, other.clone())?;
                (vec![(is_equal, lit(ScalarValue::Null))], Some(value.clone()))
            }
            ("decode", [value, others @ ..]) if others.len() > 1 => {
                let (pairs, rest) = others.as_chunks::<2>();
                let mut branches = Vec::with_capacity(pairs.len());
                for [wanted, result] in pairs {
                    branches
                        .push((self.binary(at, value.clone(), BinaryOp::NullSafeEq, wanted.clone())?, result.clone()));
                }
                (branches, rest.first().cloned())
            }
            ("levenshtein", [one, other, threshold]) => {
                let distance = self.scalar_call(at, name, vec![one.clone(), other.clone()])?;
                let is_more = self.binary(at, distance.clone(), BinaryOp::Gt, threshold.clone())?;
                (vec![(threshold.clone().is_null(), lit(ScalarValue::Null)), (is_more, lit(-1_i32))], Some(distance))
            }
            _ => return Ok(None),
        };
        self.case(at, branches, otherwise).map(Some)
    }

    fn are_plainly_comparable(&self, one: &Expr, other: &Expr) -> Result<bool> {
        if self.is_collated(one)? || self.is_collated(other)? {
            return Ok(false);
        }
        let (one, other) = (self.data_type(one)?, self.data_type(other)?);
        let is_same = sql_type(&one) == sql_type(&other) && !one.is_floating() && !one.is_temporal();
        Ok(is_same || (one.is_integer() && other.is_integer()))
    }

    pub(super) fn composed_call(&mut self, at: NodeId, name: &str, arguments: &[Expr]) -> Result<Option<Expr>> {
        let result = match (name, arguments) {
            ("named_struct", []) => empty_struct(),
            ("map" | "make_map" | "create_map", _) | ("map_concat", []) => self.map_of_pairs(at, arguments)?,
            ("ceil" | "ceiling", [_, _]) => self.scalar_function(at, "ceil_to", arguments.to_vec())?,
            ("floor", [_, _]) => self.scalar_function(at, "floor_to", arguments.to_vec())?,
            ("zeroifnull", [value]) if !self.data_type(value)?.is_string() => {
                self.scalar_function(at, "coalesce", vec![value.clone(), lit(0_i32)])?
            }
            ("collate", [value, collation]) => {
                let collation = self.constant_argument(at, "a collation", collation)?.to_string();
                self.collate(at, value.clone(), &collation, Strength::Explicit)?
            }
            ("collation", [value]) => {
                lit(self.collation(value)?.map_or("null".to_owned(), |found| format!("SYSTEM.BUILTIN.{found}")))
            }
            ("typeof", [value]) if self.is_collated(value)? => {
                let string = format!("string collate {}", self.comparing_collation([value])?);
                lit(sql_type(&self.data_type(value)?).replace("string", &string))
            }
            ("current_catalog", []) => lit("spark_catalog"),
            ("current_database" | "current_schema", []) => {
                match self.session.config_options().catalog.default_schema.as_str() {
                    "public" => lit("default"),
                    schema => lit(schema),
                }
            }
            // How rows are spread is the engine's to decide. To a query they are all in one partition.
            ("spark_partition_id", []) => lit(0_i32),
            _ => return Ok(None),
        };
        Ok(Some(result))
    }

    /// Keys and values by turns. Those of each side get the type that they get in an array.
    fn map_of_pairs(&mut self, at: NodeId, arguments: &[Expr]) -> Result<Expr> {
        if !arguments.len().is_multiple_of(2) {
            let message = format!("map takes an even number of arguments, found {}", arguments.len());
            return Err(self.error(at, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", message));
        }
        let mut side = |first| self.function(at, "array", arguments.iter().skip(first).step_by(2).cloned().collect());
        let sides = vec![side(0)?, side(1)?];
        // DataFusion's function takes no key twice, whatever the session says.
        let last_wins = self.session.config_options().spark.map_key_dedup_policy == MapKeyDedupPolicy::LastWin;
        if last_wins || arguments.is_empty() {
            self.scalar_call(at, "map_from_arrays", sides)
        } else {
            self.checked_call(at, map_udf().call(sides))
        }
    }
}

fn cast_type(function: &str) -> Option<DataType> {
    Some(match function {
        "boolean" => DataType::Boolean,
        "tinyint" => DataType::Int8,
        "smallint" => DataType::Int16,
        "int" => DataType::Int32,
        "bigint" => DataType::Int64,
        "float" => DataType::Float32,
        "double" => DataType::Float64,
        "decimal" => DataType::Decimal128(10, 0),
        "string" => DataType::Utf8View,
        "binary" => DataType::Binary,
        "date" => DataType::Date32,
        "time" => DataType::Time64(TimeUnit::Nanosecond),
        "timestamp" => timestamp(),
        _ => return None,
    })
}
