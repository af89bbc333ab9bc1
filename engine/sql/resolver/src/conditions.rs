//! The exception, error condition and SQLSTATE that Spark or Delta Lake has for each of our errors, and PostgreSQL's SQLSTATE.
//! Pure.
//!
//! Programs catch by the exception, and some look for the condition in the message. One code of ours may stand for several
//! conditions, which only its message distinguishes.

use lake_engine_pg_functions::sql_state;
use lake_proto::{ErrorClass, Fault};

/// How the message of a row begins that would be written in the place of others, and is none of their kind.
pub const MISMATCH: &str = "a new row does not fulfil the condition of those that it replaces";

pub const ANALYSIS: &str = "org.apache.spark.sql.AnalysisException";
const ARGUMENT: &str = "java.lang.IllegalArgumentException";
const ARITHMETIC: &str = "java.lang.ArithmeticException";
const DATE_TIME: &str = "java.time.DateTimeException";
const INDEX: &str = "java.lang.ArrayIndexOutOfBoundsException";
const MISSING: &str = "org.apache.spark.SparkNoSuchElementException";
const NUMBER_FORMAT: &str = "java.lang.NumberFormatException";
pub const PARSE: &str = "org.apache.spark.sql.catalyst.parser.ParseException";
const PYTHON: &str = "org.apache.spark.api.python.PythonException";
const RUNTIME: &str = "org.apache.spark.SparkRuntimeException";
pub const SPARK: &str = "org.apache.spark.SparkException";
pub const UNSUPPORTED: &str = "java.lang.UnsupportedOperationException";
const UPGRADE: &str = "org.apache.spark.SparkUpgradeException";

const STREAM: &str = "org.apache.spark.sql.streaming.StreamingQueryException";
/// Only clients that have imported `delta` know the exceptions of this package.
pub const DELTA_PACKAGE: &str = "io.delta.exceptions.";
const APPEND: &str = "io.delta.exceptions.ConcurrentAppendException";
const DELETE: &str = "io.delta.exceptions.ConcurrentDeleteReadException";
const METADATA: &str = "io.delta.exceptions.MetadataChangedException";
const PROTOCOL: &str = "io.delta.exceptions.ProtocolChangedException";
const TRANSACTION: &str = "io.delta.exceptions.ConcurrentTransactionException";
const WRITE: &str = "io.delta.exceptions.ConcurrentWriteException";

/// What Spark would throw: the name of the exception, its error condition and SQLSTATE.
pub type Thrown<'a> = (&'static str, &'a str, &'static str);

/// Our code, a part of the message, and what Spark throws. The first row that fits counts, and an empty string fits all.
const CONDITIONS: &[(&str, &str, Thrown<'static>)] = &[
    ("sql-syntax", "", (PARSE, "PARSE_SYNTAX_ERROR", "42601")),
    ("spark-unsupported", "", (UNSUPPORTED, "UNSUPPORTED_FEATURE", "0A000")),
    ("spark-argument", "", (ARGUMENT, "INVALID_PARAMETER_VALUE", "22023")),
    ("stream-query", "", (ANALYSIS, "UNSUPPORTED_FEATURE", "0A000")),
    ("stream-option", "", (ARGUMENT, "INVALID_OPTIONS", "42K06")),
    ("stream-failed", "", (STREAM, "STREAM_FAILED", "XXKST")),
    ("python-exception", "", (PYTHON, "PYTHON_EXCEPTION", "38000")),
    ("python-version", "", (PYTHON, "PYTHON_EXCEPTION", "38000")),
    ("sql-runtime", MISMATCH, (ANALYSIS, "DELTA_REPLACE_WHERE_MISMATCH", "44000")),
    (
        "",
        "only the parser of Spark 2",
        (UPGRADE, "INCONSISTENT_BEHAVIOR_CROSS_VERSION.PARSE_DATETIME_BY_NEW_PARSER", "42K0B"),
    ),
    ("sql-runtime", "try_variant_get gives", (RUNTIME, "INVALID_VARIANT_CAST", "22023")),
    ("sql-runtime", "try_parse_url gives", (ARGUMENT, "INVALID_URL", "22P02")),
    ("sql-runtime", "try_to_binary gives", (ARGUMENT, "CONVERSION_INVALID_INPUT", "22018")),
    ("sql-runtime", "; try_element_at gives", (INDEX, "INVALID_ARRAY_INDEX_IN_ELEMENT_AT", "22003")),
    ("sql-runtime", "has groups from 0 to", (RUNTIME, "INVALID_PARAMETER_VALUE.REGEX_GROUP_INDEX", "22023")),
    ("sql-runtime", "or seconds to a date", (ARGUMENT, "INVALID_INTERVAL_WITH_MICROSECONDS_ADDITION", "22006")),
    ("sql-runtime", "does not fit in 64 bits", (ARITHMETIC, "ARITHMETIC_OVERFLOW", "22003")),
    ("sql-runtime", ". Overflowing on ", (ARITHMETIC, "NUMERIC_VALUE_OUT_OF_RANGE.WITH_SUGGESTION", "22003")),
    ("sql-runtime", "or overflow of an interval", (ARITHMETIC, "INTERVAL_DIVIDED_BY_ZERO", "22012")),
    ("sql-runtime", "division by zero", (ARITHMETIC, "DIVIDE_BY_ZERO", "22012")),
    ("sql-runtime", "cannot cast string", (NUMBER_FORMAT, "CAST_INVALID_INPUT", "22018")),
    ("sql-runtime", "' as a date", (DATE_TIME, "CAST_INVALID_INPUT", "22018")),
    ("sql-runtime", "' as date", (DATE_TIME, "CAST_INVALID_INPUT", "22018")),
    ("sql-runtime", "' as timestamp", (DATE_TIME, "CAST_INVALID_INPUT", "22018")),
    ("sql-runtime", "' as a timestamp", (DATE_TIME, "CAST_INVALID_INPUT", "22018")),
    ("sql-runtime", "' as boolean", (RUNTIME, "CAST_INVALID_INPUT", "22018")),
    ("sql-runtime", "' is not written as", (DATE_TIME, "CANNOT_PARSE_TIMESTAMP", "22007")),
    ("sql-runtime", "' by the pattern ", (DATE_TIME, "CANNOT_PARSE_TIMESTAMP", "22007")),
    ("sql-runtime", "there is no day", (DATE_TIME, "DATETIME_FIELD_OUT_OF_BOUNDS", "22023")),
    ("sql-runtime", "there is no time zone", (DATE_TIME, "INVALID_TIMEZONE", "22009")),
    ("sql-runtime", "there is no time ", (DATE_TIME, "DATETIME_FIELD_OUT_OF_BOUNDS", "22023")),
    ("sql-runtime", "is out of bounds. The array has", (INDEX, "INVALID_ARRAY_INDEX", "22003")),
    ("sql-runtime", "bit_get: position", (ARGUMENT, "INVALID_PARAMETER_VALUE.BIT_POSITION_RANGE", "22023")),
    ("sql-runtime", "invalid percent-encoding", (ARGUMENT, "CANNOT_DECODE_URL", "22546")),
    ("sql-runtime", "a sequence does not get", (ARGUMENT, "INVALID_VALUE", "22000")),
    ("sql-runtime", "is out of range bigint", (ARITHMETIC, "CAST_OVERFLOW", "22003")),
    ("sql-runtime", "is out of range int", (ARITHMETIC, "CAST_OVERFLOW", "22003")),
    ("sql-runtime", "is out of range smallint", (ARITHMETIC, "CAST_OVERFLOW", "22003")),
    ("sql-runtime", "is out of range tinyint", (ARITHMETIC, "CAST_OVERFLOW", "22003")),
    ("sql-runtime", "can't cast value", (ARITHMETIC, "CAST_OVERFLOW", "22003")),
    ("sql-runtime", "to store in a decimal", (ARITHMETIC, "NUMERIC_VALUE_OUT_OF_RANGE.WITH_SUGGESTION", "22003")),
    ("sql-runtime", "is too large for decimal", (ARITHMETIC, "NUMERIC_VALUE_OUT_OF_RANGE.WITH_SUGGESTION", "22003")),
    ("sql-runtime", "overflow", (ARITHMETIC, "ARITHMETIC_OVERFLOW", "22003")),
    ("sql-runtime", "items has no item", (INDEX, "INVALID_ARRAY_INDEX", "22003")),
    ("sql-runtime", "counted from 1, not 0", (RUNTIME, "INVALID_INDEX_OF_ZERO", "22003")),
    ("sql-runtime", "duplicate key found", (RUNTIME, "DUPLICATED_MAP_KEY", "23505")),
    ("sql-runtime", "map key cannot be null", (RUNTIME, "NULL_MAP_KEY", "2200E")),
    ("sql-runtime", "is no number of the format", (ARGUMENT, "INVALID_FORMAT.MISMATCH_INPUT", "42601")),
    ("sql-runtime", "more than one row", (RUNTIME, "SCALAR_SUBQUERY_TOO_MANY_ROWS", "21000")),
    ("sql-runtime", "' is not true!", (RUNTIME, "USER_RAISED_EXCEPTION", "P0001")),
    ("sql-runtime", "", (RUNTIME, "INVALID_VALUE", "22000")),
    ("", "there is no function", (ANALYSIS, "UNRESOLVED_ROUTINE", "42883")),
    ("sql-unsupported", "unsupported SQL type", (PARSE, "UNSUPPORTED_DATATYPE", "0A000")),
    ("sql-unsupported", "unsupported CAST", (ANALYSIS, "DATATYPE_MISMATCH.CAST_WITHOUT_SUGGESTION", "42K09")),
    ("sql-unsupported", "of the join has no column", (ANALYSIS, "UNRESOLVED_USING_COLUMN_FOR_JOIN", "42703")),
    // For SQL, Spark throws another one than for data frames, and dbt waits for that.
    ("sql-too-large", "", (ANALYSIS, "UNSUPPORTED_FEATURE", "0A000")),
    ("sql-unsupported", "", (ANALYSIS, "UNSUPPORTED_FEATURE", "0A000")),
    ("not-supported", "", (ANALYSIS, "UNSUPPORTED_FEATURE", "0A000")),
    ("sql-plan", "' is ambiguous", (ANALYSIS, "AMBIGUOUS_REFERENCE", "42704")),
    ("sql-plan", "may be one of several tables", (ANALYSIS, "AMBIGUOUS_REFERENCE", "42704")),
    ("", "no column '", (ANALYSIS, "UNRESOLVED_COLUMN.WITH_SUGGESTION", "42703")),
    ("sql-plan", "number of arguments", (ANALYSIS, "WRONG_NUM_ARGS.WITHOUT_SUGGESTION", "42605")),
    ("sql-plan", "cannot call '", (ANALYSIS, "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", "42K09")),
    ("sql-plan", "CAST one side", (ANALYSIS, "DATATYPE_MISMATCH.BINARY_OP_DIFF_TYPES", "42K09")),
    ("sql-plan", "must be in GROUP BY", (ANALYSIS, "MISSING_AGGREGATION", "42803")),
    ("sql-plan", "different number of columns", (ANALYSIS, "NUM_COLUMNS_MISMATCH", "42826")),
    ("sql-plan", "incompatible inputs for Union", (ANALYSIS, "INCOMPATIBLE_COLUMN_TYPE", "42825")),
    ("sql-plan", "not found in struct", (ANALYSIS, "FIELD_NOT_FOUND", "42704")),
    ("setting", "", (ARGUMENT, "INVALID_CONF_VALUE", "22022")),
    ("time-zone", "", (ARGUMENT, "INVALID_CONF_VALUE.TIME_ZONE", "22022")),
    ("spark-setting", "", (MISSING, "SQL_CONF_NOT_FOUND", "42K0I")),
    ("source-files", "", (ANALYSIS, "PATH_NOT_FOUND", "42K03")),
    ("file-schema", "", (ANALYSIS, "UNABLE_TO_INFER_SCHEMA", "42KD9")),
    ("file-type", "", (ANALYSIS, "UNSUPPORTED_DATA_TYPE_FOR_DATASOURCE", "0A000")),
    ("file-corrupt", "", (ANALYSIS, "UNSUPPORTED_FEATURE.QUERY_ONLY_CORRUPT_RECORD_COLUMN", "0A000")),
    ("file-option", "rowTag is missing", (ANALYSIS, "XML_ROW_TAG_MISSING", "42KDF")),
    ("file-option", "", (ARGUMENT, "INVALID_OPTIONS", "42K06")),
    ("file-partitions", "", (RUNTIME, "CONFLICTING_DIRECTORY_STRUCTURES", "KD009")),
    ("file-changed", "", (SPARK, "FAILED_READ_FILE.FILE_NOT_EXIST", "KD001")),
    ("files-exist", "", (ANALYSIS, "PATH_ALREADY_EXISTS", "42K04")),
    ("file-not-found", "", (SPARK, "FAILED_READ_FILE.FILE_NOT_EXIST", "KD001")),
    ("files-gone", "", (SPARK, "FAILED_READ_FILE.FILE_NOT_EXIST", "KD001")),
    ("bad-file", "", (SPARK, "FAILED_READ_FILE.NO_HINT", "KD001")),
    ("bad-record", "", (SPARK, "MALFORMED_RECORD_IN_PARSING", "22023")),
    ("schema", "", (ANALYSIS, "SCHEMA_NOT_FOUND", "42704")),
    ("schema-exists", "", (ANALYSIS, "SCHEMA_ALREADY_EXISTS", "42P06")),
    ("schema-filled", "", (ANALYSIS, "SCHEMA_NOT_EMPTY", "2BP01")),
    ("view-exists", "temporary view", (ANALYSIS, "TEMP_TABLE_OR_VIEW_ALREADY_EXISTS", "42P07")),
    ("view-exists", "", (ANALYSIS, "TABLE_OR_VIEW_ALREADY_EXISTS", "42P07")),
    ("table-exists", "", (ANALYSIS, "TABLE_OR_VIEW_ALREADY_EXISTS", "42P07")),
    ("table-version", "", (ANALYSIS, "DELTA_VERSION_NOT_FOUND", "22003")),
    ("write-columns", "schema mismatch", (ANALYSIS, "DELTA_METADATA_MISMATCH", "42KDG")),
    ("write-types", "failed to merge", (ANALYSIS, "DELTA_FAILED_TO_MERGE_FIELDS", "22005")),
    ("write-option", "", (ARGUMENT, "DELTA_ILLEGAL_OPTION", "42616")),
    ("retention", "", (ARGUMENT, "DELTA_VACUUM_RETENTION_PERIOD_TOO_SHORT", "22003")),
    ("change-range", "", (ARGUMENT, "DELTA_INVALID_CDC_RANGE", "22003")),
    ("cluster-by", "is a partition column", (ARGUMENT, "DELTA_ZORDERING_ON_PARTITION_COLUMN", "42P10")),
    ("delta-feature", "", (RUNTIME, "DELTA_UNSUPPORTED_FEATURES_IN_CONFIG", "56038")),
    ("change-feed", "schema has changed", (UNSUPPORTED, "DELTA_CHANGE_DATA_FEED_INCOMPATIBLE_DATA_SCHEMA", "0AKDC")),
    ("change-feed", "", (ANALYSIS, "DELTA_MISSING_CHANGE_DATA", "KD002")),
    ("matched-twice", "", (UNSUPPORTED, "DELTA_MULTIPLE_SOURCE_ROW_MATCHING_TARGET_ROW_IN_MERGE", "21506")),
    ("constraint", "NOT NULL", (RUNTIME, "DELTA_NOT_NULL_CONSTRAINT_VIOLATED", "23502")),
    ("constraint", "", (RUNTIME, "DELTA_VIOLATE_CONSTRAINT_WITH_VALUES", "23001")),
    ("delta-conflict", "protocol was changed", (PROTOCOL, "DELTA_PROTOCOL_CHANGED", "2D521")),
    ("delta-conflict", "properties were changed", (METADATA, "DELTA_METADATA_CHANGED", "2D521")),
    ("delta-conflict", "another run", (TRANSACTION, "DELTA_CONCURRENT_TRANSACTION", "2D521")),
    ("delta-conflict", "removed or rewritten", (DELETE, "DELTA_CONCURRENT_DELETE_READ", "2D521")),
    ("delta-conflict", "rows were added", (APPEND, "DELTA_CONCURRENT_APPEND", "2D521")),
    ("delta-conflict", "", (WRITE, "DELTA_CONCURRENT_WRITE", "2D521")),
    ("model-rows", "", (SPARK, "FAILED_EXECUTE_UDF", "39000")),
    ("spark-lost", "", (SPARK, "SESSION_STATE_LOST", "08003")),
    ("spark-in-doubt", "", (SPARK, "OUTCOME_UNKNOWN", "08007")),
];

/// SQLSTATEs, each before those other conditions of it that messages name.
const STATES: &str = "\
    0A000 UNSUPPORTED_SUBQUERY_EXPRESSION_CATEGORY; 0A001 UNSUPPORTED_TIME_PRECISION; 22000 MALFORMED_CHARACTER_CODING; 22003 \
    COLUMN_ORDINAL_OUT_OF_BOUNDS DECIMAL_PRECISION_EXCEEDS_MAX_PRECISION INVALID_NUMERIC_LITERAL_RANGE; 22006 \
    INVALID_INTERVAL_FORMAT; 22023 INVALID_PARAMETER_VALUE; 42000 INVALID_EXTRACT_BASE_FIELD_TYPE INVALID_EXTRACT_FIELD_TYPE \
    INVALID_INLINE_TABLE INVALID_SQL_SYNTAX INVALID_USAGE_OF_STAR_OR_REGEX; 42601 IDENTIFIER_TOO_MANY_NAME_PARTS \
    INVALID_EXTRACT_FIELD INVALID_STATEMENT_OR_CLAUSE UNCLOSED_BRACKETED_COMMENT USER_DEFINED_FUNCTIONS \
    WINDOW_FUNCTION_WITHOUT_OVER_CLAUSE; 42602 DUPLICATED_CTE_NAMES; 42604 INVALID_ESC INVALID_ESCAPE_CHAR \
    INVALID_TYPED_LITERAL; 42607 NESTED_AGGREGATE_FUNCTION; 42613 INVALID_LATERAL_JOIN_TYPE; 42617 PARSE_EMPTY_STATEMENT; 42702 \
    AMBIGUOUS_LATERAL_COLUMN_ALIAS EXCEPT_OVERLAPPING_COLUMNS; 42704 CANNOT_RESOLVE_DATAFRAME_COLUMN \
    CANNOT_RESOLVE_STAR_EXPAND; 42711 COLUMN_ALREADY_EXISTS; 4274K \
    DUPLICATE_ROUTINE_PARAMETER_ASSIGNMENT NAMED_PARAMETERS_NOT_SUPPORTED REQUIRED_PARAMETER_NOT_FOUND \
    UNEXPECTED_POSITIONAL_ARGUMENT UNRECOGNIZED_PARAMETER_NAME; 42802 ASSIGNMENT_ARITY_MISMATCH UDTF_ALIAS_NUMBER_MISMATCH; \
    42803 GROUPING_COLUMN_MISMATCH MISSING_GROUP_BY UNRESOLVED_ALL_IN_GROUP_BY; 42805 GROUP_BY_POS_OUT_OF_RANGE; 42823 \
    INVALID_SUBQUERY_EXPRESSION; 42825 CANNOT_MERGE_INCOMPATIBLE_DATA_TYPE; 42836 INVALID_RECURSIVE_CTE \
    INVALID_RECURSIVE_REFERENCE; 42846 CANNOT_UP_CAST_DATATYPE; \
    42883 UNRESOLVABLE_TABLE_VALUED_FUNCTION; 42887 NOT_A_SCALAR_FUNCTION NOT_A_TABLE_FUNCTION; \
    428C4 UNPIVOT_VALUE_SIZE_MISMATCH; 42903 GROUP_BY_AGGREGATE GROUP_BY_POS_AGGREGATE INVALID_WHERE_CONDITION; 42K05 \
    REQUIRES_SINGLE_PART_NAMESPACE; 42K08 NON_FOLDABLE_ARGUMENT SEED_EXPRESSION_IS_UNFOLDABLE; 42K09 COLUMN_IS_NOT_VARIANT_TYPE \
    PIVOT_VALUE_DATA_TYPE_MISMATCH; 42K0A UNPIVOT_REQUIRES_VALUE_COLUMNS; 42K0D INVALID_LAMBDA_FUNCTION_CALL; 42K0E \
    INVALID_LIMIT_LIKE_EXPRESSION INVALID_TIME_TRAVEL_TIMESTAMP_EXPR MULTI_ALIAS_WITHOUT_GENERATOR UNSUPPORTED_EXPR_FOR_OPERATOR \
    UNSUPPORTED_GENERATOR; 42K0K INVALID_WITHIN_GROUP_EXPRESSION; 42P01 TABLE_OR_VIEW_NOT_FOUND; 42P20 \
    MISSING_WINDOW_SPECIFICATION; 54001 FAILED_TO_PARSE_TOO_COMPLEX; HY000 INVALID_HANDLE";

/// The message of an error without its condition, and what Spark throws for it.
pub fn classify(fault: &Fault) -> (&str, Thrown<'_>) {
    let (message, condition) = split_condition(&fault.message);
    (message, condition.map_or_else(|| thrown(fault), |condition| with_condition(fault, condition)))
}

/// PostgreSQL's SQLSTATEs, each before the conditions of the resolver and the parser that it stands for.
const POSTGRES_STATES: &str = "\
    0A000 UNSUPPORTED_FEATURE UNSUPPORTED_SUBQUERY_EXPRESSION_CATEGORY; \
    21000 SCALAR_SUBQUERY_TOO_MANY_ROWS; 22003 ARITHMETIC_OVERFLOW CAST_OVERFLOW NUMERIC_VALUE_OUT_OF_RANGE; 22012 DIVIDE_BY_ZERO; \
    22P02 CAST_INVALID_INPUT; 42601 INVALID_INLINE_TABLE INVALID_SUBQUERY_EXPRESSION NUM_COLUMNS_MISMATCH; 42701 \
    COLUMN_ALREADY_EXISTS; 42702 AMBIGUOUS_REFERENCE AMBIGUOUS_COLUMN_REFERENCE AMBIGUOUS_LATERAL_COLUMN_ALIAS; 42703 \
    UNRESOLVED_COLUMN UNRESOLVED_USING_COLUMN_FOR_JOIN FIELD_NOT_FOUND; 42704 MISSING_WINDOW_SPECIFICATION UNSUPPORTED_DATATYPE; \
    42712 DUPLICATED_CTE_NAMES; 42803 MISSING_AGGREGATION MISSING_GROUP_BY GROUP_BY_AGGREGATE GROUP_BY_POS_AGGREGATE \
    GROUPING_COLUMN_MISMATCH INVALID_WHERE_CONDITION NESTED_AGGREGATE_FUNCTION; 42804 DATATYPE_MISMATCH INCOMPATIBLE_COLUMN_TYPE; \
    42809 WINDOW_FUNCTION_WITHOUT_OVER_CLAUSE; 42883 UNRESOLVED_ROUTINE UNRESOLVABLE_TABLE_VALUED_FUNCTION WRONG_NUM_ARGS; 42P01 \
    CANNOT_RESOLVE_STAR_EXPAND TABLE_OR_VIEW_NOT_FOUND; 42P10 ASSIGNMENT_ARITY_MISMATCH GROUP_BY_POS_OUT_OF_RANGE \
    ORDER_BY_POS_OUT_OF_RANGE; 42P19 INVALID_RECURSIVE_CTE INVALID_RECURSIVE_REFERENCE; 54001 FAILED_TO_PARSE_TOO_COMPLEX";

/// A message without the SQLSTATE or condition at its end, and PostgreSQL's SQLSTATE where that names one.
pub fn postgres_state(message: &str) -> (&str, Option<&'static str>) {
    if let Some((state, text)) = sql_state(message) {
        return (text, Some(state));
    }
    let (text, condition) = split_condition(message);
    (text, condition.and_then(|condition| listed_state(POSTGRES_STATES, condition)))
}

/// The SQLSTATE that such a list has for a condition.
fn listed_state(states: &'static str, condition: &str) -> Option<&'static str> {
    let class = condition.split('.').next();
    let mut groups = states.split("; ").filter_map(|group| group.split_once(' '));
    groups.find(|(_, names)| names.split_whitespace().any(|name| Some(name) == class)).map(|(state, _)| state)
}

/// A message without the `[CONDITION]` at its end, and that condition.
fn split_condition(message: &str) -> (&str, Option<&str>) {
    let is_part = |letter: char| letter.is_ascii_uppercase() || letter.is_ascii_digit() || "_.".contains(letter);
    match message.strip_suffix(']').and_then(|rest| rest.rsplit_once(" [")) {
        Some((text, condition)) if condition.contains('_') && condition.chars().all(is_part) => (text, Some(condition)),
        _ => (message, None),
    }
}

/// For a message that names its condition.
fn with_condition<'a>(fault: &Fault, condition: &'a str) -> Thrown<'a> {
    let class = condition.split('.').next();
    let known = CONDITIONS.iter().map(|(.., thrown)| *thrown).find(|(_, other, _)| other.split('.').next() == class);
    let (exception, _, state) = thrown(fault);
    let state = listed_state(STATES, condition).or(known.map(|(.., state)| state)).unwrap_or(state);
    // Several exceptions share a condition, so the one that was found for the message comes first.
    let is_general = exception == RUNTIME && thrown(fault).1 != condition;
    (known.filter(|_| is_general).map_or(exception, |(exception, ..)| exception), condition, state)
}

fn thrown(fault: &Fault) -> Thrown<'static> {
    for (code, part, thrown) in CONDITIONS {
        if (code.is_empty() || fault.code == *code) && fault.message.contains(*part) {
            return *thrown;
        }
    }
    match fault.class {
        ErrorClass::InvalidJob => (ANALYSIS, "INVALID_STATEMENT", "42000"),
        ErrorClass::NotFound => (ANALYSIS, "TABLE_OR_VIEW_NOT_FOUND", "42P01"),
        ErrorClass::Conflict => (SPARK, "CONCURRENT_CHANGE", "40001"),
        ErrorClass::Cancelled => (SPARK, "OPERATION_CANCELED", "HY008"),
        ErrorClass::DataQuality => (RUNTIME, "CONSTRAINT_VIOLATION", "23514"),
        ErrorClass::Denied => (SPARK, "INSUFFICIENT_PERMISSIONS", "42501"),
        ErrorClass::Resource => (SPARK, "RESOURCE_EXHAUSTED", "53000"),
        ErrorClass::Unavailable => (SPARK, "STORE_UNAVAILABLE", "08006"),
        ErrorClass::Internal => (SPARK, "INTERNAL_ERROR", "XX000"),
    }
}
