"""Each batch of a stream has the rows that it has in Apache Spark, which stream_cases.json records."""
import json

import pytest
from stream_cases import ANSWERS, CASES, answer

EXPECTED = json.loads(ANSWERS.read_text())


@pytest.fixture(scope="module")
def session(tmp_path_factory):
    from pyspark.sql import SparkSession

    warehouse = str(tmp_path_factory.mktemp("warehouse"))
    with SparkSession.builder.master("local[2]").config("spark.sql.warehouse.dir", warehouse).create() as spark:
        yield spark


@pytest.mark.parametrize("name", CASES)
def test_batches_are_those_of_spark(session, tmp_path, name):
    assert answer(CASES[name], session, tmp_path) == EXPECTED[name]
