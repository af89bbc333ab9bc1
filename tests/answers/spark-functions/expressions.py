"""Spark SQL's text for the expressions that the functions API makes, and for Python values.

The client of Spark Connect turns an expression into a message for a server. That message is read here."""
import datetime
import decimal
import json
from typing import Any

from pyspark.sql import types
from pyspark.sql.connect.expressions import LiteralExpression
from pyspark.sql.connect.types import proto_schema_to_pyspark_data_type

OPERATORS = {"+": "+", "-": "-", "*": "*", "/": "/", "%": "%", "<": "<", "<=": "<=", ">": ">", ">=": ">=", "==": "=",
             "<=>": "<=>", "&": "&", "|": "|", "^": "^", "and": "AND", "or": "OR"}
PREFIXES = {"negative": "-", "not": "NOT ", "~": "~"}
# These make rows, and give their columns names of their own.
GENERATORS = {"explode", "explode_outer", "posexplode", "posexplode_outer", "inline", "inline_outer", "stack", "json_tuple"}
# The client gives them schemas as JSON.
READERS = {"from_json", "from_csv", "from_xml"}
QUOTE = "'"
# Only the functions API has them: a server finds them by names that its SQL lacks.
NOT_IN_SQL = {"product", "unwrap_udt", "bucket", "years", "months", "days", "hours"}
LITERALS = {"boolean": types.BooleanType(), "byte": types.ByteType(), "short": types.ShortType(),
            "integer": types.IntegerType(), "long": types.LongType(), "float": types.FloatType(),
            "double": types.DoubleType(), "string": types.StringType(), "binary": types.BinaryType(),
            "date": types.DateType(), "time": types.TimeType(), "timestamp": types.TimestampType(),
            "timestamp_ntz": types.TimestampNTZType(), "day_time_interval": types.DayTimeIntervalType()}


class NotInSql(Exception):
    """An example needs more than a query: files, functions in Python, or what only data frames have."""


def sql(expression: Any) -> str:
    kind = expression.WhichOneof("expr_type")
    part = getattr(expression, kind)
    match kind:
        case "literal":
            return literal(part)
        case "unresolved_attribute":
            return ".".join(name(word) for word in part.unparsed_identifier.replace("`", "").split("."))
        case "unresolved_star":
            return part.unparsed_target or "*"
        case "expression_string":
            return str(part.expression)
        case "unresolved_function":
            return call(part.function_name, arguments(part), part.is_distinct)
        case "call_function":
            return call(part.function_name, arguments(part), False)
        case "alias":
            names = [name(word) for word in part.name]
            return f"{sql(part.expr)} AS {names[0] if len(names) == 1 else '(' + ', '.join(names) + ')'}"
        case "cast":
            kind = part.type_str or type_name(proto_schema_to_pyspark_data_type(part.type))
            return f"{'try_cast' if part.eval_mode == 3 else 'CAST'}({sql(part.expr)} AS {kind})"
        case "sort_order":
            return (f"{sql(part.child)} {'DESC' if part.direction == 2 else 'ASC'} "
                    f"NULLS {'LAST' if part.null_ordering == 2 else 'FIRST'}")
        case "unresolved_extract_value":
            return f"{sql(part.child)}[{sql(part.extraction)}]"
        case "unresolved_named_lambda_variable":
            return "_".join(part.name_parts)
        case "lambda_function":
            variables = ", ".join("_".join(variable.name_parts) for variable in part.arguments)
            return f"({variables}) -> {sql(part.function)}"
        case "window":
            return window(part)
    raise NotInSql(kind.replace("_", " "))


def arguments(part: Any) -> list[str]:
    """Only structs keep names that are given inside of an expression."""
    has_names = part.function_name == "struct"
    return [sql(value if has_names or value.WhichOneof("expr_type") != "alias" else value.alias.expr)
            for value in part.arguments]


def call(function: str, arguments: list[str], is_distinct: bool) -> str:
    if function in NOT_IN_SQL:
        raise NotInSql(function)
    if function in OPERATORS and len(arguments) == 2:
        return f"({arguments[0]} {OPERATORS[function]} {arguments[1]})"
    if function in PREFIXES and len(arguments) == 1:
        return f"({PREFIXES[function]}{arguments[0]})"
    if function == "in":
        return f"({arguments[0]} IN ({', '.join(arguments[1:])}))"
    if function == "when":
        pairs = zip(arguments[::2], arguments[1::2])
        otherwise = f" ELSE {arguments[-1]}" if len(arguments) % 2 else ""
        return f"CASE{''.join(f' WHEN {condition} THEN {value}' for condition, value in pairs)}{otherwise} END"
    if function == "trim" and len(arguments) == 2:
        return f"trim(BOTH {arguments[0]} FROM {arguments[1]})"
    if function == "extract" and arguments[0].startswith("'"):
        return f"extract({arguments[0].strip(QUOTE)} FROM {arguments[1]})"
    if function == "nth_value" and len(arguments) == 3:
        return f"nth_value({arguments[0]}, {arguments[1]}){' IGNORE NULLS' if arguments[2] == 'true' else ''}"
    if function in READERS and arguments[1].startswith("'{"):
        schema = types._parse_datatype_json_value(json.loads(arguments[1].strip(QUOTE)))
        return f"{function}({', '.join([arguments[0], text(type_name(schema)), *arguments[2:]])})"
    return f"{function}({'DISTINCT ' if is_distinct else ''}{', '.join(arguments)})"


def window(part: Any) -> str:
    words = []
    if part.partition_spec:
        words.append(f"PARTITION BY {', '.join(sql(key) for key in part.partition_spec)}")
    if part.order_spec:
        orders = (f"{sql(order.child)} {'DESC' if order.direction == 2 else 'ASC'} "
                  f"NULLS {'LAST' if order.null_ordering == 2 else 'FIRST'}" for order in part.order_spec)
        words.append(f"ORDER BY {', '.join(orders)}")
    if part.HasField("frame_spec"):
        raise NotInSql("frame of a window")
    return f"{sql(part.window_function)} OVER ({' '.join(words)})"


def literal(part: Any) -> str:
    kind = part.WhichOneof("literal_type")
    if kind == "null":
        return constant(None, proto_schema_to_pyspark_data_type(part.null))
    value = LiteralExpression._to_value(part)
    if kind == "array":
        return constant(value, types.ArrayType(proto_schema_to_pyspark_data_type(part.array.element_type)))
    if kind == "decimal":
        return constant(value, types.DecimalType(part.decimal.precision, part.decimal.scale))
    if kind not in LITERALS:
        raise NotInSql(f"{kind} as a constant")
    return constant(value, LITERALS[kind])


def name(word: str) -> str:
    return f"`{word}`"


def type_name(kind: Any) -> str:
    """As SQL has it; the client writes names of fields without quotes."""
    if isinstance(kind, types.StructType):
        return f"STRUCT<{', '.join(f'{name(field.name)}: {type_name(field.dataType)}' for field in kind.fields)}>"
    if isinstance(kind, types.ArrayType):
        return f"ARRAY<{type_name(kind.elementType)}>"
    if isinstance(kind, types.MapType):
        return f"MAP<{type_name(kind.keyType)}, {type_name(kind.valueType)}>"
    return str(kind.simpleString()).upper()


def constant(value: Any, kind: Any) -> str:
    """A value of one of the client's types."""
    if isinstance(kind, types.NullType):
        return "NULL"
    if value is None:
        return f"CAST(NULL AS {type_name(kind)})"
    if isinstance(kind, types.ArrayType):
        items = ", ".join(constant(item, kind.elementType) for item in value)
        return f"array({items})" if items else f"CAST(array() AS {type_name(kind)})"
    if isinstance(kind, types.MapType):
        pairs = ", ".join(f"{constant(key, kind.keyType)}, {constant(item, kind.valueType)}" for key, item in value.items())
        return f"map({pairs})" if pairs else f"CAST(map() AS {type_name(kind)})"
    if isinstance(kind, types.StructType):
        parts = [value.get(field.name) for field in kind.fields] if isinstance(value, dict) else value
        fields = [f"{text(field.name)}, {constant(part, field.dataType)}" for field, part in zip(kind.fields, parts)]
        return f"named_struct({', '.join(fields)})"
    return scalar(value, kind)


def scalar(value: Any, kind: Any) -> str:
    if isinstance(kind, types.StringType):
        return text(str(value))
    if isinstance(kind, types.DoubleType):
        return f"{value!r}D" if abs(value) < float("inf") else f"double('{value}')"
    if isinstance(kind, (types.FloatType, types.DecimalType, types.ByteType, types.ShortType)):
        return f"CAST('{value}' AS {type_name(kind)})"
    match value:
        case bool():
            return str(value).lower()
        case int():
            return f"{value}L" if isinstance(kind, types.LongType) else str(value)
        case bytes() | bytearray():
            return f"X'{value.hex()}'"
        case datetime.datetime():
            if isinstance(kind, types.TimestampNTZType):
                return f"TIMESTAMP_NTZ '{value}'"
            return f"TIMESTAMP '{value.replace(tzinfo=None)}Z'"
        case datetime.date():
            return f"DATE '{value}'"
        case datetime.time():
            return f"TIME '{value}'"
        case datetime.timedelta():
            return f"INTERVAL {value // datetime.timedelta(microseconds=1)} MICROSECONDS"
        case decimal.Decimal():
            return str(value)
    raise NotInSql(f"{type(value).__name__} as a constant")


def text(value: str) -> str:
    escaped = value.replace("\\", "\\\\").replace("'", "\\'").replace("\n", "\\n").replace("\r", "\\r").replace("\0", "\\0")
    return f"'{escaped}'"
