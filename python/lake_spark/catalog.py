"""`spark.catalog` as classic Spark has it."""
from __future__ import annotations

from typing import Any

from pyspark.sql.connect import catalog

from lake_spark.jvm import JavaCatalog


class Catalog(catalog.Catalog):
    @property
    def _jcatalog(self) -> JavaCatalog:
        return JavaCatalog(self)

    def createTable(self, tableName: str, *arguments: Any, **options: Any) -> Any:
        # The DataFrame of Connect would create the table again at each action.
        super().createTable(tableName, *arguments, **options)
        return self._sparkSession.table(tableName)

    def setCurrentDatabase(self, dbName: str) -> None:
        self._sparkSession._names.leave_schema()
        super().setCurrentDatabase(dbName)

    def dropTempView(self, viewName: str) -> bool:
        with self._sparkSession._views.removing(viewName):
            return super().dropTempView(viewName)
