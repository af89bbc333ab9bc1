//! Which functions there are, and whether they always give the same. Pure.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, LazyLock};

use datafusion::error::{DataFusionError, Result};
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::{ScalarUDF, Volatility};
use lake_engine_base::dialect::FILE_NAME;
use lake_syntax::{self as ast, NodeId, Tree};

use super::random::has_seed;
use crate::resolver::state::Resolver;

/// Functions that may be called without brackets. None of them gives the same each time.
pub(super) const NILADIC: [&str; 6] =
    ["current_date", "current_time", "current_timestamp", "current_user", "localtimestamp", "session_user"];

/// Functions that only the resolver knows, because it replaces their calls.
const REPLACED: &str = "assert_true bigint binary boolean collate collation curdate current_catalog current_database current_schema \
    date decimal div double extract float forall ilike int java_method lake_row_id like localtimestamp make_map mod \
    monotonically_increasing_id randn reflect smallint spark_partition_id string time time_bucket timestamp tinyint \
    try_divide try_mod try_reflect uniform";

/// Calls that the parser or the planning of a clause takes before any function is looked up.
const SPECIAL_FORMS: &str =
    "cast grouping_id safe_cast timediff try_cast unnest unnest_outer variant_explode variant_explode_outer";

/// Functions that only plans call, or that have no use in this dialect.
const INTERNAL: &str = "add_interval array_sort_by arrays_zip_named cast_interval ceil_to check_overflow \
    collated_btrim collated_contains collated_endswith collated_find_in_set collated_locate collated_ltrim \
    collated_replace collated_rtrim collated_split_part collated_startswith collated_substr_index collated_translate \
    collation_key comparison_key converted decode_charset decode_charset_lossy decode_latin1 divide_interval drop_field \
    encode_charset encode_charset_lossy \
    explicit_collation fields_by_name fields_by_position file_row_index filter_numbered fit_blanks floor_to \
    from_ticks get_fields get_item get_json_objects hll_count \
    implicit_collation in_days input_file_metadata interval_part \
    items_by_keys lake_ml_aggregate lake_ml_array lake_ml_number lake_ml_vector lake_row_id like_pattern mode_from_above \
    multiply_interval monotonic_local_time options_with_policy pandas_ewm pandas_kurt pandas_mode pandas_null_index \
    pandas_product pandas_skew parse_url_leniently \
    percentile_cont_from_above percentile_disc_from_above poisson_by_seed rand_by_seed \
    randn_by_seed randstr_by_seed regexp_groups shuffle_by_seed split_entries strict_timestamp_string \
    time_floor timestamp_at timestamp_ntz_at \
    timestamp_seconds_exact to_ticks transform_numbered try_add_interval try_cast_interval try_converted \
    try_divide_interval try_from_ticks try_multiply_interval union_extract union_tag uuid_by_seed variant_values \
    with_field zoned_bucket";

/// Names that people know from elsewhere, or that mean nothing here, each with what to write.
const INSTEAD: [(&str, &str); 17] = [
    ("charindex", "locate(part, text)"),
    ("convert", "CAST(value AS INT)"),
    ("countif", "count_if(condition)"),
    ("current_user", "the name as a text"),
    ("getdate", "now()"),
    ("group_concat", "listagg(column, ',')"),
    ("iif", "if(condition, one, other)"),
    (FILE_NAME, "it in a query over a source of files"),
    ("json_extract", "get_json_object(text, '$.name')"),
    ("json_value", "get_json_object(text, '$.name')"),
    ("regexp_matches", "regexp_like(text, pattern)"),
    ("safe_divide", "try_divide(one, other)"),
    ("session_user", "the name as a text"),
    ("strftime", "date_format(time, 'yyyy-MM-dd')"),
    ("string_split", "split(text, ',')"),
    ("strptime", "to_timestamp(text, 'yyyy-MM-dd')"),
    ("sysdate", "now()"),
];

/// What plans call without ANSI mode. No session has them.
static LEGACY: LazyLock<HashMap<String, Arc<ScalarUDF>>> = LazyLock::new(|| {
    let functions = lake_engine_functions::legacy::all().into_iter();
    functions.filter_map(|function| Some((function.aliases().first()?.clone(), function))).collect()
});

/// The names of the functions that are not written in SQL. Internal ones are among them, because plans of data frames call those by
/// name, and a user's function must not take their place.
pub fn builtin_functions(session: &SessionState) -> BTreeSet<String> {
    let tree = Tree::default();
    let mut names: BTreeSet<String> = Resolver::new(session, &tree).function_names().map(str::to_owned).collect();
    names.extend(session.table_functions().keys().cloned());
    names.extend(SPECIAL_FORMS.split(' ').chain(lake_job_sql::MAKE_ROWS).map(str::to_owned));
    names
}

/// Whether lists and hints leave a function out. The name of a Python function in a data frame has a `#`.
pub fn is_internal_function(name: &str) -> bool {
    name.contains('#') || INTERNAL.split(' ').any(|internal| internal == name)
}

/// The name under which a session may have a user's function that is called like one that the resolver replaces. Calls of `name` are
/// then refused, because data frames and other replacements mean the built-in by it.
pub fn shadowing_name(name: &str) -> Option<String> {
    REPLACED.split(' ').any(|known| known == name).then(|| format!("{name}#shadowing"))
}

/// Whether a query or an expression gives the same at any time: it reads no clock and has no random values.
pub(crate) fn is_deterministic(session: &SessionState, tree: &Tree, root: NodeId) -> bool {
    let is_relative =
        |string: &str| matches!(string.trim().to_lowercase().as_str(), "now" | "today" | "tomorrow" | "yesterday");
    !tree.descendants(root).into_iter().any(|node| match node {
        NodeId::Plan(id) => matches!(&tree[id], ast::Plan::Transform { transform, .. } if matches!(**transform, ast::Transform::Sample { .. })),
        NodeId::Expr(id) => match &tree[id] {
            ast::Expr::Call(call) => may_change(session, &call.name, call.arguments.len()),
            ast::Expr::Column { parts, .. } => NILADIC.contains(&parts.join(".").to_lowercase().as_str()),
            ast::Expr::Literal(ast::Literal::Typed { value, .. } | ast::Literal::String(value)) => is_relative(value),
            _ => false,
        },
    })
}

fn may_change(session: &SessionState, name: &str, arguments: usize) -> bool {
    match name {
        _ if has_seed(name, arguments) => false,
        "curdate" | "lake_row_id" | "localtimestamp" | "monotonically_increasing_id" | "rand" | "randn" | "uniform" => {
            true
        }
        "unix_timestamp" => arguments == 0,
        "java_method" | "reflect" | "try_reflect" => arguments == 2,
        _ => {
            let scalar = session.scalar_functions().get(name).map(|function| function.signature());
            let aggregate = session.aggregate_functions().get(name).map(|function| function.signature());
            let window = session.window_functions().get(name).map(|function| function.signature());
            [scalar, aggregate, window].into_iter().flatten().any(|found| found.volatility != Volatility::Immutable)
        }
    }
}

impl Resolver<'_> {
    /// A scalar function that a user has registered hides an aggregate of its name.
    pub(in crate::resolver) fn has_aggregate(&self, name: &str) -> bool {
        (self.session.aggregate_functions().contains_key(name) || matches!(name, "any_value" | "grouping_id"))
            && !self.session.scalar_functions().contains_key(name)
    }

    pub(in crate::resolver) fn has_window_function(&self, name: &str) -> bool {
        self.session.window_functions().contains_key(name) && !self.session.scalar_functions().contains_key(name)
    }

    pub(super) fn refuse_shadowed(&self, at: NodeId, name: &str) -> Result<()> {
        if shadowing_name(name).is_some_and(|own| self.session.scalar_functions().contains_key(&own)) {
            let message = format!("a Python function has the name of the built-in {name}: register it under another");
            return Err(self.unsupported(at, message));
        }
        Ok(())
    }

    pub(super) fn scalar_udf(&self, at: NodeId, name: &str) -> Result<Arc<ScalarUDF>> {
        let functions = self.session.scalar_functions();
        let in_any_case = || functions.iter().find(|(known, _)| known.to_lowercase() == name).map(|(_, found)| found);
        let is_answered =
            name != FILE_NAME || self.session.analyzer().rules.iter().any(|rule| rule.name() == FILE_NAME);
        match functions.get(name).or_else(|| LEGACY.get(name)).or_else(in_any_case) {
            Some(function) if is_answered => Ok(function.clone()),
            _ => Err(self.unknown_function(at, name)),
        }
    }

    pub(in crate::resolver) fn function_names(&self) -> impl Iterator<Item = &str> {
        let session = self.session;
        let of_one_row = session.scalar_functions().keys().chain(session.higher_order_functions().keys());
        let of_many_rows = session.aggregate_functions().keys().chain(session.window_functions().keys());
        let registered = of_one_row.chain(of_many_rows).map(String::as_str);
        registered.filter(|name| !name.starts_with("spark_")).chain(REPLACED.split(' '))
    }

    pub(super) fn unknown_function(&self, at: NodeId, name: &str) -> DataFusionError {
        if REPLACED.split(' ').any(|known| known == name) {
            let message = format!("cannot call {name} with this number of arguments");
            return self.error(at, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", message);
        }
        if lake_job_sql::MAKE_ROWS.contains(&name) {
            let message = format!("{name} makes rows: write it as a whole column of SELECT, or in LATERAL VIEW");
            return self.error(at, "UNSUPPORTED_GENERATOR.NESTED_IN_EXPRESSIONS", message);
        }
        let mut names: Vec<&str> = self.function_names().filter(|known| !is_internal_function(known)).collect();
        names.sort_unstable();
        let hint = match INSTEAD.iter().find(|(unknown, _)| *unknown == name) {
            Some((_, instead)) => format!(": write {instead}"),
            None => lake_job::closest(name, names).map(|near| format!("; did you mean '{near}'?")).unwrap_or_default(),
        };
        self.unsupported(at, format!("there is no function '{name}'{hint} [UNRESOLVED_ROUTINE]"))
    }
}
