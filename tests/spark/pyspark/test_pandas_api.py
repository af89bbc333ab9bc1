"""The functions that only the pandas API on Spark calls, beside pandas."""
import pandas
import pytest
from pandas.testing import assert_frame_equal, assert_series_equal

FRAME = pandas.DataFrame({"key": [1, 1, 1, 2, 2, 2, 2], "n": [3, 3, 2**30 + 1, 2**30 + 1, 5, 2**30 + 3, -1],
                          "x": [None, 1.5, None, None, 6.0, 2.0, None]})


@pytest.fixture
def frame(spark):
    spark.conf.set("spark.sql.ansi.enabled", "false")
    import pyspark.pandas
    return pyspark.pandas.from_pandas(FRAME)


def test_products_are_exact_and_skip_missing_values_on_request(frame):
    assert_frame_equal(frame.groupby("key").prod().to_pandas().sort_index(), FRAME.groupby("key").prod())
    assert frame.x.prod() == 18.0
    assert pandas.isna(frame.x.prod(skipna=False))


def test_all_modes_are_found(frame):
    for dropna in (True, False):
        assert_frame_equal(frame.mode(dropna=dropna).to_pandas(), FRAME.mode(dropna=dropna), check_dtype=False)


def test_missing_values_are_interpolated(frame):
    for options in ({}, {"limit": 1, "limit_direction": "both"}):
        assert_series_equal(frame.x.interpolate(**options).to_pandas().sort_index(), FRAME.x.interpolate(**options))


def test_older_rows_weigh_less(frame):
    for ignore_na in (True, False):
        found, expected = (own.x.ewm(alpha=0.3, ignore_na=ignore_na).mean() for own in (frame, FRAME))
        assert_series_equal(found.to_pandas().sort_index(), expected)
