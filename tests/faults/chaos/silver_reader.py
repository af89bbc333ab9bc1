"""What `deltalake` makes of the tables of silver.toml: `vacuum FOLDER` cleans them up, `compare FOLDER` says what is right."""
import csv
import json
import os
import pathlib
import sys
from typing import Any

import pyarrow as pa
from deltalake import DeltaTable, write_deltalake

COLUMNS = pa.schema({"id": pa.int64(), "at": pa.int64(), "city": pa.string(), "op": pa.string()})


def changes(file: pathlib.Path) -> list[dict[str, Any]]:
    with open(file) as lines:
        return [{**row, "id": int(row["id"]), "at": int(row["at"])} for row in csv.DictReader(lines)]


def rows(found: list[dict[str, Any]]) -> list[tuple[int, int, str]]:
    return sorted((row["id"], row["at"], row["city"]) for row in found)


def read(table: pathlib.Path) -> list[dict[str, Any]]:
    return DeltaTable(table).to_pyarrow_table().to_pylist() if (table / "_delta_log").exists() else []


def merged(table: pathlib.Path, files: list[list[dict[str, Any]]]) -> list[dict[str, Any]]:
    """By the MERGE of deltalake, file by file. It takes one row for each key, and keeps deletes as rows to know their times."""
    write_deltalake(table, COLUMNS.empty_table())
    for file in files:
        newest = {row["id"]: row for row in sorted(file, key=lambda row: row["at"]) if row["city"] != "?"}
        source = pa.Table.from_pylist(list(newest.values()), COLUMNS)
        merge = DeltaTable(table).merge(source, "t.id = s.id", source_alias="s", target_alias="t")
        merge.when_matched_update_all("s.at > t.at").when_not_matched_insert_all().execute()
    return [row for row in read(table) if row["op"] != "d"]


def main() -> None:
    verb, folder = sys.argv[1], pathlib.Path(sys.argv[2])
    people, answer = folder / "warehouse/people", {}
    if verb == "vacuum":
        DeltaTable(people).vacuum(retention_hours=0, enforce_retention_duration=False, dry_run=False, full=True)
    else:
        files = [changes(file) for file in sorted((folder / "changes").glob("*/*.csv"))]
        bad = [row for file in files for row in file if row["city"] == "?"]
        answer = {"table": rows(read(people)) == rows(merged(folder / "theirs", files)),
                  "quarantine": rows(read(folder / "warehouse/people_quarantine")) == rows(bad)}
    print(json.dumps(answer), flush=True)
    os._exit(0)  # its threads may abort an orderly end


if __name__ == "__main__":
    main()
