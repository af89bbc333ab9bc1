"""Any division of a set of files into runs gives the table that one run over all of them gives.

The first file shows the type and spelling of each column, because a table keeps them. Later files lack columns, and have values
that look like other types by themselves. Between runs, files are moved away or sent again. A model says what the tables must have.
"""
import csv
import datetime
import io
import json
import random

import pyarrow
import pyarrow.parquet
from project import Project

SEEDS = range(2)
FORMATS = ["csv", "json", "parquet"]
VALUES = {
    "code": ["A7", "12345", "1.10", "true", 'two\n"lines";', None],
    "amount": [1234.5, 1234, 2500, 10, None],
    "n": [7, -1, 2**60, None],
    "day": [datetime.date(2026, 1, 31), datetime.date(2026, 2, 1), datetime.date(2026, 3, 4), None],
}
COLUMNS = "id, seq, code, amount, n, CAST(day AS DATE)"
KEYED = 'keys = ["id"]\nsequence_by = "seq"\n'
STEPS = {
    "appended": 'mode = "append"\nfrom = "{0}"',
    "merged": KEYED + 'mode = "merge"\nfrom = "{0}"',
    "evolved": KEYED + 'mode = "merge"\nfrom = "{0}"\nevolve = "add_columns"',
    "queried": KEYED + 'mode = "merge"\nsql = "SELECT id, seq, c AS code, amount, n + 0 AS n, day FROM (SELECT *, code AS c FROM {0}) s"',
    "history": KEYED + 'mode = "scd2"\nfrom = "{0}"\nlate = "fail"',
}


def make_files(chance):
    files = [[{"id": 0, "seq": 0, **{name: values[0] for name, values in VALUES.items()}}]]
    for seq in range(1, chance.randint(4, 8)):
        names = chance.sample(list(VALUES), chance.randint(1, len(VALUES)))
        keys = chance.sample(range(4), chance.randint(1, 3))
        files.append([{"id": key, "seq": seq, **{name: chance.choice(VALUES[name]) for name in names}} for key in keys])
    return files


def german(name, value):
    if value is not None and name == "amount":
        return f"{value:,}".translate(str.maketrans(",.", ".,"))
    return f"{value:%d/%m/%Y}" if isinstance(value, datetime.date) else value


def land(project, number, rows):
    text, binary = io.StringIO(), io.BytesIO()
    csv.writer(text, delimiter=";").writerows([list(rows[0]), *([german(*cell) for cell in row.items()] for row in rows)])
    pyarrow.parquet.write_table(pyarrow.Table.from_pylist(rows), binary)
    project.write(f"csv/{number}", text.getvalue())
    project.write(f"json/{number}", "\n".join(json.dumps(row, default=str) for row in rows))
    project.write(f"parquet/{number}", binary.getvalue())


def model(files):
    appended, versions = [], {}
    for row in (row for rows in files for row in rows):
        appended.append((row["id"], row["seq"], *map(row.get, VALUES)))
        known = versions.setdefault(row["id"], [])
        before = known[-1][2:] if known else [None] * len(VALUES)
        after = tuple(map(row.get, VALUES, before))
        if known and after == before:
            known.pop()
        known.append((row["id"], row["seq"], *after))
    merged = sorted(known[-1] for known in versions.values())
    history = sorted(version for known in versions.values() for version in known)
    return {"appended": sorted(appended), "merged": merged, "evolved": merged, "queried": merged, "history": history}


def test_any_division_into_runs_gives_the_same_tables(tmp_path, seed):
    chance = random.Random(seed)
    files = make_files(chance)
    job = ""
    for kind in FORMATS:
        job += f'[[source]]\nname = "in_{kind}"\nformat = "{kind}"\npath = "{kind}/"\nincremental = true\n'
        job += "".join(f'[[table]]\nname = "{name}.of_{kind}"\n{step.format(f"in_{kind}")}\n' for name, step in STEPS.items())
    divided, whole = Project(tmp_path / "divided"), Project(tmp_path / "whole")
    divided.job(job)
    whole.job(job)
    cuts = chance.sample(range(len(files) - 1), chance.randint(1, 3))
    for number, rows in enumerate(files):
        land(whole, number, rows)
        land(divided, number, rows)
        if number in cuts:
            divided.run()
            if chance.random() < 0.7:
                for path in divided.folder.glob("*/[0-9]"):
                    path.unlink()
            if chance.random() < 0.5:
                land(divided, number, rows)
    divided.run()
    whole.run()
    for name, expected in model(files).items():
        for table in (f"{name}.of_{kind}" for kind in FORMATS):
            assert divided.rows(table, COLUMNS) == expected, table
            assert divided.rows(table) == whole.rows(table), table
