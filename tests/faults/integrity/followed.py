"""Parts of jobs that follow tables of the fixture `database`."""
from typing import Any

from project import Project

CONNECTION = '[connection.db]\nkind = "postgres"\nurl = { env = "DATABASE_URL" }\n'
ABOUT_CHANGES = "_op, _sequence, _changed_at"


def source(table: str) -> str:
    """It has the name of its table, so that PostgreSQL can answer the queries of steps, too."""
    return f'[[source]]\nname = "{table}"\nconnection = "db"\ntable = "public.{table}"\nchanges = true\n'


def step(name: str, rows: str, keys: str = "id", mode: str = "merge", more: str = "") -> str:
    """`rows` is a source, or a query without the columns about changes."""
    given = f'sql = """{rows.replace(" FROM ", f", {ABOUT_CHANGES} FROM ", 1)}"""' if " " in rows else f'from = "{rows}"'
    return f'[[table]]\nname = "{name}"\n{given}\nmode = "{mode}"\nkeys = {keys.split(", ")}\n{more}\n'


def current(project: Project, name: str, columns: str, mode: str = "merge") -> list[tuple[Any, ...]]:
    rows = project.rows(name, f"{columns}, {'valid_to' if mode == 'scd2' else 'NULL AS valid_to'}")
    return sorted((row[:-1] for row in rows if row[-1] is None), key=repr)
