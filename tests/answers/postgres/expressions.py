"""Makes random expressions of PostgreSQL with known types, and the rows that they read."""
import dataclasses
import datetime
import random
import re
from collections.abc import Iterator

from forms import FORMS, WORDS

PLACE = re.compile(r"\{(\w+)\}")
# Days on which months end, ISO years differ from calendar years, or clocks change in Vienna or New York.
DAYS = ["2024-02-29", "2023-02-28", "2024-01-31", "2024-12-30", "2021-01-03", "2025-03-09", "2025-03-29", "2025-03-30", "2025-10-26",
        "2025-11-02", "2000-01-01", "1999-12-31", "1969-12-31", "1970-01-01", "1900-03-01"]
TIMES = ["00:00:00", "01:30:00", "02:30:00", "12:00:00", "23:59:59.999999", "04:05:06.5", "22:30:00"]
EDGES = {
    "bool": ["true", "false"],
    "int2": ["0", "1", "-1", "7", "32767"],
    "int4": ["0", "1", "-1", "2", "-7", "100", "2147483647", "-2147483648"],
    "int8": ["0", "3", "-5", "4294967296", "1700000000", "9223372036854775807"],
    "numeric": ["0", "0.5", "-0.5", "2.5", "1.005", "-1.50", "100", "0.001", "99999.999"],
    "float4": ["0", "0.1", "-2.5", "1.5", "16777216"],
    "float8": ["0", "0.1", "0.5", "-1.5", "2.5", "1e15", "1e-5", "NaN", "Infinity"],
    "text": ["", " ", "a", "Abc", "  two words ", "a,b,,c", "it's", "Äpfel öl", "50%_x", "42", "-1.5", "日本語"],
    "date": DAYS,
    "time": TIMES,
    "interval": ["0", "1 day", "24 hours", "1 mon", "-1 mon", "30 days", "1 year 2 mons", "1 mon -1 day", "-1 day +02:00", "1.5 sec"],
}
# How tables store a type, where that is not its name. Delta has no times and intervals.
STORED = {"numeric": ["numeric(12,3)", "numeric(8,0)", "numeric(10,2)"], "time": ["text"] * 2, "interval": ["text"] * 2}
# The name, the type, and the stored type.
COLUMNS = [(f"{kind}_{at}", kind, stored) for kind in FORMS for at, stored in enumerate(STORED.get(kind, [kind] * 2))]
NULL_SHARE = 0.04
MAX_DEPTH = 3


@dataclasses.dataclass(frozen=True)
class Expression:
    sql: str
    children: tuple["Expression", ...] = ()

    def bottom_up(self) -> Iterator["Expression"]:
        for child in self.children:
            yield from child.bottom_up()
        yield self


class Generator:
    def __init__(self, seed: str) -> None:
        self.random = random.Random(seed)

    def table(self, name: str, rows: int) -> list[str]:
        """The statements that make it."""
        def row(number: int) -> str:
            values = (f"{self.quoted(kind)}::{stored}" for _, kind, stored in COLUMNS)
            return f"({number}, {', '.join(values)})"

        return [f"CREATE TABLE {name} (id int4, {', '.join(f'{column} {stored}' for column, _, stored in COLUMNS)})",
                f"INSERT INTO {name} VALUES {', '.join(map(row, range(rows)))}"]

    def expression(self, column_share: float) -> Expression:
        """`column_share` of its leaves are columns, and the others are constants."""
        kind, = self.random.choices(list(FORMS), [len(forms) for forms in FORMS.values()])
        return self.nested(kind, self.random.randint(1, MAX_DEPTH), column_share)

    def nested(self, kind: str, depth: int, column_share: float) -> Expression:
        if depth == 0:
            return Expression(self.column(kind) if self.random.random() < column_share else self.constant(kind))
        children = []

        def fill(place: re.Match[str]) -> str:
            if place[1] in WORDS:
                return self.random.choice(WORDS[place[1]])
            children.append(self.nested(place[1], self.random.randrange(depth), column_share))
            return children[-1].sql

        sql = PLACE.sub(fill, self.random.choice(FORMS[kind]))
        return Expression(f"({sql})", tuple(children))

    def column(self, kind: str) -> str:
        name, stored = self.random.choice([(name, stored) for name, own, stored in COLUMNS if own == kind])
        return name if stored.startswith(kind) else f"({name}::{kind})"

    def constant(self, kind: str) -> str:
        quoted = self.quoted(kind)
        is_bare = kind in ("int4", "bool") or (kind == "numeric" and "." in quoted)
        if quoted != "NULL" and is_bare:
            return "({})".format(quoted.strip("'"))
        if quoted != "NULL" and self.random.random() < 0.5:
            return f"({kind} {quoted})"
        return f"({quoted}::{kind})"

    def quoted(self, kind: str) -> str:
        return "NULL" if self.random.random() < NULL_SHARE else "'{}'".format(self.value(kind).replace("'", "''"))

    def value(self, kind: str) -> str:
        """In its text form."""
        number = self.random.randint
        if kind in EDGES and (kind == "bool" or self.random.random() < 0.5):
            return self.random.choice(EDGES[kind])
        match kind:
            case "int2" | "int4" | "int8":
                return str(number(-20, 60) * self.random.choice([1, 1, 1, 37]))
            case "numeric" | "float4" | "float8":
                return f"{self.random.uniform(-50, 300):.{number(0, 4)}f}"
            case "text":
                return "".join(self.random.choices("abcAB  ,1é", k=number(1, 9)))
            case "date":
                return str(datetime.date(1995, 1, 1) + datetime.timedelta(days=number(0, 14000)))
            case "time":
                return f"{number(0, 23):02}:{number(0, 59):02}:{number(0, 59):02}" + self.random.choice(["", f".{number(0, 999999):06}"])
            case "timestamp":
                return f"{self.value('date')} {self.value('time')}"
            case "timestamptz":
                return self.value("timestamp") + self.random.choice(["", "", "+00", "-08", "+05:30", " Europe/Vienna"])
        units = self.random.sample(["years", "mons", "days", "hours", "minutes", "seconds"], number(1, 3))
        return " ".join(f"{number(-9, 40) if unit != 'years' else number(-2, 3)} {unit}" for unit in units)
