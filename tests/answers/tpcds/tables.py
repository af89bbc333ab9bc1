"""DuckDB with its extension for TPC-DS, and the tables as Parquet files and as Delta tables."""
import json
import pathlib
import shutil
import subprocess

import duckdb
import duckdb_extension_tpcds

# DuckDB would fetch extensions that it lacks. The one that is needed comes as a package.
OFFLINE = {"autoinstall_known_extensions": "false", "autoload_known_extensions": "false"}
HEAD = """[job]
name = "tpcds"
version = 2
[warehouse]
root = "warehouse"
"""
TABLE = """[[source]]
name = "{name}_file"
format = "parquet"
path = {path}
[[table]]
name = "tpcds.{name}"
from = "{name}_file"
mode = "overwrite"
"""


def connect(file: pathlib.Path | str = ":memory:") -> duckdb.DuckDBPyConnection:
    database = duckdb.connect(str(file), config={**OFFLINE})
    extension, = pathlib.Path(duckdb_extension_tpcds.__file__).parent.rglob("tpcds.duckdb_extension")
    database.load_extension(str(extension))
    return database


def queries(database: duckdb.DuckDBPyConnection) -> dict[int, str]:
    return dict(database.execute("SELECT query_nr, query FROM tpcds_queries() ORDER BY query_nr").fetchall())


def make(folder: pathlib.Path, scale: float) -> None:
    """Fills the folder with a file for each table, unless it is there."""
    if folder.exists():
        return
    print(f"making the tables of scale factor {scale:g} in {folder}", flush=True)
    unfinished = folder.with_name(f"{folder.name}.unfinished")
    shutil.rmtree(unfinished, ignore_errors=True)
    unfinished.mkdir(parents=True)
    # In a file, because the tables of a large scale factor do not fit into memory.
    file = unfinished / "tables.duckdb"
    with connect(file) as database:
        database.execute(f"CALL dsdgen(sf = {scale})")
        for table, in database.execute("SELECT table_name FROM duckdb_tables()").fetchall():
            database.execute(f"COPY {table} TO {quoted(unfinished / f'{table}.parquet')}")
    file.unlink()
    unfinished.rename(folder)


def as_delta(folder: pathlib.Path, program: pathlib.Path) -> pathlib.Path:
    """The folder of the same tables as this lake-submit writes them. They are kept until the program changes."""
    work = folder.with_name(f"{folder.name}-delta")
    # lake-submit only starts the `lake` beside it, and may stay the same when that changes.
    note, writer = work / "written-by", f"{program} {program.resolve().with_name('lake').stat().st_mtime_ns}"
    if not note.exists() or note.read_text() != writer:
        print(f"writing the Delta tables in {work}", flush=True)
        shutil.rmtree(work, ignore_errors=True)
        work.mkdir()
        steps = (TABLE.format(name=file.stem, path=json.dumps(str(file))) for file in sorted(folder.glob("*.parquet")))
        (work / "job.toml").write_text(HEAD + "".join(steps))
        command = [str(program), "--deploy-mode=local", "--total-executor-cores=2", "job.toml"]
        done = subprocess.run(command, cwd=work, capture_output=True, text=True)
        if done.returncode:
            raise SystemExit(f"lake-submit ended with {done.returncode}:\n{done.stderr[-2000:]}")
        note.write_text(writer)
    return work / "warehouse/tpcds"


def read(database: duckdb.DuckDBPyConnection, folder: pathlib.Path) -> None:
    """Makes a view of each file."""
    names = sorted(file.stem for file in folder.glob("*.parquet"))
    for name in names:
        database.execute(f"CREATE VIEW {name} AS SELECT * FROM {quoted(folder / f'{name}.parquet')}")


def quoted(path: pathlib.Path) -> str:
    return "'" + str(path).replace("'", "''") + "'"
