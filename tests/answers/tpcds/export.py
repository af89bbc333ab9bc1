"""Makes the tables of TPC-DS and writes its queries as JSON, for suites whose DuckDB lacks the extension.

    python export.py FOLDER SCALE FILE"""
import dataclasses
import json
import pathlib
import sys

import tables
import texts


def main() -> None:
    folder, scale, file = sys.argv[1:]
    tables.make(pathlib.Path(folder), float(scale))
    with tables.connect() as database:
        queries = [{"number": number, "duckdb": text, "spark": texts.spark(text), **dataclasses.asdict(texts.ordered(text))}
                   for number, text in tables.queries(database).items()]
    pathlib.Path(file).write_text(json.dumps(queries))


if __name__ == "__main__":
    main()
