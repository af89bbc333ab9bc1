"""Timestamps lose their nanoseconds, and keep all other digits. Spark refuses such files, so the answers are those of pandas."""
import pandas
import pyarrow
import pyarrow.parquet
import pytest

TIMES = pandas.to_datetime([-1, -1_000, -1_001, 999, 1_700_000_000_000_000_999], unit="ns")
EXPECTED = list(TIMES.floor("us").to_pydatetime())


@pytest.mark.parametrize("format", ["parquet", "delta"])
def test_parquet_files_are_read_and_filtered_by_microseconds(spark, tmp_path, format):
    times = pyarrow.array(TIMES)
    rows = {"n": range(len(times)), "t": times, "s": pyarrow.StructArray.from_arrays([times], ["t"]),
            "a": pyarrow.ListArray.from_arrays(range(len(times) + 1), times),
            "large": pyarrow.LargeListArray.from_arrays(range(len(times) + 1), times)}
    (tmp_path / "times").mkdir()
    pyarrow.parquet.write_table(pyarrow.table(rows), tmp_path / "times/0.parquet", row_group_size=1)
    if format == "delta":
        spark.sql(f"CONVERT TO DELTA parquet.`{tmp_path}/times`")
    frame = spark.read.load("times", format)
    assert frame.orderBy("n").selectExpr("t", "s.t", "a[0]", "large[0]").collect() == [(time,) * 4 for time in EXPECTED]
    for time in set(EXPECTED):
        for column in ("t", "s.t"):
            counts = [frame.where(f"{column} {sign} TIMESTAMP_NTZ '{time}'").count() for sign in ("=", "<", "<=")]
            earlier = sum(other < time for other in EXPECTED)
            assert counts == [EXPECTED.count(time), earlier, earlier + EXPECTED.count(time)]


def test_a_declared_number_has_all_nanoseconds(spark, tmp_path):
    pyarrow.parquet.write_table(pyarrow.table({"t": TIMES}), tmp_path / "times.parquet")
    assert [row.t for row in spark.read.schema("t long").parquet("times.parquet").collect()] == list(TIMES.asi8)
