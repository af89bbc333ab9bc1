"""The entries of the SQL reference, which are comments and records in the files of tests/sql/spark/reference."""
import dataclasses
import pathlib
import re

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
CASES = ROOT / "tests/sql/spark/reference"
# What `--record` has learned of Spark and PySpark.
SPARK_NAMES = HERE / "spark.json"
SALES = CASES / "sales.inc"
SEPARATOR = " | "
KEYS = ("dialect", "mode", "heading", "results", "syntax", "aliases", "module", "meaning", "spark")


@dataclasses.dataclass
class Record:
    """What stands between two empty lines. A file's head has only comments."""
    comments: list[tuple[str, str]]
    command: str
    sql: str
    rows: list[str]

    @staticmethod
    def parse(block: str) -> "Record":
        lines = block.split("\n")
        comments = []
        while lines and lines[0].startswith("#"):
            key, _, value = lines.pop(0).removeprefix("# ").partition(": ")
            if key not in KEYS:
                raise ValueError(f"unknown comment '{key}': expected one of {', '.join(KEYS)}")
            comments.append((key, value))
        sql, _, rows = "\n".join(lines[1:]).partition("\n----")
        return Record(comments, "".join(lines[:1]), sql, rows.split("\n")[1:])

    def __str__(self) -> str:
        lines = [*(f"# {key}: {value}" for key, value in self.comments), self.command, self.sql]
        return "\n".join(line for line in [*lines, *(["----", *self.rows] if self.has_rows else [])] if line)

    def values(self, key: str) -> list[str]:
        return [value for name, value in self.comments if name == key]

    @property
    def error(self) -> str | None:
        return self.command.removeprefix("query error ") if self.command.startswith("query error ") else None

    @property
    def has_rows(self) -> bool:
        return self.command.startswith("query ") and self.error is None


@dataclasses.dataclass
class Entry:
    """The page shows the first record. The others test its aliases or its effect."""
    records: list[Record]

    @property
    def example(self) -> Record:
        return self.records[0]

    @property
    def aliases(self) -> list[str]:
        return [alias for line in self.example.values("aliases") for alias in line.split(", ")]

    @property
    def function_names(self) -> list[str]:
        return [self.example.values("syntax")[0].partition("(")[0], *self.aliases]

    def calls(self, function: str) -> bool:
        return any(re.search(rf"\b{function}\(", record.sql) for record in self.records)


class Section:
    """A file of cases, and a heading of a page."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.records = read_records(path)
        [self.heading], [results] = self.records[0].values("heading"), self.records[0].values("results")
        self.is_from_spark = {"spark": True, "definition": False}[results]
        self.entries: list[Entry] = []
        for record in self.records:
            if record.values("syntax"):
                self.entries.append(Entry([record]))
            elif self.entries:
                self.entries[-1].records.append(record)

    def save(self) -> None:
        self.path.write_text("\n\n".join(map(str, self.records)) + "\n")


def read_records(path: pathlib.Path) -> list[Record]:
    return [Record.parse(block) for block in path.read_text().strip().split("\n\n")]


def read_sections(page: str = "*") -> list[Section]:
    return [Section(path) for path in sorted(CASES.glob(f"{page}/*.slt"))]
