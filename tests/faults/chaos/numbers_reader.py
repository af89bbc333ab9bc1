"""Reads tables by `deltalake`, again and again: for each folder on standard input a line with its sorted column `number` as JSON.
A table that is not there yet has none."""
import json
import os
import pathlib
import sys

from deltalake import DeltaTable

for line in sys.stdin:
    table = pathlib.Path(line.strip())
    is_there = (table / f"_delta_log/{0:020}.json").exists()
    found = DeltaTable(table).to_pyarrow_table(columns=["number"]).column(0).to_pylist() if is_there else []
    print(json.dumps(sorted(found)), flush=True)
os._exit(0)  # its threads may abort an orderly end
