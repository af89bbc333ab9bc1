"""The project of examples/iceberg, run by Spark's client of pipelines and by dbt."""
import pathlib
import shutil
import subprocess
import sys

from readers import assert_same_rows, metadata

ROOT = pathlib.Path(__file__).resolve().parents[3]


def test_pipelines_and_dbt_write_tables_that_readers_of_iceberg_read(tmp_path):
    # The example writes beside its own files.
    for folder in ("scripts", "tests/harness/python", "examples/star", "examples/iceberg"):
        shutil.copytree(ROOT / folder, tmp_path / folder, ignore=shutil.ignore_patterns("warehouse", "out"))
    warehouse = tmp_path / "examples/star/warehouse"
    for day, last_order in (("2026-09-01", 103), ("2026-09-02", 105)):
        done = subprocess.run([sys.executable, tmp_path / "scripts/example", "iceberg", "--day", day], text=True, capture_output=True,
                              timeout=900)
        assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
        for table in ("landing/orders", "staging/priced_orders", "reports/orders"):
            assert assert_same_rows(warehouse / table, ["order_id"]) == [(order,) for order in range(101, last_order + 1)]
    assert assert_same_rows(warehouse / "reports/customer_sales", ["customer_id", "orders"]) == [(1, 2), (2, 1), (3, 2)]
    assert assert_same_rows(warehouse / "archive/customer_history", ["customer_id", "orders"]) == [(1, 1), (1, 2), (2, 1), (3, 1), (3, 2)]
    assert [field["transform"] for field in metadata(warehouse / "reports/orders")["partition-specs"][-1]["fields"]] == ["day"]
