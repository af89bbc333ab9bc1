//! Spark's nullability of calls and casts. Pure.
//!
//! A function that no list here has may give NULL. Names are those in plans, without `spark_`, `lake_`, `checked_` and `legacy_`.

use std::collections::HashSet;
use std::sync::LazyLock;

use arrow::datatypes::{DataType, FieldRef, Fields, TimeUnit};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::Expr;
use lake_engine_base::dialect::EvalMode;
use lake_engine_sql::cast_nullability::may_give_null;

use super::{Input, Nullability, are_required};

type Names = LazyLock<HashSet<&'static str>>;

static NEVER_NULL: Names = LazyLock::new(|| {
    names(
        "approx_count_distinct approx_distinct count count_if cume_dist current_catalog current_database current_date \
         current_schema current_timestamp current_timezone current_user dense_rank e hash hll_count input_file_name isnan \
         localtimestamp now ntile percent_rank pi rand randn random rank regr_count row_number schema_of_csv schema_of_json typeof uuid xxhash64 \
         rand_by_seed randn_by_seed uuid_by_seed",
    )
});

/// They give NULL only for an argument that is NULL.
static NULL_INTOLERANT: Names = LazyLock::new(|| {
    names(
        "abs add add_interval array_join array_position ascii base64 bin bit_count bit_get bit_length bitmap_bit_position bitmap_bucket_number btrim \
         char character_length check_overflow chr contains crc32 date_from_unix_date decode \
         divide_interval ends_with endswith find_in_set from_csv hex hypot atan2 initcap instr left length levenshtein locate \
         like_pattern lower lpad ltrim make_date make_dt_interval make_interval make_timestamp make_timestamp_ntz make_ym_interval md5 \
         multiply multiply_interval nanvl negate negative normalize_nan \
         octet_length overlay positive pow regexp_count regexp_extract regexp_extract_all regexp_instr regexp_like \
         regexp_replace repeat replace rlike rpad rtrim sha sha1 shiftleft shiftright shiftrightunsigned soundex space \
         starts_with startswith str_to_map strpos substr substr_index substring substring_index subtract subtract_interval text \
         timestamp_micros timestamp_millis timestamp_seconds_exact to_char to_ticks translate trim unbase64 upper",
    )
});

/// The same, unless the cast of a time to a date may give NULL.
static OF_DATES: Names = LazyLock::new(|| {
    names(
        "add_months date_add date_sub datediff day dayname dayofmonth dayofweek dayofyear last_day month monthname quarter \
         to_date try_to_date unix_date weekday weekofyear year",
    )
});

/// The same, unless they have to read a time from a string.
static OF_TIMES: Names = LazyLock::new(|| {
    names(
        "convert_timezone date_format date_part from_utc_timestamp hour minute months_between second timestampadd timestampdiff to_timestamp \
         to_timestamp_ntz to_utc_timestamp try_to_timestamp unix_micros unix_millis unix_seconds zoned_bucket",
    )
});

fn names(list: &'static str) -> HashSet<&'static str> {
    list.split_whitespace().collect()
}

pub(super) fn plain_name(name: &str) -> &str {
    ["spark_", "lake_", "checked_"].iter().fold(name, |name, prefix| name.trim_start_matches(prefix))
}

/// `found` has the results for the arguments.
pub(super) fn call(
    name: &str,
    arguments: &[Expr],
    mut found: Vec<Nullability>,
    input: &Input<'_>,
) -> Option<Nullability> {
    let name = plain_name(name);
    let (is_legacy, name) = name.strip_prefix("legacy_").map_or((false, name), |name| (true, name));
    // Filters and windows follow the arguments.
    found.truncate(arguments.len());
    let (first, are_all) = (found.first().cloned().unwrap_or_default(), are_required(&found));
    let required = Nullability::scalar;
    Some(match (name, arguments) {
        // The argument after the values of these is a NULL of the result's type.
        ("cast" | "converted", [value, to]) => cast(first, &input.data_type(value)?, &input.data_type(to)?),
        ("cast_interval", [value, ..]) => required(first.is_required && !input.data_type(value)?.is_string()),
        ("add" | "multiply" | "subtract", [_, _, to]) if is_legacy => {
            required(are_required(found.get(..2)?) && !input.data_type(to)?.is_decimal())
        }
        ("fields_by_name" | "fields_by_position" | "collate" | "comparison_key", _) => first,
        ("size" | "cardinality", _) => required(is_legacy || are_all),
        ("coalesce" | "greatest" | "least" | "nvl", _) => {
            let is_any = found.iter().any(|argument| argument.is_required);
            common(found)?.required_if(is_any)
        }
        ("if" | "nvl2", _) => common(found.split_off(1))?,
        ("lag" | "lead", [_, _, _]) => first.clone().required_if(first.is_required && found.pop()?.is_required),
        ("concat_ws" | "format_string" | "interval_part", _) => required(first.is_required),
        ("any_value" | "first" | "first_value" | "lag" | "last" | "last_value" | "lead" | "max" | "min", _)
        | ("max_by" | "min_by" | "mode" | "nth_value" | "nullif", _) => first.required_if(false),
        ("timestamp_seconds", [value]) => required(are_all && !input.data_type(value)?.is_floating()),
        ("try_to_date" | "try_to_timestamp", [_, _]) => required(false),
        ("unix_timestamp", _) | ("to_date" | "to_timestamp" | "to_timestamp_ntz", [_, _]) => {
            required(are_all && input.mode == EvalMode::Ansi)
        }
        _ if OF_DATES.contains(name) || OF_TIMES.contains(name) => {
            required(are_all && !may_misread_time(name, arguments, input)?)
        }
        _ if NEVER_NULL.contains(name) => required(true),
        _ if NULL_INTOLERANT.contains(name) => required(are_all),
        _ => return nested_call(name, arguments, found, input),
    })
}

/// Whether the implicit cast of a time among the arguments may give NULL.
fn may_misread_time(name: &str, arguments: &[Expr], input: &Input<'_>) -> Option<bool> {
    let times = match name {
        "datediff" | "months_between" => 0..2,
        "date_part" => 1..2,
        "convert_timezone" | "timestampadd" => 2..3,
        "timestampdiff" => 1..3,
        _ => 0..1,
    };
    let wanted = match name {
        "convert_timezone" | "to_timestamp_ntz" => DataType::Timestamp(TimeUnit::Microsecond, None),
        _ if OF_DATES.contains(name) => DataType::Date32,
        _ => DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
    };
    let types: Option<Vec<DataType>> = arguments.get(times)?.iter().map(|time| input.data_type(time)).collect();
    Some(types?.iter().any(|given| may_give_null(given, &wanted)))
}

/// The functions of arrays, maps and structs.
fn nested_call(name: &str, arguments: &[Expr], mut found: Vec<Nullability>, input: &Input<'_>) -> Option<Nullability> {
    let (first, are_all) = (found.first().cloned().unwrap_or_default(), are_required(&found));
    let (required, element) = (Nullability::scalar, first.part(0));
    let array = |is_required: bool, element: Nullability| Nullability::new(is_required, vec![element]);
    let map = |is_required: bool, value: Nullability| Nullability::new(is_required, vec![required(true), value]);
    let generated = |exact: Nullability| Nullability::new(are_all, vec![exact.clone().required_if(false), exact]);
    Some(match (name, arguments) {
        ("array" | "make_array", _) => array(true, common(found).unwrap_or(required(true))),
        ("struct", _) => Nullability::new(true, found),
        ("named_struct", _) => Nullability::new(true, found.into_iter().skip(1).step_by(2).collect()),
        // The plan has the keys and the values as two arrays.
        ("map" | "map_from_arrays", _) => map(are_all, found.pop()?.part(0)),
        ("get_field", [value, Expr::Literal(ScalarValue::Utf8(Some(name)), _)]) => {
            field(&first, &input.data_type(value)?, name)?
        }
        ("get_fields", [value, Expr::Literal(ScalarValue::Utf8(Some(name)), _)]) => {
            let DataType::List(item) = input.data_type(value)? else { return None };
            array(first.is_required, field(&element, item.data_type(), name)?)
        }
        ("array_agg" | "collect_list" | "collect_set", _) => array(true, first.required_if(true)),
        ("sequence" | "split", _) => array(are_all, required(true)),
        ("sentences", _) => array(false, array(true, required(true))),
        ("percentile" | "percentile_approx", _) => array(false, required(true)),
        ("array_repeat", _) => array(found.last()?.is_required, first),
        ("array_compact", _) => array(are_all, element.required_if(true)),
        ("array_append" | "array_insert" | "array_prepend", _) => {
            array(are_required(found.split_last()?.1), element.union(found.pop()?).required_if(false))
        }
        ("array_contains", _) => required(are_all && element.is_required),
        ("arrays_overlap", _) => required(are_all && common(found)?.part(0).is_required),
        ("concat" | "array_union" | "map_concat", _) => common(found)?,
        ("array_intersect", _) => {
            let is_in_either = found.iter().any(|side| side.part(0).is_required);
            array(are_all, common(found)?.part(0).required_if(is_in_either))
        }
        ("array_distinct" | "array_except" | "array_remove" | "array_sort", _)
        | ("reverse" | "shuffle" | "slice" | "sort_array", _) => first.required_if(are_all),
        ("flatten", _) => array(are_all && element.is_required, element.part(0)),
        ("array_filter" | "array_sort_by" | "filter_numbered" | "map_filter" | "transform_keys", _) => first,
        ("array_transform" | "transform_numbered", _) => array(first.is_required, found.pop()?),
        ("array_any_match", _) => required(are_all),
        ("transform_values", _) => map(first.is_required, found.pop()?),
        ("zip_with", _) => array(are_required(found.get(..2)?), found.pop()?),
        ("map_zip_with", _) => map(are_required(found.get(..2)?), found.pop()?),
        ("map_keys", _) => generated(element.required_if(true)),
        ("map_values", _) => generated(first.part(1)),
        // It makes the positions of `posexplode`.
        ("range", _) => generated(required(true)),
        ("map_entries", _) => array(are_all, map(true, first.part(1))),
        ("map_from_entries", _) => map(are_all && element.is_required, element.part(1)),
        ("arrays_zip" | "arrays_zip_named", _) => {
            let sides = found.iter().skip(1).step_by(2).map(|side| side.part(0).required_if(false));
            array(are_all, Nullability::new(true, sides.collect()))
        }
        ("array_max" | "array_min" | "element_at" | "get" | "get_item" | "try_element_at", _) => {
            first.parts.last()?.clone().required_if(false)
        }
        _ => return None,
    })
}

/// The parameters of the lambda function that follows these arguments. Missing ones may be NULL.
pub(super) fn lambda_parameters(function: &str, values: &[Nullability]) -> Vec<Nullability> {
    let optional = |part: usize| values.iter().map(move |value| value.part(part).required_if(false));
    let (first, required) = (values.first().cloned().unwrap_or_default(), Nullability::scalar(true));
    match plain_name(function) {
        "array_any_match" | "array_filter" | "array_transform" | "filter_numbered" | "transform_numbered" => {
            vec![first.part(0), required]
        }
        "map_filter" | "transform_keys" | "transform_values" => vec![required, first.part(1)],
        "zip_with" => optional(0).collect(),
        "map_zip_with" => std::iter::once(required).chain(optional(1)).collect(),
        _ => Vec::new(),
    }
}

pub(super) fn cast(value: Nullability, from: &DataType, to: &DataType) -> Nullability {
    let parts = match (from, to) {
        _ if value.is_null => return value,
        (DataType::List(from), DataType::List(to)) => {
            value.parts.iter().map(|element| cast(element.clone(), from.data_type(), to.data_type())).collect()
        }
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

fn common(values: Vec<Nullability>) -> Option<Nullability> {
    values.into_iter().reduce(Nullability::union)
}

fn field(value: &Nullability, data_type: &DataType, name: &str) -> Option<Nullability> {
    let DataType::Struct(fields) = data_type else { return None };
    let field = value.part(fields.find(name)?.0);
    Some(if value.is_required { field } else { field.required_if(false) })
}

fn is_paired_by_position(from: &Fields, to: &Fields) -> bool {
    let is_in_place = |(index, field): (usize, &FieldRef)| {
        from.iter().position(|own| own.name().eq_ignore_ascii_case(field.name())).is_none_or(|at| at == index)
    };
    from.len() == to.len() && to.iter().enumerate().all(is_in_place)
}
