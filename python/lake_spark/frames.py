"""What classic Spark knows about a step of a DataFrame, and Connect does not send. Edge: reads the stack."""
from __future__ import annotations

import linecache
import os
import re
import sys
from collections.abc import Callable
from typing import Any

import pyspark
from pyspark.errors import utils as error_utils
from pyspark.sql.connect import plan as plans
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.dataframe import DataFrame

from lake_spark.failure import MAY_HAVE_SECRET
from lake_spark.views import BoundQuery, key_of

LIBRARIES = tuple(os.path.dirname(file) + os.sep for file in (pyspark.__file__, __file__))
# A source that may have the columns of any other, as a checkpoint does.
UNKNOWN = "?"
NEW_ROWS = {"CachedLocalRelation", "ChunkedCachedLocalRelation", "DataSource", "LocalRelation", "Range"}
TABLE_NAME = re.compile(r"\b(?:FROM|JOIN|TABLE)\s+(?!VALUES\b|range\s*\()([\w.`]+)", re.IGNORECASE)


def send_call_sites(plan_class: Any) -> None:
    """A mistake is found at the action, whose traceback does not have the line of its step."""
    initialize, create = plan_class.__init__, plan_class._create_proto_relation

    def with_call_site(plan: Any, *arguments: Any, **options: Any) -> None:
        initialize(plan, *arguments, **options)
        plan._call_site = call_site()

    def create_relation(plan: Any) -> Any:
        relation = create(plan)
        relation.common.source_info = getattr(plan, "_call_site", "")
        return relation

    plan_class.__init__, plan_class._create_proto_relation = with_call_site, create_relation
    # For columns PySpark 4 finds the line itself, but would stop in this package.
    vars(error_utils)["_capture_call_site"] = lambda *_: call_site()


def call_site() -> str:
    caller = sys._getframe()
    while caller.f_back and caller.f_code.co_filename.startswith(LIBRARIES):
        caller = caller.f_back
    return f"{caller.f_code.co_filename}:{caller.f_lineno}".encode(errors="replace").decode()


def site_tag() -> str:
    """By this tag the pages of a run name the line of an action. All who may see runs see them, so a line that may have a secret is left out."""
    site = call_site()
    file, _, number = site.rpartition(":")
    code = linecache.getline(file, int(number) if number.isdigit() else 0).strip()
    shown = "" if MAY_HAVE_SECRET.search(code) else code.encode(errors="replace").decode()
    is_beside_program = os.path.dirname(os.path.abspath(file)) == os.path.dirname(os.path.abspath(sys.argv[0] if sys.argv else ""))
    return f"lake.site={os.sep.join(site.split(os.sep)[-1 if is_beside_program else -2:])}\n{shown}"


def drop(frame: Any, original: Callable[..., Any], *columns: Any) -> Any:
    """A column of an unrelated DataFrame drops nothing. The gateway would find it by its name."""
    def is_unrelated(column: Any) -> bool:
        theirs = getattr(column._expr, "_sources", {UNKNOWN}) if isinstance(column, Column) else {UNKNOWN}
        return UNKNOWN not in theirs and sources(frame._plan).isdisjoint({UNKNOWN, *theirs})

    related = [column for column in columns if not is_unrelated(column)]
    return original(frame, *related) if related else frame.select("*")


def with_sources(get_column: Callable[[DataFrame, Any], Any]) -> Callable[[DataFrame, Any], Any]:
    """Makes `df.name` or `df["name"]` note what its DataFrame reads."""
    def get(frame: DataFrame, name: Any) -> Any:
        column = get_column(frame, name)
        if isinstance(column, Column):
            vars(column._expr)["_sources"] = sources(frame._plan)
        return column

    return get


def sources(root: Any) -> frozenset[int | str]:
    """The numbers of a plan's leaves, and the names of its tables. It may have thousands of steps, so this does not call itself."""
    pending = [root]
    while pending:
        plan = pending.pop()
        if hasattr(plan, "_sources"):
            continue
        views = plan._views.values() if isinstance(plan, BoundQuery) else ()
        members = [*vars(plan).values(), *getattr(plan, "_references", ()), *views]
        inputs = [member for member in members if isinstance(member, plans.LogicalPlan)]
        if missing := [each for each in inputs if not hasattr(each, "_sources")]:
            pending += [plan, *missing]
        else:
            own = getattr(plan, "_tables", [] if inputs else [plan._plan_id if type(plan).__name__ in NEW_ROWS else UNKNOWN])
            plan._sources = frozenset(own).union(*(vars(each)["_sources"] for each in inputs))
    return frozenset(root._sources)


def note_tables(plan: Any, relation: Any) -> None:
    """Two reads of a table or view have the same columns. `plan` is that of `spark.sql()` or `spark.table()`."""
    table = relation.read.named_table.unparsed_identifier
    names = [table] if table else TABLE_NAME.findall(relation.sql.query)
    if names:
        # Columns follow commas, too. A name too many leaves the decision to the gateway.
        names += re.findall(r",\s*([\w.`]+)", relation.sql.query)
    is_known = relation.WhichOneof("rel_type") != "with_relations" and not any("global_temp" in name.lower() for name in names)
    plan._tables = [plan._plan_id, *(key_of(name.split(".")[-1]) for name in names)] if is_known else [UNKNOWN]
