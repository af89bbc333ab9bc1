//! Spark's nullability of a resolved expression. Pure.
//!
//! A function that no list here has may give NULL. Names are those in plans, without `spark_`, `lake_`, `checked_` and `legacy_`.

use std::collections::HashSet;
use std::sync::LazyLock;

use arrow::datatypes::{DataType, FieldRef, Fields};
use datafusion::common::ScalarValue;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion, TreeNodeVisitor};
use datafusion::error::Result;
use datafusion::logical_expr::{Case, Expr, ExprSchemable, Operator};

use super::{Input, Nullability};

type Names = LazyLock<HashSet<&'static str>>;

static NEVER_NULL: Names = LazyLock::new(|| {
    names(
        "approx_count_distinct approx_distinct count count_if cume_dist current_catalog current_database current_date \
         current_schema current_timestamp current_timezone current_user dense_rank e hash input_file_name isnan \
         localtimestamp now ntile percent_rank pi rand randn random rank regr_count row_number typeof uuid xxhash64",
    )
});

/// They give NULL only for an argument that is NULL.
static NULL_INTOLERANT: Names = LazyLock::new(|| {
    names(
        "abs add add_interval array_join array_position arrays_overlap ascii base64 bin bit_count bit_get bit_length btrim cast_interval \
         char character_length chr contains convert_timezone crc32 date_from_unix_date decode divide_interval ends_with \
         endswith find_in_set from_csv hex hypot atan2 initcap instr left length levenshtein locate lower lpad ltrim \
         make_dt_interval make_ym_interval md5 multiply multiply_interval nanvl negate negative normalize_nan \
         octet_length overlay positive pow regexp_count regexp_extract regexp_extract_all regexp_instr regexp_like \
         regexp_replace repeat replace rlike rpad rtrim sha sha1 shiftleft shiftright shiftrightunsigned soundex space \
         starts_with startswith str_to_map strpos substr substr_index substring substring_index subtract subtract_interval timestamp_micros \
         timestamp_millis timestamp_seconds to_char to_ticks timestampadd timestampdiff translate trim unbase64 upper",
    )
});

/// The same, unless they have to read a time from a string.
static OF_TIMES: Names = LazyLock::new(|| {
    names(
        "add_months date_add date_format date_sub datediff day dayname dayofmonth dayofweek dayofyear from_utc_timestamp \
         hour last_day minute month monthname months_between quarter second to_date \
         to_timestamp to_timestamp_ntz to_utc_timestamp unix_date unix_micros unix_millis unix_seconds unix_timestamp \
         weekday weekofyear year",
    )
});

fn names(list: &'static str) -> HashSet<&'static str> {
    list.split_whitespace().collect()
}

pub(super) fn infer(expression: &Expr, input: &Input<'_>) -> Nullability {
    let mut walk = Walk { input, levels: vec![Vec::new()] };
    expression.visit(&mut walk).ok().and_then(|_| walk.levels.pop()?.pop()).unwrap_or_default()
}

struct Walk<'a> {
    input: &'a Input<'a>,
    /// For each node on the way down, the results of the children that are done.
    levels: Vec<Vec<Nullability>>,
}

impl TreeNodeVisitor<'_> for Walk<'_> {
    type Node = Expr;

    fn f_down(&mut self, _: &Expr) -> Result<TreeNodeRecursion> {
        self.levels.push(Vec::new());
        Ok(TreeNodeRecursion::Continue)
    }

    fn f_up(&mut self, node: &Expr) -> Result<TreeNodeRecursion> {
        let children = self.levels.pop().unwrap_or_default();
        let own = self.node(node, children).unwrap_or_default();
        self.levels.last_mut().into_iter().for_each(|siblings| siblings.push(own.clone()));
        Ok(TreeNodeRecursion::Continue)
    }
}

impl Walk<'_> {
    fn node(&self, node: &Expr, mut children: Vec<Nullability>) -> Option<Nullability> {
        let required = |is_required: bool| Nullability::new(is_required, Vec::new());
        Some(match node {
            Expr::Column(column) => self.input.column(column),
            Expr::Literal(ScalarValue::Null, _) => Nullability { is_null: true, ..required(false) },
            Expr::Literal(value, _) => required(!value.is_null()),
            Expr::Alias(_) => children.pop()?,
            Expr::IsNull(_) | Expr::IsNotNull(_) | Expr::IsTrue(_) | Expr::IsFalse(_) | Expr::IsUnknown(_) => {
                required(true)
            }
            Expr::IsNotTrue(_) | Expr::IsNotFalse(_) | Expr::IsNotUnknown(_) | Expr::Exists(_) => required(true),
            Expr::BinaryExpr(both) => match both.op {
                Operator::IsDistinctFrom | Operator::IsNotDistinctFrom => required(true),
                Operator::Divide | Operator::IntegerDivide | Operator::Modulo => required(false),
                _ => required(are_required(&children)),
            },
            Expr::Between(_) | Expr::InList(_) | Expr::Like(_) | Expr::Negative(_) | Expr::Not(_) => {
                required(are_required(&children))
            }
            Expr::Cast(cast) => self.cast(&cast.expr, cast.field.data_type(), children.pop()?)?,
            Expr::TryCast(cast) => required(are_required(&children) && cast.field.data_type().is_string()),
            Expr::Case(case) => self.case(case, children)?,
            Expr::ScalarFunction(call) => self.call(call.func.name(), &call.args, children)?,
            Expr::HigherOrderFunction(call) => self.call(call.func.name(), &call.args, children)?,
            Expr::Lambda(_) => children.pop()?,
            Expr::AggregateFunction(call) => self.call(call.func.name(), &call.params.args, children)?,
            Expr::WindowFunction(call) => self.call(call.fun.name(), &call.params.args, children)?,
            _ => return None,
        })
    }

    fn case(&self, case: &Case, mut children: Vec<Nullability>) -> Option<Nullability> {
        let otherwise = case.else_expr.as_ref().and_then(|_| children.pop());
        let results = children.into_iter().skip(usize::from(case.expr.is_some()) + 1).step_by(2);
        let has_otherwise = otherwise.is_some();
        let all = results.chain(otherwise).reduce(Nullability::union)?;
        Some(if has_otherwise { all } else { all.required_if(false) })
    }

    fn cast(&self, value: &Expr, to: &DataType, own: Nullability) -> Option<Nullability> {
        if !own.is_required && own.parts.is_empty() {
            return Some(own);
        }
        Some(cast(own, &self.data_type(value)?, to))
    }

    fn call(&self, name: &str, arguments: &[Expr], mut found: Vec<Nullability>) -> Option<Nullability> {
        let name = ["spark_", "lake_", "checked_"].iter().fold(name, |name, prefix| name.trim_start_matches(prefix));
        let (is_legacy, name) = name.strip_prefix("legacy_").map_or((false, name), |name| (true, name));
        // Filters and windows follow the arguments.
        found.truncate(arguments.len());
        let (first, are_all) = (found.first().cloned().unwrap_or_default(), are_required(&found));
        let required = |is_required: bool| Nullability::new(is_required, Vec::new());
        let array = |is_required: bool, element: Nullability| Nullability::new(is_required, vec![element]);
        let common = |found: Vec<Nullability>| found.into_iter().reduce(Nullability::union);
        Some(match (name, arguments) {
            // The last argument of these is a NULL of the result's type.
            ("cast" | "converted", [value, to]) => self.cast(value, &self.data_type(to)?, first)?,
            ("add" | "multiply" | "subtract", [_, _, to]) if is_legacy => {
                required(are_required(found.get(..2)?) && !self.data_type(to)?.is_decimal())
            }
            ("fields_by_name" | "fields_by_position" | "collate", _) => first,
            ("size" | "cardinality", _) => required(is_legacy || are_all),
            ("coalesce" | "greatest" | "least" | "nvl", _) => {
                let is_any = found.iter().any(|argument| argument.is_required);
                common(found)?.required_if(is_any)
            }
            ("if" | "nvl2", _) => common(found.split_off(1))?,
            ("lag" | "lead", [_, _, _]) => first.union(found.pop()?),
            ("concat_ws" | "format_string", _) => required(first.is_required),
            ("array" | "make_array", _) => array(true, common(found).unwrap_or(required(true))),
            ("struct", _) => Nullability::new(true, found),
            ("named_struct", _) => Nullability::new(true, found.into_iter().skip(1).step_by(2).collect()),
            // The plan has the keys and the values as two arrays.
            ("map", _) => Nullability::new(true, vec![required(true), found.pop()?.part(0)]),
            ("get_field", [value, Expr::Literal(ScalarValue::Utf8(Some(name)), _)]) => {
                let DataType::Struct(fields) = self.data_type(value)? else { return None };
                let field = first.part(fields.find(name)?.0);
                if first.is_required { field } else { field.required_if(false) }
            }
            ("array_agg" | "collect_list" | "collect_set", _) => array(true, first.required_if(true)),
            ("sequence" | "split", _) => array(are_all, required(true)),
            ("array_repeat", _) => array(found.last()?.is_required, first),
            ("array_compact", _) => array(are_all, first.part(0).required_if(true)),
            ("array_append" | "array_insert" | "array_prepend", _) => required(first.is_required),
            ("array_contains", _) => required(are_all && first.part(0).is_required),
            ("concat" | "array_union" | "map_concat", _) => common(found)?,
            ("array_distinct" | "array_except" | "array_intersect" | "array_remove" | "array_sort", _)
            | ("reverse" | "shuffle" | "slice" | "sort_array", _) => first.required_if(are_all),
            ("array_filter" | "map_filter", _) => first,
            ("array_transform", _) => array(first.is_required, found.pop()?),
            ("get_fields" | "map_keys" | "map_values" | "transform_keys" | "transform_values", _) => {
                required(first.is_required)
            }
            ("map_entries", _) => array(are_all, Nullability::new(true, vec![required(true), first.part(1)])),
            ("map_from_arrays", _) => Nullability::new(are_all, vec![required(true), found.pop()?.part(0)]),
            ("arrays_zip" | "arrays_zip_named", _) => array(are_all, required(true)),
            ("array_max" | "array_min" | "element_at" | "get" | "try_element_at", _) => {
                first.parts.last()?.clone().required_if(false)
            }
            ("any_value" | "first" | "first_value" | "lag" | "last" | "last_value" | "lead" | "max" | "min", _)
            | ("max_by" | "min_by" | "nullif", _) => first.required_if(false),
            _ if OF_TIMES.contains(name) => {
                let count = if matches!(name, "datediff" | "months_between") { 2 } else { 1 };
                let is_time = |value: &Expr| self.data_type(value).is_some_and(|found| !found.is_string());
                required(are_all && arguments.iter().take(count).all(is_time))
            }
            _ => required(NEVER_NULL.contains(name) || (are_all && NULL_INTOLERANT.contains(name))),
        })
    }

    fn data_type(&self, expression: &Expr) -> Option<DataType> {
        expression.get_type(self.input.schema).ok()
    }
}

fn are_required(values: &[Nullability]) -> bool {
    values.iter().all(|value| value.is_required)
}

/// Spark's answer is the same in ANSI mode, where such a cast fails.
fn cast(value: Nullability, from: &DataType, to: &DataType) -> Nullability {
    let parts = match (from, to) {
        (DataType::List(from), DataType::List(to)) => vec![cast(value.part(0), from.data_type(), to.data_type())],
        (DataType::Map(from, _), DataType::Map(to, _)) => return cast(value, from.data_type(), to.data_type()),
        // Fields of other names may be paired by name, and missing ones are NULL.
        (DataType::Struct(from), DataType::Struct(to)) if is_paired_by_position(from, to) => {
            let pairs = from.iter().zip(to).enumerate();
            pairs.map(|(index, (from, to))| cast(value.part(index), from.data_type(), to.data_type())).collect()
        }
        _ => Vec::new(),
    };
    Nullability::new(value.is_required && !may_give_null(from, to), parts)
}

fn is_paired_by_position(from: &Fields, to: &Fields) -> bool {
    let is_in_place = |(index, field): (usize, &FieldRef)| {
        from.iter().position(|own| own.name().eq_ignore_ascii_case(field.name())).is_none_or(|at| at == index)
    };
    from.len() == to.len() && to.iter().enumerate().all(is_in_place)
}

fn may_give_null(from: &DataType, to: &DataType) -> bool {
    match (from, to) {
        _ if from == to || from.is_null() || to.is_string() => false,
        _ if from.is_string() => !to.is_binary(),
        (DataType::Timestamp(_, Some(_)), DataType::Date32) | (DataType::Date32, DataType::Timestamp(_, Some(_))) => {
            false
        }
        (DataType::Timestamp(..), DataType::Int8 | DataType::Int16 | DataType::Int32)
        | (DataType::Float32 | DataType::Float64, DataType::Timestamp(..))
        | (DataType::Date32, _)
        | (_, DataType::Date32) => true,
        (_, DataType::Decimal128(precision, scale)) => {
            let digits = match from {
                DataType::Boolean => 1,
                DataType::Int8 => 3,
                DataType::Int16 => 5,
                DataType::Int32 => 10,
                DataType::Int64 => 20,
                // Rounding may add a digit.
                DataType::Decimal128(own, places) => i16::from(*own) - i16::from(*places) + i16::from(places > scale),
                _ => return true,
            };
            digits > i16::from(*precision) - i16::from(*scale)
        }
        _ => (from.is_floating() || from.is_decimal()) && to.is_integer(),
    }
}
