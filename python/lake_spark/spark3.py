"""Calls that classic PySpark 3.5 has, and that its Connect client lacks or answers otherwise."""
from __future__ import annotations

import contextlib
import functools
import string
import uuid
import weakref
from collections.abc import Callable
from typing import Any

import grpc
from google.protobuf.unknown_fields import UnknownFieldSet
from google.protobuf.wrappers_pb2 import BytesValue
from pyspark.sql import Observation
from pyspark.sql.connect import expressions, functions, plan, proto
from pyspark.sql.connect.catalog import Catalog
from pyspark.sql.connect.client import SparkConnectClient
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.session import SparkSession as ConnectSession

from lake_spark import wire
from lake_spark.client import Client
from lake_spark.column_text import Printer
from lake_spark.jvm import JavaColumn, JavaDataFrame
from lake_spark.py4j_names import publish
from lake_spark.session import ARROW_SETTINGS, SparkSession

# Fields of `Command` and `ExecutePlanResponse` in the protocol of Spark 4.
CHECKPOINT_COMMAND, CHECKPOINT_RESULT = 14, 19
UNFORMATTED_SQL, UNNOTED_OBSERVE = SparkSession.sql, DataFrame.observe
# Those that wait for their first action, by the names in their plans.
observations: weakref.WeakValueDictionary[str, Any] = weakref.WeakValueDictionary()
NUMPY_COUNT, NUMPY_CATALOG_ANSWER, LITERAL_ITEM = DataFrame.count, vars(Catalog)["_execute_and_fetch"], Column.__getitem__
INITIALIZE_COLUMN = Column.__init__
INITIALIZE_FRAME: Any = DataFrame.__init__
MICROSECOND_PANDAS: Any = SparkConnectClient.to_pandas
INVOKE: Any = vars(functions).get("_invoke_function_over_columns")


def install() -> None:
    publish(functions.__name__, _invoke_function_over_columns=invoke)
    members: list[tuple[type, str, Any]] = [
        (DataFrame, "localCheckpoint", checkpoint),
        (DataFrame, "checkpoint", checkpoint),
        (SparkSession, "sql", sql),
        (DataFrame, "observe", observe),
        (Observation, "get", property(observed_values)),
        (Client, "_build_observed_metrics", note_observed),
        # Scalars of NumPy are no values for createDataFrame() or JSON.
        (DataFrame, "count", lambda frame: int(NUMPY_COUNT(frame))),
        (DataFrame, "cov", with_floats(DataFrame.cov)),
        (DataFrame, "corr", with_floats(DataFrame.corr)),
        (DataFrame, "approxQuantile", with_floats(DataFrame.approxQuantile)),
        (Client, "to_pandas", to_pandas),
        (Catalog, "_execute_and_fetch", lambda catalog, command: NUMPY_CATALOG_ANSWER(catalog, command).astype(object)),
        (Column, "__getitem__", get_item),
        (Column, "__repr__", lambda column: f"Column<'{Printer().text(column._expr)}'>"),
        *((kind, "__repr__", lambda node: Printer().text(node))
          for kind in (expressions.SQLExpression, expressions.CastExpression, expressions.LambdaFunction)),
        (Column, "__init__", initialize_column),
        (DataFrame, "__init__", initialize_frame),
        (DataFrame, "__getitem__", with_own_star(DataFrame.__getitem__)),
        # The client prints each plan for a log that is off, with a call for each step.
        (Client, "_proto_to_string", lambda *_: ""),
    ]
    for owner, name, member in members:
        setattr(owner, name, member)
    publish("pyspark.sql.types", _parse_datatype_string=parse_type)


def get_item(column: Any, key: Any) -> Any:
    return Column(expressions.UnresolvedExtractValue(column._expr, key._expr)) if isinstance(key, Column) else LITERAL_ITEM(column, key)


def initialize_column(column: Any, expr: Any) -> None:
    """Subclasses are made of another column's `_jc`."""
    INITIALIZE_COLUMN(column, expr._expression if isinstance(expr, JavaColumn) else expr)


def initialize_frame(frame: Any, session: Any, schema: Any = None) -> None:
    """Also takes `DataFrame(other._jdf, spark)`."""
    if isinstance(session, JavaDataFrame):
        INITIALIZE_FRAME(frame, session._frame._session)
        frame._plan = session._frame._plan
    else:
        INITIALIZE_FRAME(frame, session, schema)


def with_own_star(get_column: Callable[[Any, Any], Any]) -> Callable[[Any, Any], Any]:
    def get(frame: Any, item: Any) -> Any:
        is_star = isinstance(item, str) and item == "*" and isinstance(frame._session, SparkSession)
        return Column(StarOfFrame(frame._plan._plan_id)) if is_star else get_column(frame, item)

    return get


class StarOfFrame(expressions.UnresolvedStar):
    """`df["*"]`, which Connect would take for all columns of a join."""

    def __init__(self, plan_id: int) -> None:
        super().__init__(None)
        self._frame = plan_id

    def to_plan(self, session: Any) -> Any:
        star = super().to_plan(session)
        # Field 2 is `plan_id` in the protocol of Spark 4.
        star.unresolved_star.MergeFromString(wire.encode({2: self._frame}))
        return star


def with_floats(statistic: Callable[..., Any]) -> Callable[..., Any]:
    def plain(value: Any) -> Any:
        return [plain(item) for item in value] if isinstance(value, list) else float(value)

    return functools.wraps(statistic)(lambda *arguments, **options: plain(statistic(*arguments, **options)))


def to_pandas(client: Any, query: Any) -> Any:
    """Without Arrow, times have nanoseconds, which `astype("int64")` shows."""
    frame = MICROSECOND_PANDAS(client, query)
    if any((client.chosen.get(key) or "").lower() == "true" for key in ARROW_SETTINGS):
        return frame
    for at, kind in enumerate(frame.dtypes):
        if str(kind) in ("datetime64[us]", "timedelta64[us]"):
            # Years that do not fit stay as they are.
            with contextlib.suppress(ValueError):
                frame.isetitem(at, frame.iloc[:, at].dt.as_unit("ns"))
    return frame


def checkpoint(frame: Any, eager: bool = True) -> Any:
    client = frame.sparkSession.client
    request = client._execute_plan_request_with_metadata()
    request.plan.command.MergeFromString(wire.encode({CHECKPOINT_COMMAND: {1: frame._plan.plan(client), 2: True, 3: eager}}))
    try:
        responses = list(client._stub.ExecutePlan(request, metadata=client._builder.metadata()))
    except grpc.RpcError as error:
        client._handle_rpc_error(error)
    result, = (field.data for response in responses for field in UnknownFieldSet(response) if field.field_number == CHECKPOINT_RESULT)
    # The result has the relation in field 1, where BytesValue has its bytes.
    relation = proto.CachedRemoteRelation.FromString(BytesValue.FromString(result).value)
    cached_relation: Any = plan.CachedRemoteRelation
    return frame.withPlan(cached_relation(relation.relation_id), frame.sparkSession)


def sql(session: SparkSession, sqlQuery: str, args: Any = None, **kwargs: Any) -> Any:
    return UNFORMATTED_SQL(session, SqlFormatter().format(sqlQuery, **kwargs) if kwargs else sqlQuery, args)


class SqlFormatter(string.Formatter):
    """Fills in `spark.sql("SELECT * FROM {frame}", frame=…)`."""

    def format_field(self, value: Any, format_spec: str) -> str:
        if isinstance(value, DataFrame):
            # The view must stay, because each action resolves the query again.
            name = f"_pyspark_{uuid.uuid4().hex}"
            value.createTempView(name)
            return name
        if isinstance(value, Column):
            if not hasattr(value._expr, "_unparsed_identifier"):
                raise ValueError(f"{value} is no plain column: write the expression into the SQL text")
            return value._expr._unparsed_identifier
        if isinstance(value, str):
            return "'" + value.replace("\\", "\\\\").replace("'", "\\'") + "'"
        return format(value, format_spec)


def parse_type(text: str) -> Any:
    return ConnectSession.active().client._analyze(method="ddl_parse", ddl_string=text).parsed


def observe(frame: Any, observation: Any, *metrics: Any) -> Any:
    observed: Any = UNNOTED_OBSERVE(frame, observation, *metrics)
    if isinstance(observation, Observation):
        assert not hasattr(observation, "_keys"), "an Observation can be used with a DataFrame only once"
        # The protocol of Spark 3 has the values without their names.
        vars(observation).update(_keys=frame.agg(*metrics).columns, _values=[])
        observed._plan._name = uuid.uuid4().hex
        observations[observed._plan._name] = observation
    return observed


def note_observed(client: Any, metrics: Any) -> Any:
    for one in metrics:
        if (observation := observations.pop(one.name, None)) is not None:
            observation._values = [expressions.LiteralExpression._to_value(value) for value in one.values]
    return vars(SparkConnectClient)["_build_observed_metrics"](client, metrics)


def observed_values(observation: Any) -> dict[str, Any]:
    assert hasattr(observation, "_keys"), "call DataFrame.observe"
    return dict(zip(observation._keys, observation._values))


def invoke(name: str, *columns: Any) -> Any:
    """`interpolate()` of the pandas API has a function of its own for this, which Spark 4 dropped."""
    return INVOKE("last", *columns, functions.lit(True)) if name == "last_non_null" else INVOKE(name, *columns)
