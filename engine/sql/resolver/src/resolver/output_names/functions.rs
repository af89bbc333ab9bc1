//! How Spark writes the calls of its functions in the names of columns. Pure.

const IN_CAPITALS: &str = "acos acosh asin asinh atan atan2 atanh cbrt cos cosh cot csc degrees dense_rank e exp expm1 hypot log \
    log10 log1p log2 percent_rank pi power radians rank regexp regexp_like rlike sec signum sin sinh spark_partition_id sqrt tan tanh";

/// These show only their first argument.
const WITHOUT_OPTIONS: &str = "any_value approx_count_distinct first first_value from_csv from_json from_xml last last_value mode \
    schema_of_csv schema_of_json schema_of_xml shuffle to_csv to_json to_xml";

const CASTS: &str = "bigint binary boolean date decimal double float int smallint string time timestamp tinyint";

/// Functions, the number of their required arguments, and what is shown for the others. Tuple sketches are without their type.
const DEFAULTS: &[(&str, usize, &[&str])] = &[
    ("aes_decrypt try_aes_decrypt", 2, &["GCM", "DEFAULT", ""]),
    ("aes_encrypt", 2, &["GCM", "DEFAULT", "", ""]),
    ("approx_percentile percentile_approx", 2, &["10000"]),
    ("bround round st_geomfromwkb", 1, &["0"]),
    ("from_unixtime to_unix_timestamp unix_timestamp", 0, &["current_timestamp()", "yyyy-MM-dd HH:mm:ss"]),
    ("hll_sketch_agg theta_sketch_agg theta_union_agg", 1, &["12"]),
    ("hll_union", 2, &["false"]),
    ("hll_union_agg", 1, &["false"]),
    ("hmac", 2, &["SHA-256"]),
    ("instr regexp_replace", 3, &["1"]),
    ("lag lead", 1, &["1", "NULL"]),
    ("listagg string_agg", 1, &["NULL"]),
    ("locate percentile position regexp_extract regexp_extract_all", 2, &["1"]),
    ("lpad rpad", 2, &[" "]),
    ("make_dt_interval", 0, &["0", "0", "0", "0.000000"]),
    ("make_interval try_make_interval", 0, &["0", "0", "0", "0", "0", "0", "0.000000"]),
    ("make_ym_interval", 0, &["0", "0"]),
    ("mask", 1, &["X", "x", "n", "NULL"]),
    ("months_between", 2, &["true"]),
    ("overlay", 3, &["-1"]),
    ("regexp_instr", 2, &["0"]),
    ("replace sentences", 1, &["", ""]),
    ("sort_array", 1, &["true"]),
    ("split", 2, &["-1"]),
    ("st_asbinary", 1, &["NDR"]),
    ("str_to_map", 1, &[",", ":"]),
    ("substr substring", 2, &["2147483647"]),
    ("theta_union", 2, &["12"]),
    ("tuple_intersection tuple_intersection_theta", 2, &["sum"]),
    ("tuple_intersection_agg tuple_sketch_summary", 1, &["sum"]),
];

pub(super) fn call_name(name: &str, arguments: &[String]) -> String {
    match (name, arguments) {
        ("if", _) => format!("(IF({}))", arguments.join(", ")),
        ("like", [value, pattern]) => format!("{value} LIKE {pattern}"),
        ("positive", [value]) => format!("(+ {value})"),
        ("not", [value]) => format!("(NOT {value})"),
        ("isnull", [value]) => format!("({value} IS NULL)"),
        ("isnotnull", [value]) => format!("({value} IS NOT NULL)"),
        ("extract" | "datepart", [field, value]) => format!("{name}({field} FROM {value})"),
        ("trim", [characters, value]) => format!("TRIM(BOTH {characters} FROM {value})"),
        ("ltrim", [characters, value]) => format!("TRIM(LEADING {characters} FROM {value})"),
        ("rtrim", [characters, value]) => format!("TRIM(TRAILING {characters} FROM {value})"),
        ("ceil" | "floor", [value]) => format!("{}({value})", name.to_uppercase()),
        ("assert_true", [condition]) => format!("assert_true({condition}, '{condition}' is not true!)"),
        ("dateadd", [day, days]) => format!("date_add({day}, {days})"),
        ("mode", [value, is_least]) if is_least == "true" => format!("mode() WITHIN GROUP (ORDER BY {value} DESC)"),
        ("try_make_timestamp", [parts @ .., _zone]) if parts.len() == 6 => format!("{name}({})", parts.join(", ")),
        ("array_agg", _) => call_name("collect_list", arguments),
        ("to_varchar", _) => call_name("to_char", arguments),
        ("div", [left, right]) => format!("({left} div {right})"),
        ("convert_timezone", [zone, time]) => format!("{name}(current_timezone(), {zone}, {time})"),
        ("uuid", _) => "uuid()".to_owned(),
        ("curdate", []) => "current_date()".to_owned(),
        ("current_database", []) => "current_schema()".to_owned(),
        ("window" | "session_window", _) => name.to_owned(),
        (_, [first, ..]) if is_among(name, WITHOUT_OPTIONS) => format!("{name}({first})"),
        _ if is_among(name, IN_CAPITALS) => format!("{}({})", name.to_uppercase(), arguments.join(", ")),
        _ => {
            let untyped = name.trim_end_matches("_double").trim_end_matches("_integer");
            let defaults = DEFAULTS.iter().find(|(names, ..)| is_among(untyped, names));
            let missing =
                defaults.and_then(|(_, required, defaults)| defaults.get(arguments.len().checked_sub(*required)?..));
            let mut all: Vec<&str> = arguments.iter().map(String::as_str).collect();
            all.extend_from_slice(missing.unwrap_or_default());
            format!("{name}({})", all.join(", "))
        }
    }
}

/// Whether the function is a cast, which is named as its argument.
pub(super) fn is_cast(name: &str) -> bool {
    is_among(name, CASTS)
}

/// The frame that a window function has by itself.
pub(super) fn row_frame(name: &str, arguments: &[String]) -> Option<String> {
    let offset = arguments.get(1).map_or("1", String::as_str);
    let offset = match name {
        "dense_rank" | "ntile" | "percent_rank" | "rank" | "row_number" => {
            return Some("ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW".to_owned());
        }
        "lead" => offset.to_owned(),
        "lag" => offset.parse::<i32>().map_or_else(|_| format!("(- {offset})"), |rows| (-i64::from(rows)).to_string()),
        _ => return None,
    };
    Some(format!("ROWS BETWEEN {offset} FOLLOWING AND {offset} FOLLOWING"))
}

fn is_among(name: &str, names: &str) -> bool {
    names.split(' ').any(|known| known == name)
}
