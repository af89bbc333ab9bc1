"""Stand-ins for a Spark session and its data frames. They write queries, whose answers are wanted when an example shows them."""
import dataclasses
import datetime
import re
from collections.abc import Callable, Iterable
from typing import Any

from expressions import GENERATORS, NotInSql, constant, name, sql
from printed import Table, show
from pyspark.sql import Column, Row, types
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.functions import col

# Delta tables refuse other names of columns.
PLAIN = re.compile(r"[^\s,;{}()=]+")
LARGE = 100


@dataclasses.dataclass(frozen=True)
class Query:
    text: str
    time_zone: str
    # Names of its columns, unless a `*` has them.
    columns: tuple[str, ...] | None


@dataclasses.dataclass
class Item:
    """A column of a query: what it is, its name in Spark, and the one that it has here."""

    text: str
    spark: str | None
    name: str | None

    def __str__(self) -> str:
        return f"{self.text} AS {name(self.name)}" if self.name else self.text


class Conf:
    def __init__(self) -> None:
        self.values = {"spark.sql.session.timeZone": "UTC"}

    def get(self, key: str, default: str | None = None) -> str | None:
        return self.values.get(key, default)

    def set(self, key: str, value: Any) -> None:
        if value is not None:
            self.values[key] = str(value)

    def unset(self, key: str) -> None:
        self.values = Conf().values | {other: value for other, value in self.values.items() if other != key}


class Session:
    def __init__(self, ask: Callable[[Query], Table]) -> None:
        self.ask = ask
        self.conf = Conf()
        self.is_ordered = False

    def createDataFrame(self, rows: Any, schema: Any = None) -> "Frame":
        rows = [as_row(row) for row in rows]
        fields = fields_of(rows, schema)
        values = ", ".join("(" + ", ".join(constant(value, kind) for value, (_, kind) in zip(row.values(), fields)) + ")"
                           for row in rows)
        names = [field for field, _ in fields]
        return Frame(self, f"SELECT * FROM VALUES {values} AS t({', '.join(map(name, names))})",
                     [Item(name(field), field, field) for field in names])

    def range(self, start: int, end: int | None = None, step: int = 1, numPartitions: int | None = None) -> "Frame":
        numbers = range(start, end, step) if end is not None else range(0, start, step)
        if len(numbers) > LARGE:
            text = f"SELECT explode(sequence({numbers[0]}L, {numbers[-1]}L, {step}L)) AS id"
        else:
            text = f"SELECT * FROM VALUES {', '.join(f'({number}L)' for number in numbers)} AS t(id)"
        return Frame(self, text, [Item("`id`", "id", "id")])

    def sql(self, text: str) -> "Frame":
        columns = re.search(r"VALUES.* AS \w+\(([\w\s,]+)\)\s*$", text, re.DOTALL | re.IGNORECASE)
        if not columns:
            return Frame(self, text, None)
        return Frame(self, text, [Item(name(word), word, word) for word in map(str.strip, columns[1].split(","))])

    def __getattr__(self, attribute: str) -> Any:
        raise NotInSql(f"spark.{attribute}")


class Frame:
    """A query. `items` are its columns, or `None` where only a server knows them. The client takes it for one of its own."""

    __class__ = DataFrame  # type: ignore[assignment]

    def __init__(self, session: Session, text: str, items: list[Item] | None, is_ordered: bool = False) -> None:
        self.session, self.text, self.items, self.is_ordered = session, text, items, is_ordered

    def __getattr__(self, attribute: str) -> Any:
        if attribute.startswith("_") or self.items is not None and attribute not in [item.spark for item in self.items]:
            raise NotInSql(f"DataFrame.{attribute}")
        return col(attribute)

    def __getitem__(self, column: str) -> Any:
        return col(column)

    def select(self, *columns: Any) -> "Frame":
        items = self.numbered(columns)
        return self.then(f"SELECT {', '.join(map(str, items))} FROM ({self.text})", items)

    def withColumn(self, column: str, value: Any) -> "Frame":
        names = [item.spark for item in self.items or []]
        if column not in names:
            return self.select("*", value.alias(column))
        return self.select(*[value.alias(column) if other == column else col(other or "") for other in names])

    def agg(self, *columns: Any) -> "Frame":
        return self.select(*columns)

    def groupBy(self, *keys: Any) -> "Groups":
        return Groups(self, keys, "{}")

    groupby = groupBy

    def cube(self, *keys: Any) -> "Groups":
        return Groups(self, keys, "CUBE ({})")

    def sort(self, *columns: Any) -> "Frame":
        orders = ", ".join(self.column(column) for column in columns)
        return Frame(self.session, f"SELECT * FROM ({self.text}) ORDER BY {orders}", self.items, is_ordered=True)

    orderBy = sort

    def join(self, other: "Frame", condition: Any) -> "Frame":
        items = [*self.items, *other.items] if self.items is not None and other.items is not None else None
        return self.then(f"SELECT * FROM ({self.text}) JOIN ({other.text}) ON {self.column(condition)}", items)

    def union(self, other: "Frame") -> "Frame":
        return self.then(f"{self.text} UNION ALL {other.text}", self.items)

    def then(self, text: str, items: list[Item] | None) -> "Frame":
        is_known = items is not None and all(item.name for item in items)
        return Frame(self.session, text, [Item(name(item.name), item.spark, item.name) for item in items or [] if item.name]
                     if is_known else None)

    def column(self, column: Any) -> str:
        """The text of a column, with the names that columns have here."""
        text = sql(as_column(column).to_plan(None))
        for item in self.items or []:
            if item.spark and item.spark != item.name:
                text = text.replace(name(item.spark), name(item.name or ""))
        return text

    def numbered(self, columns: Iterable[Any]) -> list[Item]:
        """The columns of a SELECT, each with a name of its own."""
        items: list[Item] = []
        for column in flat(columns):
            plan = as_column(column).to_plan(None)
            kind = plan.WhichOneof("expr_type")
            if kind == "unresolved_star" and not plan.unresolved_star.unparsed_target and self.items is not None:
                items += [Item(item.text, item.spark, item.name) for item in self.items]
                continue
            text, spark = self.column(column), repr(as_column(column))[8:-2]
            if kind == "alias" and len(plan.alias.name) == 1:
                spark = plan.alias.name[0]
                items.append(Item(text.removesuffix(f" AS {name(spark)}"), spark, spark))
            elif kind in ("alias", "unresolved_star") or plan.unresolved_function.function_name in GENERATORS:
                items.append(Item(text, None, None))
            else:
                spark = plan.unresolved_function.function_name if "window(" in spark else spark
                items.append(Item(text, spark, spark))
        taken: set[str] = set()
        for number, item in enumerate(items):
            if item.name is not None and (not PLAIN.fullmatch(item.name) or item.name.lower() in taken):
                item.name = f"v{number}"
            taken.add((item.name or "").lower())
        return items

    def answer(self) -> Table:
        columns = None if self.items is None else tuple(item.name or "" for item in self.items)
        zone = self.session.conf.values["spark.sql.session.timeZone"]
        table = self.session.ask(Query(self.text, zone, columns))
        self.session.is_ordered = self.is_ordered
        return table if self.items is None else table.named([item.spark or "" for item in self.items])

    def show(self, n: int = 20, truncate: bool | int = True) -> None:
        print(show(self.answer(), n, 20 if truncate is True else int(truncate), self.session.conf.values))

    def collect(self) -> list[Any]:
        table = self.answer()
        return [Row(*table.names)(*map(local, row)) for row in table.rows]

    def first(self) -> Any:
        return self.collect()[0]

    head = first

    def count(self) -> int:
        return len(self.answer().rows)

    def hint(self, *_: Any) -> "Frame":
        return self

    def printSchema(self) -> None:
        print(self.answer().schema())

    def __repr__(self) -> str:
        return f"DataFrame[{self.answer().types()}]"


class Groups:
    def __init__(self, frame: Frame, keys: Iterable[Any], grouping: str) -> None:
        self.frame, self.keys, self.grouping = frame, list(flat(keys)), grouping

    def agg(self, *columns: Any) -> Frame:
        items = self.frame.numbered([*self.keys, *columns])
        keys = ", ".join(item.text for item in items[:len(self.keys)])
        text = f"SELECT {', '.join(map(str, items))} FROM ({self.frame.text}) GROUP BY {self.grouping.format(keys)}"
        return self.frame.then(text, items)


def local(item: Any) -> Any:
    """The client gives instants without a zone, in that of its process."""
    return item.astimezone().replace(tzinfo=None) if isinstance(item, datetime.datetime) and item.tzinfo else item


def flat(columns: Iterable[Any]) -> Iterable[Any]:
    for column in columns:
        yield from column if isinstance(column, (list, tuple)) else [column]


def as_column(column: Any) -> Any:
    return column if isinstance(column, Column) else col(column)


def as_row(row: Any) -> dict[str, Any]:
    if isinstance(row, dict):
        return row
    if isinstance(row, Row) and hasattr(row, "__fields__"):
        return dict(zip(row.__fields__, row))
    if isinstance(row, (list, tuple)):
        return {f"_{number}": value for number, value in enumerate(row, 1)}
    return {"value": row}


def fields_of(rows: list[dict[str, Any]], schema: Any) -> list[tuple[str, Any]]:
    """Names and types of columns, as the client finds them."""
    if isinstance(schema, types.StructType):
        return [(field.name, field.dataType) for field in schema.fields]
    if isinstance(schema, str):
        return declared(schema)
    kinds: list[Any] = [types.NullType()] * len(rows[0])
    for row in rows:
        kinds = [types._merge_type(kind, types._infer_type(value)) for kind, value in zip(kinds, row.values())]
    return list(zip(schema or rows[0], kinds))


def declared(schema: str) -> list[tuple[str, Any]]:
    """The columns of `int`, `a int, b string` or `struct<a:int,b:string>`."""
    body = re.fullmatch(r"struct<(.*)>", schema)
    fields = []
    for field in re.split(r",(?![^(]*\))", body[1] if body else schema):
        column, _, kind = re.sub(r"\s*:\s*|\s+", " ", field.strip(), count=1).rpartition(" ") if "(" not in field \
            else field.strip().partition(" ")
        fields.append((column or "value", kind_named(kind)))
    return fields


def kind_named(kind: str) -> Any:
    if digits := re.fullmatch(r"decimal\((\d+),\s*(\d+)\)", kind, re.IGNORECASE):
        return types.DecimalType(int(digits[1]), int(digits[2]))
    return {"int": types.IntegerType, "float": types.FloatType, "double": types.DoubleType, "string": types.StringType,
            "binary": types.BinaryType}[kind.lower()]()
