"""User-defined types. To the engine such a value is a struct of its SQL value and of a NULL whose name marks the type.

Only this program's own types are known by their marks, so no stored name makes it load a class."""
from __future__ import annotations

import json
import pickle
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyarrow
from pyspark import cloudpickle
from pyspark.sql.connect import expressions, functions, plan
from pyspark.sql.types import NullType, StructField, StructType, UserDefinedType

from lake_spark import nested
from lake_spark.errors import unsupported

# The engine knows this one itself.
VECTOR_CLASS = "org.apache.spark.ml.linalg.VectorUDT"
# The classes that the program has sent, by their marks.
classes: dict[str, type] = {}


def install(is_own_client: Callable[[Any], bool], has_own_session: Callable[[], bool]) -> None:
    initialize = plan.LocalRelation.__init__

    def with_marks(relation: Any, table: Any, schema: str | None = None) -> None:
        if schema and '"type":"udt"' in schema and has_own_session():
            row = StructType.fromJson(json.loads(schema))
            schema = marked(row).json()
            if table is not None:
                columns = [rebuilt(column.combine_chunks(), field.dataType, wrapped) for column, field in zip(table.columns, row)]
                table = pyarrow.Table.from_arrays(columns, table.schema.names)
        initialize(relation, table, schema)

    setattr(plan.LocalRelation, "__init__", with_marks)  # noqa: B010
    remember_described_classes()
    send_classes(expressions.PythonUDF, "_output_type", is_own_client)
    send_classes(plan.PythonUDTF, "_return_type", is_own_client)
    unwrap = functions.unwrap_udt

    def unwrap_udt(col: Any) -> Any:
        if classes and has_own_session():
            raise unsupported("unwrap_udt() in a program with a user-defined type of its own", "take the value apart in a UDF")
        return unwrap(col)

    vars(functions)["unwrap_udt"] = unwrap_udt


def remember_described_classes() -> None:
    """The module that the JSON of a type names need not have its class."""
    described: dict[str, type] = {}
    to_json, from_json = UserDefinedType.jsonValue, UserDefinedType.fromJson

    def jsonValue(kind: Any) -> Any:
        found = to_json(kind)
        described[found["pyClass"]] = type(kind)
        return found

    def fromJson(json: Any) -> Any:
        return described[json["pyClass"]]() if json["pyClass"] in described else from_json(json)

    setattr(UserDefinedType, "jsonValue", jsonValue)  # noqa: B010
    setattr(UserDefinedType, "fromJson", staticmethod(fromJson))  # noqa: B010


def send_classes(function_class: Any, result: str, is_own_client: Callable[[Any], bool]) -> None:
    """Any argument may have such a type, so the classes follow each pickled function."""
    original = function_class.to_plan

    def to_plan(function: Any, client: Any) -> Any:
        if not is_own_client(client):
            return original(function, client)
        setattr(function, result, marked(getattr(function, result)))
        message = original(function, client)
        if classes:
            message.command += pickle.dumps({mark: cloudpickle.dumps(own) for mark, own in classes.items()})
        return message

    function_class.to_plan = to_plan


def received(responses: Iterable[Any]) -> Iterator[Any]:
    """The schema and the batches of an answer, with user-defined types in the place of their structs."""
    row = None
    for response in responses:
        if classes and isinstance(response, StructType):
            response = row = unmarked(response)
        elif row and isinstance(response, pyarrow.RecordBatch):
            columns = [rebuilt(column, field.dataType, unwrapped) for column, field in zip(response.columns, row)]
            response = pyarrow.RecordBatch.from_arrays(columns, response.schema.names)
        yield response


def is_user_type(kind: Any) -> bool:
    return isinstance(kind, UserDefinedType) and kind.scalaUDT() != VECTOR_CLASS


def mark_of(kind: Any) -> str:
    return f"udt:{type(kind).__module__}.{type(kind).__qualname__}"


def marked(kind: Any) -> Any:
    if not is_user_type(kind):
        return nested.with_parts(kind, marked)
    classes[mark_of(kind)] = type(kind)
    return StructType([StructField("value", marked(kind.sqlType())), StructField(mark_of(kind), NullType())])


def unmarked(kind: Any) -> Any:
    is_marked = isinstance(kind, StructType) and len(kind) == 2 and kind[1].name in classes
    return classes[kind[1].name]() if is_marked else nested.with_parts(kind, unmarked)


def wrapped(values: Any, kind: Any) -> Any:
    parts = [rebuilt(values, kind.sqlType(), wrapped), pyarrow.nulls(len(values))]
    return pyarrow.StructArray.from_arrays(parts, ["value", mark_of(kind)], mask=values.is_null())


def unwrapped(values: Any, kind: Any) -> Any:
    return rebuilt(values.flatten()[0], kind.sqlType(), unwrapped)


def rebuilt(values: Any, kind: Any, change: Callable[[Any, Any], Any]) -> Any:
    return nested.replace(values, kind, is_user_type, change)
