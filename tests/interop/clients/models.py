"""Has dbt make the tables of the folder `shop` on a server, twice, and prints what is there then as JSON.

    python models.py PORT USER DATABASE
"""
import contextlib
import json
import os
import pathlib
import shutil
import sys
import tempfile
from typing import Any

SHOP = pathlib.Path(__file__).parent / "shop"
TABLES = {
    "orders": "id, customer, amount, day", "totals": "customer, amount", "names": "customer",
    "recent": "id, customer, amount, day", "daily": "day, orders",
    "orders_snapshot": "id, amount, dbt_valid_to IS NULL AS is_valid",
}


def main() -> None:
    port, user, database = sys.argv[1:]
    os.environ.update(SHOP_PORT=port, SHOP_USER=user, SHOP_DATABASE=database, DO_NOT_TRACK="1")
    found: dict[str, Any] = {}
    with tempfile.TemporaryDirectory(prefix="lake-dbt-") as name:
        folder = pathlib.Path(name) / "shop"
        shutil.copytree(SHOP, folder)
        found["first"] = run(folder, "build")
        orders = folder / "seeds/orders.csv"
        orders.write_text(orders.read_text().replace("2,Bob,,", "2,Bob,7,") + "4,Bob,1,2026-03-03\n")
        found["again"] = run(folder, "build")
        run(folder, "docs", "generate")
        catalog = json.loads((folder / "target/catalog.json").read_text())
    for key, node in sorted({**catalog["nodes"], **catalog["sources"]}.items()):
        columns = [(column["name"], column["type"], column["comment"]) for column in node["columns"].values()]
        found[f"docs of {key}"] = [node["metadata"]["type"], node["metadata"]["comment"], columns]
    print(json.dumps({**found, **rows(int(port), user, database)}, default=str))


def run(folder: pathlib.Path, *command: str) -> list[tuple[str, str]]:
    """What became of each node."""
    from dbt.cli.main import dbtRunner
    arguments = [*command, "--project-dir", str(folder), "--profiles-dir", str(folder)]
    # What it prints is for people.
    with contextlib.redirect_stdout(sys.stderr):
        done = dbtRunner().invoke(arguments)
    if done.exception:
        raise done.exception
    results = getattr(done.result, "results", [])
    if not done.success:
        sys.exit("\n".join(f"{result.node.name}: {result.message}" for result in results if result.status in ("error", "fail")))
    return sorted((result.node.unique_id, str(result.status)) for result in results if hasattr(result, "node"))


def rows(port: int, user: str, database: str) -> dict[str, Any]:
    import psycopg2
    found = {}
    with contextlib.closing(psycopg2.connect(host="127.0.0.1", port=port, user=user, dbname=database)) as connection:
        for table, columns in TABLES.items():
            cursor = connection.cursor()
            cursor.execute(f"SELECT {columns} FROM shop.{table}")
            found[table] = sorted(cursor.fetchall(), key=str)
    return found


if __name__ == "__main__":
    main()
