"""Clients of PostgreSQL's protocol. Each asks a server for the same, and prints what it gets as JSON.

    python drivers.py NAME PORT USER DATABASE
"""
import asyncio
import json
import pathlib
import sys
from collections.abc import Callable
from typing import Any, NamedTuple

HERE = pathlib.Path(__file__).parent
SALES = "SELECT id, small, customer, day, sold, seen, amount, share, paid, picture FROM gold.sales ORDER BY id"

Found = dict[str, Any]


class Server(NamedTuple):
    port: int
    user: str
    database: str

    def url(self, kind: str = "postgresql") -> str:
        return f"{kind}://{self.user}@127.0.0.1:{self.port}/{self.database}"


def statements(name: str) -> list[str]:
    """Those of a file, without its comments."""
    lines = [line for line in (HERE / name).read_text().splitlines() if not line.startswith("--")]
    return [text.strip() for text in "\n".join(lines).split(";\n") if text.strip()]


def fill(server: Server) -> Found:
    """Makes the tables that all clients ask for."""
    import psycopg
    with psycopg.connect(server.url(), autocommit=True) as connection:
        for statement in statements("rows.sql"):
            connection.execute(statement)
    return {}


def with_psycopg(server: Server) -> Found:
    """Every query with its columns, types and rows, as text and in binary."""
    import psycopg
    found: Found = {}
    with psycopg.connect(server.url(), autocommit=True) as connection:
        for query in statements("queries.sql"):
            for is_binary in (False, True):
                found[f"{query} ({'binary' if is_binary else 'text'})"] = answer(connection, query, is_binary)
    with psycopg.connect(server.url()) as connection:
        with connection.cursor(name="some") as cursor:
            cursor.execute("SELECT id FROM gold.sales ORDER BY id")
            found["a cursor of the server"] = [cursor.fetchmany(2), cursor.fetchmany(2)]
        with connection.cursor() as cursor:
            cursor.execute("SELECT id FROM gold.sales WHERE customer = %s OR id = ANY(%s) ORDER BY id", ["Ana", [3]])
            found["parameters"] = cursor.fetchall()
            with cursor.copy("COPY (SELECT id, customer, picture FROM gold.sales ORDER BY id) TO STDOUT") as rows:
                found["copy"] = b"".join(bytes(row) for row in rows).decode()
    return found


def answer(connection: Any, query: str, is_binary: bool) -> list[Any]:
    """The columns and rows of a query, or what is wrong with it."""
    import psycopg
    try:
        cursor = connection.execute(query, binary=is_binary)
        columns = [(column.name, column.type_code) for column in cursor.description or []]
        return [columns, cursor.fetchall() if columns else []]
    except psycopg.Error as error:
        return [f"{error.sqlstate}: {error}", []]


def programs(server: Server) -> Found:
    """What programs look up that people install on their own machines. They read all names as text, whatever type these have."""
    import psycopg
    found: Found = {}
    with psycopg.connect(server.url(), autocommit=True) as connection:
        for query in statements("programs.sql"):
            columns, rows = answer(connection, query, False)
            found[query] = [columns if isinstance(columns, str) else [name for name, _ in columns], rows]
    return found


def with_asyncpg(server: Server) -> Found:
    """Reads all in binary, prepares every statement, and asks for each type that it does not know."""
    import asyncpg

    async def ask() -> Found:
        connection = await asyncpg.connect(server.url())
        try:
            rows = await connection.fetch(SALES)
            one = await connection.fetchrow("SELECT id, customer FROM gold.sales WHERE id = $1 AND day < $2", 1,
                                            rows[0]["day"].replace(year=2030))
            listed = await connection.fetchval("SELECT array_agg(id ORDER BY id) FROM gold.sales")
            prepared = await connection.prepare("SELECT amount, paid FROM gold.sales WHERE id = $1")
            types = [[kind.name for kind in prepared.get_parameters()],
                     [column.type.name for column in prepared.get_attributes()]]
            return {"rows": [list(row.items()) for row in rows], "one": list(one.items()), "list": listed, "types": types}
        finally:
            await connection.close()
    return asyncio.run(ask())


def with_sqlalchemy(server: Server) -> Found:
    """What Superset and notebooks look at first, and tables of pandas in both directions."""
    import pandas
    import sqlalchemy
    engine = sqlalchemy.create_engine(server.url("postgresql+psycopg"))
    known = sqlalchemy.inspect(engine)
    columns = [(column["name"], str(column["type"]), column["comment"]) for column in known.get_columns("sales", schema="gold")]
    frame = pandas.read_sql(SALES, engine, parse_dates=["day"])
    with engine.begin() as connection:
        frame[["id", "customer", "share"]].to_sql("copied", connection, schema="gold", if_exists="replace")
    copied = pandas.read_sql("SELECT * FROM gold.copied ORDER BY id", engine)
    return {
        "has gold": "gold" in known.get_schema_names(), "tables": sorted(known.get_table_names("gold")),
        "views": known.get_view_names("gold"), "columns": columns, "comment": known.get_table_comment("sales", "gold"),
        "keys": known.get_pk_constraint("sales", "gold")["constrained_columns"], "indexes": known.get_indexes("sales", "gold"),
        "frame": frame.to_dict("records"), "types": [str(kind) for kind in frame.dtypes], "copied": copied.to_dict("records"),
    }


def with_ibis(server: Server) -> Found:
    """Data frames that become queries."""
    import ibis
    lake = ibis.postgres.connect(host="127.0.0.1", port=server.port, user=server.user, database=server.database)
    sales = lake.table("sales", database="gold")
    by_customer = sales.group_by("paid").aggregate(n=sales.count(), latest=sales.day.max()).order_by("paid")
    return {
        "tables": sorted(lake.list_tables(database="gold")), "schema": [(name, str(kind)) for name, kind in sales.schema().items()],
        "grouped": by_customer.to_pandas().to_dict("records"),
    }


def with_adbc(server: Server) -> Found:
    """Reads each answer by COPY in binary."""
    import adbc_driver_postgresql.dbapi as adbc
    with adbc.connect(server.url()) as connection, connection.cursor() as cursor:
        cursor.execute(SALES)
        table = cursor.fetch_arrow_table()
        return {"types": [str(field.type) for field in table.schema], "rows": table.to_pylist()}


def with_connectorx(server: Server) -> Found:
    """Counts the rows first, and reads them over several connections."""
    import connectorx
    query = "SELECT id, customer, day, sold, share, paid FROM gold.sales"
    table = connectorx.read_sql(server.url(), query, return_type="arrow", partition_on="id", partition_num=2)
    return {"rows": table.sort_by("id").to_pylist()}


def with_odbc(server: Server) -> Found:
    """As Excel and Power BI connect."""
    import pyodbc
    parts = {"Driver": "PostgreSQL Unicode", "Servername": "127.0.0.1", "Port": server.port, "Username": server.user,
             "Database": server.database}
    with pyodbc.connect(";".join(f"{key}={value}" for key, value in parts.items()), autocommit=True) as connection:
        cursor = connection.cursor()
        tables = sorted((row.table_schem, row.table_name, row.table_type) for row in cursor.tables(schema="gold"))
        columns = [(row.column_name, row.type_name) for row in cursor.columns(table="sales", schema="gold")]
        rows = cursor.execute("SELECT id, customer, day, amount, share FROM gold.sales WHERE id <> ? ORDER BY id", 2).fetchall()
        return {"tables": tables, "columns": columns, "rows": [list(row) for row in rows]}


CLIENTS: dict[str, Callable[[Server], Found]] = {
    "psycopg": with_psycopg, "asyncpg": with_asyncpg, "sqlalchemy": with_sqlalchemy, "ibis": with_ibis, "adbc": with_adbc,
    "connectorx": with_connectorx, "odbc": with_odbc, "programs": programs, "fill": fill,
}


def main() -> None:
    name, port, user, database = sys.argv[1:]
    print(json.dumps(CLIENTS[name](Server(int(port), user, database)), default=str))


if __name__ == "__main__":
    main()
