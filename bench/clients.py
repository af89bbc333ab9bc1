"""Clients that ask for rows, as the section serve measures them. Prints what they have found as JSON. Runs in an environment
that has their drivers.

    python clients.py lookups lake ADDRESS ROWS SECONDS     one row by its key: one client, then 32 at once
    python clients.py lookups duckdb TABLE ROWS SECONDS     the same over the files of the table, in this process
    python clients.py lookups sail ADDRESS,TABLE ROWS SECONDS
    python clients.py lookups endpoint ADDRESS ROWS SECONDS     the same over HTTP, by the endpoint of lookup.toml
    python clients.py queries ADDRESS                       reads queries from standard input, as duck.py does
    python clients.py sums ADDRESS KEYS SECONDS             the same query over so many keys, again and again
    python clients.py fetch ADDRESS TABLE RUNS              all rows over Flight SQL, beside reading their files
    python clients.py slowly ADDRESS COPIES SECONDS         many rows, of which few are read
    python clients.py spark ADDRESS TABLE RUNS              `select 1` and `toPandas` with Spark's own client
"""
import json
import os
import random
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

AT_ONCE = 32
# Before anything counts: caches are filled, and drivers have prepared their statements.
WARM_UP = 20
SHORT_QUERIES = 200

# Gives the rows with a key.
Ask = Callable[[int], list[Any]]


def connect(address: str) -> Any:
    import psycopg
    host, port = address.rsplit(":", 1)
    return psycopg.connect(host=host, port=port, user="bench", dbname="lake", autocommit=True)


def of_lake(address: str) -> Callable[[], Ask]:
    def client() -> Ask:
        connection = connect(address)
        return lambda key: connection.execute("SELECT * FROM silver.orders WHERE id = %s", [key]).fetchall()
    return client


def of_duckdb(table: str) -> Callable[[], Ask]:
    import duckdb
    from duck import SETTINGS
    server = duckdb.connect(config=SETTINGS)
    server.execute(f"CREATE VIEW orders AS SELECT * FROM read_parquet('{table}/*.parquet')")

    def client() -> Ask:
        cursor = server.cursor()
        return lambda key: cursor.execute("SELECT * FROM orders WHERE id = ?", [key]).fetchall()
    return client


def of_sail(place: str) -> Callable[[], Ask]:
    from pyspark.sql import SparkSession
    address, table = place.split(",", 1)

    def client() -> Ask:
        spark = SparkSession.builder.remote(f"sc://{address}").create()
        spark.read.format("delta").load(table).createOrReplaceTempView("orders")
        return lambda key: spark.sql(f"SELECT * FROM orders WHERE id = {key}").collect()
    return client


def of_endpoint(address: str) -> Callable[[], Ask]:
    import http.client

    def client() -> Ask:
        connection = http.client.HTTPConnection(address)

        def ask(key: int) -> list[Any]:
            connection.request("GET", f"/data/orders/{key}")
            answer = json.load(connection.getresponse())
            return [list(row.values()) for row in answer["rows"]]
        return ask
    return client


WAYS = {"lake": of_lake, "duckdb": of_duckdb, "sail": of_sail, "endpoint": of_endpoint}


def lookups(way: str, place: str, rows: int, seconds: float) -> dict[str, Any]:
    """The seconds of each answer to one client, and how many answers a second many clients get together."""
    client = WAYS[way](place)
    asking = client()
    for _ in range(WARM_UP):
        look_up(asking, rows)
    alone = [look_up(asking, rows) for _ in until(seconds)]
    clients = [client() for _ in range(AT_ONCE)]
    for asking in clients:
        look_up(asking, rows)
    answers: list[float] = []
    wrong: list[BaseException] = []

    def ask(asking: Ask) -> None:
        try:
            for _ in until(seconds):
                answers.append(look_up(asking, rows))
        except BaseException as error:
            wrong.append(error)
    started = time.monotonic()
    threads = [threading.Thread(target=ask, args=[asking]) for asking in clients]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if wrong:
        raise wrong[0]
    return {"seconds": alone, "answers_per_s": len(answers) / (time.monotonic() - started)}


def until(seconds: float) -> Iterator[None]:
    """Goes on for so long, at least once."""
    end = time.monotonic() + seconds
    yield
    while time.monotonic() < end:
        yield


def look_up(ask: Ask, rows: int) -> float:
    """The seconds until the row of any key is there."""
    key = random.randrange(rows)
    started = time.monotonic()
    found = ask(key)
    seconds = time.monotonic() - started
    if [row[0] for row in found] != [key]:
        sys.exit(f"there are {len(found)} rows with the id {key}: expected one")
    return seconds


def queries(address: str) -> None:
    connection = connect(address)
    for line in sys.stdin:
        started = time.monotonic()
        rows = connection.execute(json.loads(line)).fetchall()
        seconds = time.monotonic() - started
        texts = [["NULL" if value is None else str(value) for value in row] for row in rows]
        print(json.dumps([seconds, texts]), flush=True)


def sums(address: str, keys: int, seconds: float) -> dict[str, Any]:
    connection = connect(address)
    query = f"SELECT status, count(*), sum(amount) FROM silver.orders WHERE id < {keys} GROUP BY status"
    connection.execute(query).fetchall()
    found = []
    for _ in until(seconds):
        started = time.monotonic()
        connection.execute(query).fetchall()
        found.append(time.monotonic() - started)
    return {"seconds": found}


def fetch(address: str, table: str, runs: int) -> dict[str, Any]:
    """Both give a table in memory."""
    import adbc_driver_flightsql.dbapi as flight
    import pyarrow.dataset as files
    found: dict[str, list[float]] = {"flight": [], "files": []}
    with flight.connect(f"grpc://{address}", autocommit=True) as lake, lake.cursor() as cursor:
        for _ in range(runs):
            started = time.monotonic()
            cursor.execute("SELECT * FROM silver.orders")
            fetched = cursor.fetch_arrow_table().num_rows
            found["flight"].append(time.monotonic() - started)
            started = time.monotonic()
            read = files.dataset(table, format="parquet").to_table().num_rows
            found["files"].append(time.monotonic() - started)
            if fetched != read:
                sys.exit(f"Flight SQL gave {fetched} rows: expected {read}, as there are in the files")
    return found


def slowly(address: str, copies: int, seconds: float) -> None:
    """Reads for a moment, then nothing for a longer one, as a client does that works on each row."""
    each = ", ".join(f"({copy})" for copy in range(copies))
    query = f"SELECT orders.* FROM (VALUES {each}) AS copies(copy) CROSS JOIN silver.orders AS orders"
    read = 0
    connection = connect(address)
    with connection.cursor() as cursor, cursor.copy(f"COPY ({query}) TO STDOUT") as rows:
        end = time.monotonic() + seconds
        for _ in rows:
            read += 1
            if read % 10_000 == 0:
                time.sleep(0.1)
                if time.monotonic() > end:
                    break
        print(json.dumps({"rows": read}), flush=True)
        # An orderly end would read all the rows that are left.
        os._exit(0)


def spark(address: str, table: str, runs: int) -> dict[str, Any]:
    """The same program for each server: a path in the warehouse is a table to ours, too."""
    from pyspark.sql import SparkSession
    session = SparkSession.builder.remote(f"sc://{address}").getOrCreate()
    orders = session.read.format("delta").load(table)
    found: dict[str, Any] = {"select_1": [], "to_pandas": []}
    for at in range(WARM_UP + SHORT_QUERIES):
        started = time.monotonic()
        session.sql("select 1").collect()
        if at >= WARM_UP:
            found["select_1"].append(time.monotonic() - started)
    for _ in range(runs):
        started = time.monotonic()
        found["rows"] = len(orders.toPandas())
        found["to_pandas"].append(time.monotonic() - started)
    return found


COMMANDS: dict[str, Callable[..., dict[str, Any]]] = {
    "lookups": lambda way, place, rows, seconds: lookups(way, place, int(rows), float(seconds)),
    "sums": lambda address, keys, seconds: sums(address, int(keys), float(seconds)),
    "fetch": lambda address, table, runs: fetch(address, table, int(runs)),
    "spark": lambda address, table, runs: spark(address, table, int(runs)),
}


def main() -> None:
    what, *further = sys.argv[1:]
    if what == "queries":
        queries(*further)
    elif what == "slowly":
        slowly(further[0], int(further[1]), float(further[2]))
    else:
        print(json.dumps(COMMANDS[what](*further)), flush=True)
        # Threads of drivers may wait for their server for minutes.
        os._exit(0)


if __name__ == "__main__":
    main()
