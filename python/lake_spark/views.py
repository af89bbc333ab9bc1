"""A DataFrame keeps the temporary views that it was made from, as in classic Spark. Edge.

Connect looks names up at each action. So once a view is replaced or dropped, its readers send its definition with their plans.
"""
from __future__ import annotations

import contextlib
import functools
import re
import threading
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any

from pyspark.errors import PySparkException
from pyspark.sql.connect import plan as plans
from pyspark.sql.connect import proto

from lake_spark import wire

# The field of `Relation`, which PySpark 3 lacks.
WITH_RELATIONS = 41
GAP = r"(?:\s|--[^\n]*\n|/\*(?:(?!\*/).)*\*/)"
VIEW_STATEMENT = re.compile(
    rf"{GAP}*(?:(?:(?P<create>CREATE){GAP}+(?P<replace>OR{GAP}+REPLACE{GAP}+)?TEMP(?:ORARY)?|ALTER){GAP}+VIEW"
    rf"|DROP{GAP}+(?:VIEW|TABLE)(?:{GAP}+IF{GAP}+EXISTS)?)"
    rf"{GAP}+(?P<name>`[^`]+`|\w+\b)(?!\.)(?:{GAP}+AS\b(?P<query>.*))?", re.IGNORECASE | re.DOTALL)
# Gathers the views that a plan reads by name, while it is serialized.
READ_VIEWS: ContextVar[set[View]] = ContextVar("read_views")


@dataclass(eq=False)
class View:
    name: str
    # The plan of a DataFrame, or the text of a query. As in Spark, a text follows the views that it names.
    definition: Any
    reads: set[View] = field(default_factory=set)
    is_current: bool = True


class BoundQuery(plans.LogicalPlan):
    """SQL or a table's name, with the views that its names meant when it was made."""

    def __init__(self, relation: Any, views: dict[View, Any]) -> None:
        super().__init__(None)
        self._relation, self._views = relation, views
        self._relation.common.plan_id = self._plan_id

    def _is_outdated(self, view: View) -> bool:
        READ_VIEWS.get(set()).add(view)
        inner = self._views[view]
        return not view.is_current or isinstance(view.definition, str) and any(map(inner._is_outdated, inner._views))

    def plan(self, session: Any) -> Any:
        references = [plans.SubqueryAlias(plan, view.name).plan(session) for view, plan in self._views.items() if self._is_outdated(view)]
        if not references:
            return self._relation
        for reference in references:
            # The gateway knows a cached plan by its bytes, which must be the same each time.
            reference.ClearField("common")
        relation = self._create_proto_relation()
        kind = self._relation.WhichOneof("rel_type")
        if kind == "read":
            relation.MergeFrom(references[0])
            return relation
        root = self._relation
        if kind == "with_relations":
            root, references = root.with_relations.root, [*root.with_relations.references, *references]
        relation.MergeFromString(wire.encode({WITH_RELATIONS: {1: proto.Relation(sql=root.sql), 2: references}}))
        return relation


class Views:
    """The temporary views of one session."""

    def __init__(self, client: Any) -> None:
        self._client = client
        self._current: dict[str, View] = {}
        self._persisted: dict[Any, set[View]] = {}
        self._lock = threading.RLock()
        # The names that functions of streams have for views of their own.
        self._reserved: set[str] = set()

    @contextlib.contextmanager
    def reserving(self, keys: list[str]) -> Iterator[None]:
        """Surrounds a statement of a stream's function, during which these names mean its own views."""
        with self._lock:
            self._reserved.update(keys)
            yield

    def using(self, statement: str) -> contextlib.AbstractContextManager[Any]:
        """Surrounds a statement, or the name of a table, which must not meet the views of a stream's function."""
        return self._lock if self._reserved and self._reserved & free_names(statement) else contextlib.nullcontext()

    def definition(self, name: str) -> Any:
        view = self._current.get(key_of(name))
        return view and view.definition

    def _add(self, view: View) -> None:
        self._current[key_of(view.name)] = view

    def persist(self, frame: Any, persist: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        with self._lock, gathering() as reads:
            persist(frame, *arguments, **options)
            frame._sc._cached_frames.add(frame)
            if reads:
                self._persisted[frame] = reads
        return frame

    def _keep_cached_rows(self, old: View) -> None:
        """The gateway would not find the cache of a plan that changes, so a checkpoint takes its place."""
        checkpoints = {}
        for frame in [frame for frame, reads in self._persisted.items() if old in reads]:
            del self._persisted[frame]
            # A frame that fails does so again if the program uses it.
            with contextlib.suppress(PySparkException):
                if frame.storageLevel.useMemory or frame.storageLevel.useDisk:
                    checkpoints[frame] = frame.localCheckpoint()._plan
        for frame in checkpoints:
            frame.unpersist()
        for frame, checkpoint in checkpoints.items():
            # Frames that were made from this one share the node, and columns refer to its number.
            frame._plan.plan = functools.partial(renumbered, checkpoint, frame._plan._plan_id)

    def create(self, name: str, plan: Any, replace: bool) -> None:
        view = View(name, plan)
        with self.removing(name):
            self._send(view, replace)
            self._add(view)

    def _send(self, view: View, replace: bool) -> None:
        with gathering() as view.reads:
            command = plans.CreateView(view.definition, view.name, is_global=False, replace=replace).command(self._client)
        self._client.execute_command(command)

    @contextlib.contextmanager
    def removing(self, name: str) -> Iterator[None]:
        """Surrounds a call that replaces or drops a view."""
        with self._lock:
            old = self._current.pop(key_of(name), None)
            if old is None:
                yield
                return
            try:
                self.outdate(old)
                yield
            except BaseException:
                old.is_current, self._current[key_of(name)] = True, old
                raise

    def outdate(self, old: View) -> None:
        with self._lock:
            self._keep_cached_rows(old)
            old.is_current = False
            for reader in [view for view in self._current.values() if old in view.reads]:
                self._detach(reader)

    def _detach(self, view: View) -> None:
        try:
            self._send(view, replace=True)
        except PySparkException:
            # Its files or tables are gone. That must neither stop the program, nor let the view give other rows.
            view.is_current = False
            del self._current[key_of(view.name)]
            self._client.execute_command(plans.SQL(f"DROP VIEW IF EXISTS `{key_of(view.name)}`").command(self._client))

    @contextlib.contextmanager
    def running(self, statement: str, has_parameters: bool) -> Iterator[None]:
        """Surrounds `spark.sql()`."""
        match = VIEW_STATEMENT.match(statement)
        with self.removing(match["name"]) if match else contextlib.nullcontext():
            yield
            if match and match["query"] and not has_parameters and "${" not in statement:
                self._add(View(match["name"].strip("`"), match["query"].rstrip("; \t\r\n")))

    def bind(self, plan: Any) -> Any:
        """The plan of `spark.sql()` or `spark.table()`."""
        if not self._current:
            return plan
        bound = self._bind(plan.plan(self._client), dict(self._current))
        return bound if bound._views else plan

    def _bind(self, relation: Any, known: dict[str, View]) -> BoundQuery:
        root = relation.with_relations.root if relation.WhichOneof("rel_type") == "with_relations" else relation
        # A column that is named like a view only adds a definition that nothing reads.
        names = [root.read.named_table.unparsed_identifier, *free_names(root.sql.query)]
        views = {}
        for key in sorted(known.keys() & map(key_of, names)):
            plan = known[key].definition
            if isinstance(plan, str):
                plan = self._bind(proto.Relation(sql=proto.SQL(query=plan)), {name: view for name, view in known.items() if name != key})
            views[known[key]] = plan
        return BoundQuery(relation, views)


@contextlib.contextmanager
def gathering() -> Iterator[set[View]]:
    token = READ_VIEWS.set(set())
    try:
        yield READ_VIEWS.get()
    finally:
        READ_VIEWS.reset(token)


def renumbered(plan: Any, plan_id: int, session: Any) -> Any:
    relation = plan.plan(session)
    relation.common.plan_id = plan_id
    return relation


def free_names(query: str) -> set[str]:
    """The words of a query, except the names that its outermost WITH has defined before."""
    tokens = re.findall(r"""--[^\n]*|/\*.*?\*/|'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|\.(?:`[^`]+`|\w+)|(`[^`]+`|\w+|[()])""", query, re.DOTALL)
    words = [key_of(token) for token in tokens if token]
    names, defined, pending, depth = set(), set(), "", 0
    for index, word in enumerate(words):
        depth += (word == "(") - (word == ")")
        if depth == 0 and words[index + 1:index + 3] == ["as", "("]:
            pending = word
        elif depth == 0 and word == ")":
            defined.add(pending)
        elif word not in defined:
            names.add(word)
    return names


def key_of(name: str) -> str:
    return name.strip("`").lower()
