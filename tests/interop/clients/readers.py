"""Clients that PostgreSQL does not have: of Flight SQL, of Iceberg, and programs that open the files of a table.

    python readers.py flight ADDRESS
    python readers.py iceberg ADDRESS
    python readers.py files TABLE
    python readers.py clickhouse TABLE
"""
import json
import os
import sys
from collections.abc import Callable
from typing import Any

IDS = [1, 2, 3]


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        sys.exit(f"{what}: found {found}, expected {expected}")


def flight(address: str) -> None:
    """ADBC: values for parameters, what there is, an answer in parts, and rows that it adds."""
    import adbc_driver_flightsql.dbapi as adbc
    import pyarrow
    with adbc.connect(f"grpc://{address}", autocommit=True) as lake, lake.cursor() as cursor:
        cursor.execute("SELECT id FROM gold.sales WHERE id > ? ORDER BY id", [1])
        expect("parameters", cursor.fetch_arrow_table().column(0).to_pylist(), [2, 3])
        parts, _ = cursor.adbc_execute_partitions("SELECT id FROM gold.sales")
        found = []
        for part in parts:
            cursor.adbc_read_partition(part)
            found += cursor.fetch_arrow_table().column(0).to_pylist()
        expect("parts", sorted(found), IDS)
        cursor.adbc_ingest("added", pyarrow.table({"id": IDS}), mode="create", db_schema_name="gold")
        cursor.execute("SELECT count(*) FROM gold.added")
        expect("ingested rows", cursor.fetchone(), (3,))
        objects = lake.adbc_get_objects(depth="tables", db_schema_filter="gold").read_all().to_pylist()
        schema = objects[0]["catalog_db_schemas"][0]
        names = {table["table_name"] for table in schema["db_schema_tables"]}
        expect("tables", {"sales", "customers", "paid", "added"} <= names, True)


def iceberg(address: str) -> None:
    from pyiceberg.catalog import load_catalog
    lake = load_catalog("lake", type="rest", uri=f"http://{address}")
    table = lake.load_table("gold.customers")
    expect("rows", sorted(table.scan().to_arrow().column("name").to_pylist()), ["Ana", "Cy"])
    expect("a filter", table.scan(row_filter="country = 'DE'").to_arrow().to_pylist(), [{"name": "Cy", "country": "DE"}])


def files(table: str) -> None:
    """As docs/guides/other-programs.md has it."""
    import duckdb
    import polars
    from deltalake import DeltaTable
    opened = DeltaTable(table)
    expect("pyarrow", sorted(opened.to_pyarrow_table(columns=["id"]).column(0).to_pylist()), IDS)
    expect("pandas", sorted(opened.to_pandas()["id"]), IDS)
    chosen = polars.scan_delta(table).filter(polars.col("amount") > 0).select("id", "customer").collect()
    expect("Polars", chosen.rows(), [(1, "Ana")])
    sales = opened.to_pyarrow_dataset()
    expect("DuckDB", duckdb.execute("SELECT count(*), max(day)::text FROM sales").fetchall(), [(len(sales.to_table()), "2026-02-28")])


def clickhouse(table: str) -> None:
    """Its own engine, without a server."""
    import chdb
    found = str(chdb.query(f"SELECT id, customer FROM deltaLakeLocal('{table}') WHERE amount > 0", "CSV"))
    expect("ClickHouse", found.strip(), '1,"Ana"')


CLIENTS: dict[str, Callable[[str], Any]] = {"flight": flight, "iceberg": iceberg, "files": files, "clickhouse": clickhouse}


def main() -> None:
    name, place = sys.argv[1:]
    CLIENTS[name](place)
    print(json.dumps({}), flush=True)
    os._exit(0)  # the threads of deltalake may abort an orderly end


if __name__ == "__main__":
    main()
