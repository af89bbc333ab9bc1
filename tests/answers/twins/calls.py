"""The expressions that cases are made of.

`{pool}` is a value of a pool or group of values.py. Two slots `{=group}` have the same pool. `{#name}` is one of CONSTANTS.
"""
from values import strings

TYPES = ["boolean", "tinyint", "smallint", "int", "bigint", "float", "double", "decimal(10,2)", "decimal(38,18)", "decimal(5,0)", "string",
         "string", "binary", "date", "timestamp", "timestamp_ntz"]
CONSTANTS = {
    "type": TYPES,
    "scale": ["-2", "-1", "0", "1", "2", "5", "20"],
    "compare": ["=", "<", ">=", "<=>", "!="],
    "arithmetic": ["+", "-", "*", "/", "%"],
    "sign": ["+", "-"],
    "unit": ["YEAR", "QUARTER", "MONTH", "WEEK", "DAY", "HOUR", "MINUTE", "SECOND", "MILLISECOND"],
    "field": ["YEAR", "YEAROFWEEK", "QUARTER", "MONTH", "WEEK", "DAY", "DOW", "DOW_ISO", "DOY", "HOUR", "MINUTE", "SECOND"],
    "level": strings("year", "YY", "quarter", "MM", "week", "day", "hour", "minute", "second", "millisecond", "fortnight"),
    "pattern": strings("yyyy-MM-dd", "dd/MM/yyyy", "d/M/yyyy", "yyyyMMdd", "yyyy-MM", "dd-MMM-yyyy", "dd-MMM-yy", "MMMM d, yyyy", "yyyy-MM-dd HH:mm",
                       "yyyy-MM-dd HH:mm:ss", "yyyy-MM-dd'T'HH:mm:ssXXX", "yyyy-MM-dd HH:mm:ss.SSS", "yyyy-MM-dd'T'HH:mm:ss.SSSZ",
                       "yyyy-MM-dd h:mm a", "yyyy-MM-dd[ HH:mm[:ss]]", "yyyy-MM-dd HH:mm:ss.SSSSSSSSS"),
    "layout": strings("E", "EEEE", "D", "Q", "QQQ", "G y", "k K h", "F", "VV", "O", "x", "ZZZZ", "S", "YYYY", "w", "u", "LLL", "z"),
    "regex": strings("a", "", "^", "\\s+", "(\\w)(\\w)?", "[,.]", "\\b", "(?i)HELLO", ".$", "\\W", "(a)|(b)", "\\p{L}+", "a*?", "(?<=a)."),
    "like": strings("%", "_", "a%", "%\\%", "a\\_b", "___", "%B%", "", "%\\\\%"),
    "number_format": strings("999", "9,999.99", "S999", "000.00", "$99.9", "99MI", "9999PR"),
    "printf": strings("%s", "%10s|", "%-6s|", "%.2s", "%b"),
    "path": strings("$", "$.a", "$.a.b", "$.b[2].c", "$.a[*]", "$[*].a", "$[0]", "$['a']", "$.a[0][0]", "$.a[*][*]", "a", "$.*"),
    "schema": strings(*(f"a {name}" for name in [*TYPES, "array<double>", "map<string,string>", "struct<b:string>"]), "array<struct<a:int>>"),
    "charset": strings("UTF-8", "ISO-8859-1", "UTF-16", "UTF-16LE", "US-ASCII"),
    "url_part": strings("HOST", "PATH", "QUERY", "REF", "PROTOCOL", "FILE", "AUTHORITY", "USERINFO"),
    "interval": ["INTERVAL 1 DAY", "INTERVAL 24 HOURS", "INTERVAL 1 MONTH", "INTERVAL 30 MINUTES", "make_interval(0, 1, 0, 1, 1)"],
    "frame": ["", "ROWS BETWEEN 1 PRECEDING AND CURRENT ROW", "ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING"],
}


def each(names: str, *arguments: str) -> list[str]:
    return [f"{name}({slots})" for name in names.split() for slots in arguments]


CASTS = ["CAST({scalar} AS {#type})", "CAST({numeral} AS {#type})", "CAST({time_string} AS {#type})", "try_cast({scalar} AS {#type})",
         "CAST({any} AS string)", "CAST({array} AS array<{#type}>)", "CAST({time_string} AS timestamp)", "CAST({time_string} AS date)",
         "CAST({numeral} AS decimal(10,2))", "CAST({numeral} AS int)", "CAST({numeral} AS double)", "CAST({days} AS string)",
         "CAST({map} AS map<string,{#type}>)", "CAST({struct} AS struct<x:{#type},y:string>)"]
OPERATORS = ["{numeric} {#arithmetic} {numeric}", "{number} {#arithmetic} {number}", "{=number} {#arithmetic} {=number}", "-({numeric})",
             "{number} div {number}", "{numeric} {#compare} {numeric}", "{time} {#compare} {time}", "{=ordered} {#compare} {=ordered}",
             "{scalar} IN ({scalar}, {scalar})", "{=ordered} IN ({=ordered}, {=ordered})", "{number} BETWEEN {number} AND {numeric}",
             "{scalar} || {scalar}", "{integer} & {integer}", "{integer} ^ {integer}", "~({integer})", "{time} {#sign} {#interval}",
             "{time} {#sign} {days}", "{time} {#sign} {months}", "{time} - {time}", "{date} {#sign} {small}", "{days} * {number}",
             "{days} / {number}", "CAST({months} * {number} AS string)", "{string} LIKE {#like}", "{string} ILIKE {#like}",
             "{scalar} RLIKE {#regex}", "{boolean} AND {boolean}", "NOT {boolean}", "{any} IS NULL", "{array}[{small}]", "{map}[{string}]",
             "CASE WHEN {boolean} THEN {scalar} ELSE {scalar} END", "CASE {=scalar} WHEN {=scalar} THEN {any} END", "{struct}.b", "{structs}.v"]
NUMERIC = [
    *each("abs ceil floor sign rint sqrt cbrt exp expm1 ln log2 log10 log1p sin cos tan cot asin acos atan sinh tanh acosh atanh degrees "
          "radians negative positive isnan round bround hex bin", "{numeric}"),
    *each("round bround ceil floor format_number", "{number}, {#scale}", "{double}, {#scale}"),
    *each("pmod pow log atan2 hypot nanvl try_add try_subtract try_multiply try_divide greatest least mod", "{number}, {number}"),
    *each("shiftleft shiftright shiftrightunsigned bit_get", "{integer}, {small}"),
    *each("bit_count chr", "{integer}"), "factorial({small})", "conv({numeral}, {small}, 16)", "conv({encoded}, 16, -10)",
    "width_bucket({number}, {small}, {small}, {small})", "to_char({money}, {#number_format})", "try_to_number({numeral}, {#number_format})",
    "format_string('%.2f %e', {double}, {double})", "format_string('%05d %x %,d', {integer}, {integer}, {integer})",
]
STRINGS = [
    *each("upper lower initcap length trim ltrim rtrim reverse ascii soundex octet_length bit_length base64 hex url_encode mask", "{string}"),
    *each("length upper md5 sha1 crc32 reverse", "{scalar}"), "sha2({string}, 256)", "sha2({string}, {small})",
    *each("left right repeat substring", "{string}, {small}"),
    *each("instr contains startswith endswith levenshtein btrim find_in_set locate replace concat", "{string}, {string}"),
    *each("lpad rpad", "{string}, {small}, {string}", "{scalar}, {small}, '0'", "{binary}, {small}"),
    *each("unbase64 unhex", "{encoded}"), "try_to_binary({encoded}, 'base64')", "url_decode({url})", "parse_url({url}, {#url_part})",
    *each("split regexp_count regexp_substr regexp_instr regexp_extract regexp_extract_all", "{string}, {#regex}"),
    "split({string}, {#regex}, {small})", "regexp_replace({string}, {#regex}, '<$0>')", "regexp_replace({string}, {#regex}, {string})",
    "regexp_extract({string}, {#regex}, 0)", "substring({scalar}, {small}, {small})", "substring_index({string}, {string}, {small})",
    "split_part({string}, ',', {small})", "locate({string}, {string}, {small})", "translate({string}, {string}, {string})",
    "replace({string}, {string}, {string})", "overlay({string}, {string}, {small}, {small})", "concat_ws({string}, {scalar}, {strings}, {scalar})",
    "concat({scalar}, {scalar})", "elt({small}, {string}, {scalar})", "space({small})", "encode({string}, {#charset})",
    "decode({binary}, {#charset})", "format_string({#printf}, {scalar})", "str_to_map({string}, '&', '=')", "luhn_check({numeral})",
]
TIMES = [
    *each("year quarter month day dayofweek weekday dayofyear weekofyear hour minute second last_day to_date to_timestamp unix_timestamp "
          "to_timestamp_ntz try_to_timestamp", "{time}"),
    *each("unix_seconds unix_millis unix_micros", "{timestamp}"), "unix_date({date})", "date_from_unix_date({small})",
    *each("timestamp_seconds from_unixtime to_timestamp", "{number}"), *each("timestamp_millis timestamp_micros", "{integer}"),
    *each("date_add date_sub add_months", "{time}, {small}"), *each("datediff months_between", "{time}, {time}"),
    *each("to_date to_timestamp unix_timestamp try_to_timestamp to_timestamp_ntz", "{time_string}, {#pattern}", "{time}, {#pattern}"),
    *each("date_format", "{time}, {#pattern}", "{time}, {#layout}"), *each("from_utc_timestamp to_utc_timestamp", "{time}, {zone}"),
    "months_between({timestamp}, {timestamp}, false)", "convert_timezone({zone}, {zone}, {ntz})", "date_trunc({#level}, {time})",
    "trunc({time}, {#level})", "extract({#field} FROM {time})", "extract({#field} FROM {days})", "timestampadd({#unit}, {small}, {time})",
    "timestampdiff({#unit}, {time}, {time})", "next_day({time}, 'Mon')", "make_date({int}, {small}, {small})",
    "make_timestamp(2026, 3, 29, {small}, 30, {money})", "make_dt_interval({small}, {small}, {small}, {money})", "from_unixtime({int}, {#pattern})",
]
NESTED = [
    *each("size array_distinct array_max array_min sort_array array_sort reverse array_compact array_size to_json", "{array}"),
    *each("array_union array_intersect array_except arrays_overlap concat arrays_zip", "{=array}, {=array}"),
    *each("array_contains array_position array_remove array_append array_prepend", "{ints}, {number}", "{doubles}, {double}", "{strings}, {string}"),
    *each("element_at try_element_at get", "{array}, {small}"), *each("element_at map_contains_key", "{map}, {string}"),
    *each("map_keys map_values map_entries size to_json", "{map}"), *each("array struct coalesce nvl", "{scalar}, {scalar}", "{=any}, {=any}"),
    *each("greatest least nullif equal_null", "{=ordered}, {=ordered}"), *each("hash xxhash64 typeof", "{ordered}"),
    "xxhash64({ordered}, struct({ordered}))", "hash(array({ordered}), {ordered})", "slice({array}, {small}, {small})", "sort_array({array}, false)",
    "array_join({strings}, ',', {string})", "array_join({strings}, {string})", "array_repeat({any}, {small})", "array_insert({ints}, {small}, {int})",
    "flatten({arrays})", "sequence({small}, {small})", "sequence({small}, {small}, {small})", "map({=scalar}, 1, {=scalar}, 2)",
    "map_concat({map}, {map})", "map_from_arrays({strings}, {ints})", "nvl2({any}, {number}, {number})", "if({boolean}, {=any}, {=any})",
    "transform({ints}, (x, i) -> x * i + {number})", "filter({ints}, x -> x > {small})", "exists({ints}, x -> x > {small})",
    "forall({ints}, x -> x > {small})", "aggregate({ints}, 0, (s, x) -> s + x)", "zip_with({ints}, {array}, (x, y) -> struct(x, y))",
    "map_filter({map}, (k, v) -> v > {small})", "transform_values({map}, (k, v) -> concat(k, v))", "decode({small}, 1, {string}, {string})",
]
RECORDS = ["get_json_object({json}, {#path})", "get_json_object({json}, '$.a')", "from_json({json}, {#schema})", "json_array_length({json})",
           "json_object_keys({json})", "json_tuple({json}, 'a', 'b')", "to_json(named_struct('v', {any}))", "to_json(map({scalar}, {any}))",
           "to_csv(named_struct('v', {scalar}, 'w', {scalar}))", "from_csv({csv}, 'a {#type}, b {#type}')",
           "from_json({json}, {#schema}, map('mode', 'FAILFAST'))", "explode_outer({array})", "posexplode({map})"]
EXPRESSIONS = [*CASTS * 5, *OPERATORS * 2, *NUMERIC, *STRINGS, *TIMES, *NESTED, *RECORDS * 3]

# `i` numbers the rows.
AGGREGATES = [
    *each("sum avg try_sum try_avg stddev var_pop median skewness", "{numeric}"), *each("sum avg count", "DISTINCT {number}"),
    *each("min max", "{ordered}"), "count({any})", "count(DISTINCT {ordered})", "sort_array(collect_set({scalar}))", "max_by({any}, i)",
    *each("bool_and bool_or count_if", "{boolean}"), *each("bit_or bit_xor", "{integer}"), *each("corr covar_samp", "{small}, {money}"),
    *each("percentile percentile_approx", "{number}, 0.25"), *each("sum avg", "{days}"),
    *(f"{call} OVER (ORDER BY i {{#frame}})" for call in [*each("sum avg", "{number}"), *each("min max collect_list", "{scalar}"), "last({any}, true)"]),
    *(f"{call} OVER (ORDER BY {{ordered}} DESC)" for call in ["rank()", "dense_rank()", "percent_rank()", "cume_dist()", "count(*)"]),
    "lag({=any}, 1, {=any}) OVER (ORDER BY i)", "count(*) OVER (PARTITION BY {ordered})", "sum(i) OVER (ORDER BY {small} RANGE 2 PRECEDING)",
]
