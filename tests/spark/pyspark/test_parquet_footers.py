"""Parquet files of faulty and old writers. Each is a file of PyArrow with a few bytes of its footer replaced."""
import io
import pathlib
import re
import struct

import pyarrow
import pyarrow.parquet
import pytest

NAMES = ["a", "b", "é"]
# Patterns and replacements in Thrift's compact protocol, where a byte has the distance to the last field's id, and a type.
FAULTS = {
    "the file has 0 rows, and its row group 3": (rb"\x16\x06\x19\x1c", b"\x16\x00\x19\x1c"),
    "the dictionary has the offset 0, and is the first data page": (rb"\x26[\x00-\x7f]\x26\x08\x1c", b"\x26\x08\x26\x00\x1c"),
    "bounds are in the deprecated fields, by signed bytes": (rb"\x36\x00\x28\x02\xc3\xa9\x18\x01a(\x11\x11)?\x00", b"\x18\x01b\x18\x02\xc3\xa9\x00"),
}


def write_with_fault(path, pattern, replacement):
    sink = io.BytesIO()
    pyarrow.parquet.write_table(pyarrow.table({"name": NAMES}), sink, compression="none", store_schema=False)
    data = sink.getvalue()
    start = len(data) - 8 - int.from_bytes(data[-8:-4], "little")
    footer, count = re.subn(pattern, lambda _: replacement, data[start:-8])
    assert count == 1
    path.parent.mkdir()
    path.write_bytes(data[:start] + footer + len(footer).to_bytes(4, "little") + b"PAR1")


def check_rows(frame, names):
    assert frame.count() == len(names)
    assert sorted(row.name for row in frame.collect()) == sorted(names)
    for name in names:
        assert frame.where(frame.name == name).collect() == [(name,)]
    assert frame.where("name < 'b'").collect() == [("a",)]


@pytest.mark.parametrize("fault", FAULTS)
def test_a_faulty_footer_loses_no_row_of_a_file_or_a_table(spark, tmp_path, fault):
    write_with_fault(tmp_path / "t/a.parquet", *FAULTS[fault])
    check_rows(spark.read.parquet("t"), NAMES)
    spark.sql(f"CONVERT TO DELTA parquet.`{tmp_path}/t`")
    check_rows(spark.read.load("t", "delta"), NAMES)
    spark.sql(f"INSERT INTO delta.`{tmp_path}/t` VALUES ('z')")
    spark.sql(f"OPTIMIZE delta.`{tmp_path}/t`")
    check_rows(spark.read.load("t", "delta"), [*NAMES, "z"])


@pytest.mark.parametrize("kind", ["parquet", "delta"])
@pytest.mark.parametrize("options", [{}, {"use_dictionary": False}, {"use_dictionary": False, "use_byte_stream_split": True}])
def test_a_nan_with_its_sign_bit_is_the_largest_number(spark, tmp_path, kind, options):
    [nan] = struct.unpack(">d", bytes.fromhex("fff8000000000000"))
    values = [nan, float("nan"), 7.0, 1.0]
    pathlib.Path("t").mkdir()
    columns = {"k": [1, 1, 1, 1], "d": values, "s": [{"d": value} for value in values], "l": [[value] for value in values]}
    pyarrow.parquet.write_table(pyarrow.table(columns), "t/a.parquet", **options)
    if kind == "delta":
        spark.sql(f"CONVERT TO DELTA parquet.`{tmp_path}/t`")
    frame = spark.read.load("t", kind)
    assert [frame.where(f"{column} > 5").count() for column in ("d", "s.d", "l[0]")] == [3, 3, 3]
    assert len(frame.where("k = 1 AND d > 5").collect()) == 3
    assert frame.orderBy("d").first().d == 1.0
    assert frame.select("d").distinct().count() == 3
