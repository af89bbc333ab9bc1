"""The values that a plain function in Python gets and gives, with and without the converters of Spark's client."""
import datetime
import decimal
from typing import Any

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

VALUES: dict[str, Any] = {
    "boolean": True, "tinyint": -7, "int": 5, "bigint": 2**62 + 1, "float": 1.5, "double": 0.1, "string": "é",
    "date": datetime.date(2026, 3, 1), "decimal(9,2)": decimal.Decimal("1.20"), "timestamp_ntz": datetime.datetime(2026, 3, 1, 12),
    "array<int>": [1, None],
}


@pytest.mark.parametrize("kind", VALUES)
def test_a_value_and_null_arrive_and_return_as_they_are(spark: SparkSession, kind: str) -> None:
    frame = spark.createDataFrame([(0, VALUES[kind]), (1, None)], f"id int, value {kind}")
    same, shown = F.udf(lambda value: value, kind), F.udf(lambda number, value: repr((number, value)))
    found = frame.select("id", same("value"), shown("id", "value"), shown(value=F.col("value"), number=F.col("id")))
    assert sorted(map(tuple, found.collect())) == [(at, value, *[repr((at, value))] * 2) for at, value in enumerate([VALUES[kind], None])]


def test_other_values_become_strings_but_not_numbers(spark: SparkSession) -> None:
    mixed = F.udf(lambda number: ["a", True, 7, None][number])
    assert [row[1] for row in sorted(spark.range(4).select("id", mixed("id")).collect())] == ["a", "true", "7", None]
    with pytest.raises(PySparkException, match="Could not convert 'a'"):
        spark.range(1).select(F.udf(lambda _: "a", "long")("id")).collect()
