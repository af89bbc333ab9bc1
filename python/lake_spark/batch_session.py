"""The session of a function of `foreachBatch`. Edge.

Spark gives each query a copy of the session, so that its temporary views meet no others. Here all share one session of the gateway,
which has a query's views only for as long as a statement names them.
"""
from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql.connect.client.core import ConfigResult
from pyspark.sql.connect.conf import RuntimeConf

from lake_spark.catalog import Catalog
from lake_spark.client import Client
from lake_spark.errors import unsupported
from lake_spark.session import SparkSession
from lake_spark.views import GAP, VIEW_STATEMENT, free_names, key_of

VERB = re.compile(rf"{GAP}*(?P<verb>\w+){GAP}+(?P<replaces>OR\b)?", re.IGNORECASE | re.DOTALL)
SET_STATEMENT = re.compile(rf"{GAP}*SET{GAP}+`?(?P<key>[\w.]+)`?\s*=\s*(?P<value>.*?)[;\s]*", re.IGNORECASE | re.DOTALL)
# Settings that may change the results of the program's other statements.
SQL_SETTING = re.compile(r"spark\.sql\.(?!shuffle\.|adaptive\.|autoBroadcast|broadcast|execution\.)")
# Settings of writes that a query has for itself. They travel with each of its statements.
QUERY_SETTING = re.compile(r"spark\.databricks\.delta\.(write\.txn|commitInfo\.|schema\.autoMerge|replaceWhere\.|retentionDuration)")


class BatchViews:
    """Those of the program, and in front of them those that the function has made."""

    def __init__(self, program: Any) -> None:
        self._program = program
        # The plan of a DataFrame, or the text of a query.
        self.own: dict[str, Any] = {}

    def __getattr__(self, name: str) -> Any:
        return getattr(self._program._views, name)

    def create(self, name: str, definition: Any, replace: bool) -> None:
        if key_of(name) in self.own and not replace:
            raise AnalysisException(f"[TEMP_TABLE_OR_VIEW_ALREADY_EXISTS] the temporary view '{name}' exists: replace it")
        self.own[key_of(name)] = definition

    @contextlib.contextmanager
    def using(self, statement: str) -> Iterator[None]:
        with contextlib.ExitStack() as installed:
            if needed := self._needed(statement, frozenset()):
                installed.enter_context(self._program._views.reserving(needed))
            else:
                installed.enter_context(self._program._views.using(statement))
            for key in dict.fromkeys(needed):
                installed.enter_context(self._installed(key))
            yield

    def _needed(self, statement: str, readers: frozenset[str]) -> list[str]:
        """Each comes after those that it reads."""
        keys = []
        for key in sorted((self.own.keys() & free_names(statement)) - readers):
            text = self.own[key] if isinstance(self.own[key], str) else ""
            keys += [*self._needed(text, readers | {key}), key]
        return keys

    @contextlib.contextmanager
    def _installed(self, key: str) -> Iterator[None]:
        program, hidden = self._program, self._program._views.definition(key)
        program._names.before_shadowing(key)
        self._define(key, self.own[key])
        try:
            yield
        finally:
            if hidden is None:
                program.catalog.dropTempView(key)
            else:
                self._define(key, hidden)

    def _define(self, key: str, definition: Any) -> None:
        if isinstance(definition, str):
            self._program.sql(f"CREATE OR REPLACE TEMP VIEW `{key}` AS {definition}")
        else:
            self._program._views.create(key, definition, replace=True)


class BatchCatalog(Catalog):
    def dropTempView(self, viewName: str) -> bool:
        return self._sparkSession._views.own.pop(key_of(viewName), None) is not None

    def tableExists(self, tableName: str, dbName: str | None = None) -> bool:
        return (dbName is None and key_of(tableName) in self._sparkSession._views.own) or super().tableExists(tableName, dbName)


class BatchClient(Client):
    """Shares all state with the program's client, but for the settings of one query."""

    __slots__ = ("query_settings",)

    def __init__(self, program: Any) -> None:
        self.__dict__ = program.__dict__
        self.query_settings: dict[str, str | None] = dict(getattr(program, "query_settings", {}))

    def _execute_plan_request_with_metadata(self, *arguments: Any, **options: Any) -> Any:
        request = super()._execute_plan_request_with_metadata(*arguments, **options)
        for key, value in list(self.query_settings.items()):
            request.tags.append(f"lake-setting:{key}" if value is None else f"lake-setting:{key}={value}")
        return request

    def config(self, operation: Any) -> Any:
        changes = {pair.key: pair.value for pair in operation.set.pairs} | dict.fromkeys(operation.unset.keys)
        if changes and all(map(QUERY_SETTING.match, changes)):
            self.query_settings.update(changes)
            return ConfigResult([], [])
        defaults = {pair.key: pair.value if pair.HasField("value") else None for pair in operation.get_with_default.pairs}
        defaults |= dict.fromkeys([*operation.get.keys, *operation.get_option.keys])
        if defaults and defaults.keys() <= self.query_settings.keys():
            values = defaults | {key: value for key, value in self.query_settings.items() if value is not None}
            return ConfigResult([(key, values[key]) for key in defaults], [])
        return super().config(operation)


class BatchConf(RuntimeConf):
    def set(self, key: str, value: Any) -> None:
        if SQL_SETTING.match(key) and str(self.get(key, None)).lower() != str(value).lower():
            raise unsupported(f"the setting {key} for the session of a batch only", "set it on the program's session, before start()")
        super().set(key, value)


class BatchSession(SparkSession):
    _views: Any

    @classmethod
    def of_query(cls, session: Any) -> BatchSession:
        copy = object.__new__(cls)
        copy.__dict__.update(session.__dict__)
        copy._client = BatchClient(session._client)
        copy._views = BatchViews(getattr(session._views, "_program", session))
        return copy

    @property
    def catalog(self) -> Catalog:
        return BatchCatalog(self)

    @property
    def conf(self) -> RuntimeConf:
        return BatchConf(self._client)

    def sql(self, sqlQuery: str, args: Any = None, **kwargs: Any) -> Any:
        if (setting := SET_STATEMENT.fullmatch(sqlQuery)) and QUERY_SETTING.match(setting["key"]):
            self.conf.set(setting["key"], setting["value"])
            return self.createDataFrame([(setting["key"], setting["value"])], "key string, value string")
        view, start = VIEW_STATEMENT.match(sqlQuery), VERB.match(sqlQuery)
        verb = start["verb"].upper() if view and start else ""
        if view and start and verb == "CREATE" and view["query"] and not (args or kwargs):
            self._views.create(view["name"], view["query"].rstrip("; \t\r\n"), replace=bool(start["replaces"]))
        elif not (view and verb == "DROP" and self.catalog.dropTempView(view["name"])):
            return super().sql(sqlQuery, args, **kwargs)
        return self.range(0).drop("id")
