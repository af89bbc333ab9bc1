"""A DataFrame keeps the schema that was current when it was made, and refuses a global view that was replaced. Edge."""
from __future__ import annotations

import contextlib
import functools
import re
from collections.abc import Callable, Iterator
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql.connect import plan as plans
from pyspark.sql.connect import proto

from lake_spark import wire
from lake_spark.errors import unsupported
from lake_spark.frames import note_tables
from lake_spark.views import GAP, READ_VIEWS, WITH_RELATIONS, View, free_names, key_of

USE = re.compile(rf"{GAP}*USE\b", re.IGNORECASE | re.DOTALL)
GLOBAL_NAME = re.compile(r"\bglobal_temp`?\s*\.\s*(`[^`]+`|\w+)", re.IGNORECASE)
GLOBAL_STATEMENT = re.compile(
    rf"{GAP}*(?:CREATE{GAP}+(?:OR{GAP}+REPLACE{GAP}+)?GLOBAL{GAP}+TEMP(?:ORARY)?{GAP}+VIEW{GAP}+|ALTER{GAP}+VIEW{GAP}+`?global_temp`?\.)"
    r"(`[^`]+`|\w+)", re.IGNORECASE | re.DOTALL)


class Names:
    def __init__(self, session: Any) -> None:
        self._session = session
        # By name, what frames have read since the last USE. A table's definition becomes its full name at the next one.
        self._tables: dict[str, View] = {}
        self._global_views: dict[str, View] = {}
        # A checkpoint is dropped with the last plan that reads it.
        self._global_plans: dict[str, Any] = {}

    @contextlib.contextmanager
    def running(self, statement: str) -> Iterator[None]:
        """Surrounds `spark.sql()`."""
        if USE.match(statement):
            self.leave_schema()
        yield
        if match := GLOBAL_STATEMENT.match(statement):
            self._outdate(match[1])

    def before_shadowing(self, name: str) -> None:
        """A view gets this name for a while. Frames that have read a table by it keep that."""
        if key_of(name) in self._tables:
            self.leave_schema()

    def leave_schema(self) -> None:
        if not self._tables:
            return
        tables, self._tables = self._tables, {}
        # The schema may have been dropped.
        rows = []
        with contextlib.suppress(AnalysisException):
            rows = self._session.sql("SHOW TABLES").collect()
        for schema, name, is_temporary in rows:
            if not is_temporary and (table := tables.get(key_of(name))):
                table.definition = f"`{schema}`.`{name}`"
                self._session._views.outdate(table)

    def create_global_view(self, plan: Any, name: str, replace: bool) -> None:
        client = self._session._client
        client.execute_command(plans.CreateView(plan, name, is_global=True, replace=replace).command(client))
        self._outdate(name)
        self._global_plans[key_of(name)] = plan

    def _outdate(self, name: str) -> None:
        if view := self._global_views.pop(key_of(name), None):
            view.is_current = False

    def bind(self, plan: Any) -> Any:
        """The plan of `spark.sql()` or `spark.table()`."""
        relation = plan.plan(self._session._client)
        root = relation.with_relations.root if relation.WhichOneof("rel_type") == "with_relations" else relation
        table, query = root.read.named_table.unparsed_identifier, root.sql.query
        names = {key_of(table), *free_names(query)} - self._session._views._current.keys()
        tables = [self._tables.setdefault(name, View(name, None)) for name in sorted(names) if name]
        views = [self._global_views.setdefault(key_of(name), View(name, None)) for name in GLOBAL_NAME.findall(table or query)]
        plan = self._session._views.bind(plan)
        note_tables(plan, relation)
        plan.plan = functools.partial(qualified, plan.plan, tables, views)
        return plan


def qualified(serialize: Callable[[Any], Any], tables: list[View], global_views: list[View], session: Any) -> Any:
    for view in global_views:
        if not view.is_current:
            raise unsupported(f"a DataFrame that was made before global_temp.{view.name} was replaced", "use a temporary view, or another name")
    READ_VIEWS.get(set()).update(tables)
    outdated = [table for table in tables if not table.is_current]
    if not outdated:
        return serialize(session)
    relation = proto.Relation()
    relation.CopyFrom(serialize(session))
    if relation.HasField("read"):
        relation.read.named_table.unparsed_identifier = outdated[0].definition
        return relation
    references = [proto.Relation() for _ in outdated]
    for reference, table in zip(references, outdated):
        reference.subquery_alias.alias = table.name
        reference.subquery_alias.input.read.named_table.unparsed_identifier = table.definition
    fields: dict[int, Any] = {2: references}
    if relation.HasField("sql"):
        fields[1] = proto.Relation(sql=relation.sql)
        relation.ClearField("sql")
    relation.MergeFromString(wire.encode({WITH_RELATIONS: fields}))
    return relation
