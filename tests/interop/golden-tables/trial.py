"""One table of scripts/test golden-tables: trial.py LAKE TABLE SCRATCH. Prints its outcome and notes as JSON."""
import collections
import datetime
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pyarrow
import pyarrow.parquet
from deltalake import DeltaTable, QueryBuilder

Rows = collections.Counter[str]
# The exit codes of invalid-job and not-found.
REFUSALS = (2, 3)
LONGEST_SECONDS = 300
OUTSIDE = re.compile(r"^(/|[a-zA-Z][\w+.-]*:)|(^|/)\.\.(/|$)")
PATH = re.compile(r'"(?:path|pathOrInlineDv)"\s*:\s*"([^"]*)"')
PATH_COLUMNS = ["add.path", "remove.path", "sidecar.path", "add.deletionVector.pathOrInlineDv"]


class Ended(Exception):
    """The outcome of the table is known."""

    def __init__(self, outcome: str, note: str) -> None:
        super().__init__(note)
        self.outcome = outcome


class Trial:
    """The copy of a table, as table `t` of a warehouse."""

    def __init__(self, lake: str, scratch: pathlib.Path) -> None:
        self.program, self.scratch = lake, scratch
        self.table = scratch / "warehouse/t"
        self.refusals: list[str] = []

    def run(self) -> None:
        if names_outside(self.table):
            raise Ended("skipped", "its log names files outside its folder")
        newest = by_deltalake(self.table)
        if isinstance(newest, str):
            raise Ended("skipped", f"deltalake cannot read it: {newest}")
        version = DeltaTable(self.table).version()
        previous = by_deltalake(self.table, version - 1) if version > 0 else "there is none"
        found = self.by_lake()
        if found is None:
            return
        compare("at the start, lake sql", newest, found)
        self.change(["optimize"], newest, newest)
        now = newest
        if not isinstance(previous, str):
            now = self.change(["restore", f"--version={version - 1}"], now, previous)
        now = self.change(["restore", f"--version={version}"], now, newest)
        self.change(["vacuum", "--retain=0s", "--allow-loss"], now, now)

    def change(self, words: list[str], before: Rows, after: Rows) -> Rows:
        """Runs a verb of `lake table`, and has both readers look. Gives the rows that the table has then."""
        expected = after if self.lake(["table", *words, "t"]) else before
        moment = f"after {' '.join(words)}"
        theirs = by_deltalake(self.table)
        if isinstance(theirs, str):
            raise Ended("different", f"{moment}, deltalake cannot read it: {theirs}")
        compare(f"{moment}, deltalake", expected, theirs)
        ours = self.by_lake()
        if ours is None:
            raise Ended("different", f"{moment}, lake sql cannot read it")
        compare(f"{moment}, lake sql", expected, ours)
        return expected

    def by_lake(self) -> Rows | None:
        file = self.scratch / "rows.parquet"
        file.unlink(missing_ok=True)
        if not self.lake(["sql", "SELECT * FROM t", "--output=parquet", f"--output-file={file}"]):
            return None
        return rows_of(pyarrow.parquet.ParquetFile(file).read())

    def lake(self, words: list[str]) -> bool:
        """Whether the command was done. A refusal is noted."""
        command = [self.program, *words, f"--warehouse={self.table.parent}"]
        name = " ".join(["lake", *words[:2]])
        environment = {key: value for key, value in os.environ.items() if not key.startswith("LAKE_")}
        try:
            done = subprocess.run(command, cwd=self.scratch, env=environment, stdin=subprocess.DEVNULL, capture_output=True,
                                  text=True, timeout=LONGEST_SECONDS)
        except subprocess.TimeoutExpired:
            raise Ended("failed", f"{name} has not ended in {LONGEST_SECONDS} s") from None
        if done.returncode == 0:
            return True
        said = re.search(r"error\[.*", done.stderr)
        if said is None or done.returncode not in REFUSALS:
            raise Ended("failed", f"{name}, exit code {done.returncode}: {short(said[0] if said else done.stderr)}")
        self.refusals.append(f"{name}: {short(said[0])}")
        return False


def by_deltalake(table: pathlib.Path, version: int | None = None) -> Rows | str:
    """The rows, or why there are none. Only its queries know deletion vectors and column mapping."""
    try:
        answer = QueryBuilder().register("t", DeltaTable(table, version=version)).execute("SELECT * FROM t").read_all()
        return rows_of(pyarrow.table(answer))
    except KeyboardInterrupt:
        raise
    except BaseException as error:  # A panic in Rust is no Exception.
        return short(str(error))


def rows_of(table: pyarrow.Table) -> Rows:
    return collections.Counter(repr(plain(row)) for row in table.to_pylist())


def plain(value: object) -> object:
    """The value without what readers may choose: the spelling of a time zone."""
    if isinstance(value, dict):
        return {name: plain(inner) for name, inner in value.items()}
    if isinstance(value, list | tuple):
        return [plain(inner) for inner in value]
    if isinstance(value, datetime.datetime):
        return (value.astimezone(datetime.timezone(datetime.timedelta())) if value.tzinfo else value).isoformat()
    return value


def compare(reader: str, expected: Rows, found: Rows) -> None:
    missing, extra = expected - found, found - expected
    if missing or extra:
        examples = [f"{kind} {short(next(iter(rows)))}" for kind, rows in [("missing", missing), ("extra", extra)] if rows]
        raise Ended("different", f"{reader} lacks {missing.total()} rows and has {extra.total()} others: {'; '.join(examples)}")


def names_outside(table: pathlib.Path) -> bool:
    """Whether readers would leave the copy, for other folders or other hosts."""
    log, paths = table / "_delta_log", []
    for entry in log.rglob("*.json"):
        paths += PATH.findall(entry.read_text(errors="replace").replace("\\/", "/"))
    for checkpoint in log.rglob("*.parquet"):
        try:
            actions = pyarrow.parquet.ParquetFile(checkpoint).read().flatten().flatten()
        except (pyarrow.ArrowException, OSError):
            continue
        for column in set(PATH_COLUMNS) & set(actions.column_names):
            paths += actions[column].drop_null().to_pylist()
    return any(OUTSIDE.search(path) for path in paths)


def short(text: str) -> str:
    return " ".join(text.split())[:300]


def main() -> None:
    lake, table, scratch = sys.argv[1:]
    trial = Trial(lake, pathlib.Path(scratch))
    shutil.copytree(table, trial.table)
    try:
        trial.run()
        print(json.dumps(["refused" if trial.refusals else "same", trial.refusals]), flush=True)
    except Ended as ended:
        print(json.dumps([ended.outcome, [*trial.refusals, str(ended)]]), flush=True)


if __name__ == "__main__":
    main()
