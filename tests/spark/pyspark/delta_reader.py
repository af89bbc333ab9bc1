"""What another program finds in a Delta table."""
import json
import pathlib

import pyarrow
from deltalake import DeltaTable, QueryBuilder


def rows(path="t"):
    found = QueryBuilder().register("t", DeltaTable(path)).execute(f"SELECT {', '.join(json.dumps(name, ensure_ascii=False) for name in columns(path))} FROM t")
    return sorted((tuple(row.values()) for row in pyarrow.table(found.read_all()).to_pylist()), key=lambda row: row[0])


def columns(path="t"):
    return [field.name for field in DeltaTable(path).schema().fields]


def version(path="t"):
    return DeltaTable(path).version()


def commit(path="t"):
    """The commitInfo of the last version."""
    entry = pathlib.Path(path, "_delta_log", f"{version(path):020}.json")
    return json.loads(entry.read_text().splitlines()[0])["commitInfo"]


def changes(*names, path="t"):
    """The change feed of the last version."""
    feed = pyarrow.table(DeltaTable(path).load_cdf(starting_version=version(path)).read_all())
    return sorted(tuple(row[name] for name in ("_change_type", *names)) for row in feed.to_pylist())
