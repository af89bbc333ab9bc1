"""Random values, conditions and aggregates that mean the same in Spark and DuckDB. A value has the kind of one of the columns."""
import random

from tables import COLUMNS, HOT_KEY, KEYS, ODD_DOUBLES, PREFIX, SHORT_TEXTS, TYPES
from tree import Sql, listed, sql

INTEGERS = ["id", "k", "n"]
COMPARISONS = ["=", "<>", "<", "<=", ">", ">="]
OF_INTEGERS = ["{} + 1", "{} % 5", "-{}", "abs({})", "CAST({} AS bigint)", "{} % 100"]
OF_TEXTS = ["substr({}, 1, 2)", "{} || 'x'", "trim({})", "right({}, 13)"]
FUNCTIONS = {"id": OF_INTEGERS, "k": OF_INTEGERS, "n": OF_INTEGERS, "s": OF_TEXTS, "l": OF_TEXTS, "t": ["{} + 1", "last_day({})"],
             "d": ["{} * 3", "{} - 0.25", "-{}", "CAST({} * 1.5 AS decimal(18,2))", "CAST({} AS decimal(30,2))"],
             "f": ["{} * 2", "{} - 0.25", "-{}", "abs({})"], "m": ["{} + INTERVAL 1 HOUR", "date_trunc('DAY', {})"],
             "p": ["nullif({}, named_struct('a', 3))"]}


class Values:
    def __init__(self, chance: random.Random) -> None:
        self.chance = chance

    def happens(self, percent: int) -> bool:
        return self.chance.randrange(100) < percent

    def some(self, least: int, most: int) -> list[str]:
        return self.chance.sample(COLUMNS, self.chance.randint(least, most))

    def alike(self, column: str) -> str:
        """Mostly the column itself, or else one that can be compared with it."""
        return self.chance.choice(INTEGERS) if column in INTEGERS and self.happens(20) else column

    def constant(self, column: str) -> str:
        pick = self.chance.choice
        return {
            "id": str(pick([0, 10, 500, 2000, self.chance.randrange(10000), 100000, 5000000000])),
            "k": str(pick([HOT_KEY, 0, 15, 100, self.chance.randrange(KEYS), KEYS - 1])),
            "n": f"({self.chance.randint(-3, 10)})",
            "d": pick(["0.00", "1.50", "(-20.25)", "450.00", "899.75", "99999999.99"]),
            "t": f"DATE '2024-{self.chance.randint(1, 4):02}-{self.chance.randint(1, 29):02}'",
            "s": f"'{pick(SHORT_TEXTS)}'",
            "l": f"'{pick([PREFIX, PREFIX, 'b'])}{self.chance.randrange(800)}'",
            "f": f"CAST('{pick([*ODD_DOUBLES, '1.5', '-20.25', '200'])}' AS double)",
            "m": f"TIMESTAMP '2024-02-{self.chance.randint(1, 29):02} {pick(['00:00:00', '23:45:00.000001'])}'",
            "p": f"named_struct('a', {self.chance.randint(-3, 10)})",
        }[column]

    def filler(self, column: str) -> str:
        return f"CAST({'NULL' if self.happens(30) else self.constant(column)} AS {TYPES[column]})"

    def value(self, aliases: list[str], column: str) -> Sql:
        own, other = (f"{self.chance.choice(aliases)}.{name}" for name in (column, self.alike(column)))
        constant = self.constant(column)
        # For Lake's `nullif`, 0.0 and -0.0 differ, as docs/sql.md says.
        absent = constant.replace("0.0'", "1.5'") if column == "f" else constant
        forms = [sql(self.chance.choice(FUNCTIONS[column]), own)] * 3 + [
            sql(other), sql(f"coalesce({own}, {constant})"), sql(f"coalesce({own}, {other})"), sql(f"nullif({own}, {absent})"),
            sql(f"greatest({own}, {constant})"), sql(self.filler(column)),
            sql(f"CASE WHEN {{}} THEN {own} ELSE {constant} END", self.test(aliases))]
        if column in INTEGERS:
            struct = f"{self.chance.choice(aliases)}.p"
            forms += [sql(f"{struct}.a"), sql(f"({FUNCTIONS['p'][0].format(struct)}).a")]
        if column == "d":
            forms.append(sql(f"{own} * ({self.chance.choice(aliases)}.n % 10) + {other}"))
        return sql("({})", self.chance.choice(forms), plain=own)

    def mostly_column(self, aliases: list[str], column: str) -> Sql:
        if self.happens(15):
            return self.value(aliases, column)
        return sql(f"{self.chance.choice(aliases)}.{column}", plain=f"{aliases[0]}.{column}")

    def condition(self, aliases: list[str], depth: int = 2) -> Sql:
        if depth and self.happens(35):
            form = self.chance.choice(["({} AND {})", "({} AND {})", "({} OR {})", "(NOT ({} AND {}))"])
            both = self.condition(aliases, depth - 1), self.condition(aliases, depth - 1)
            return sql(form, *both, kind="condition", plain="TRUE")
        return self.test(aliases)

    def test(self, aliases: list[str]) -> Sql:
        column = self.chance.choice(COLUMNS)
        own, other = (f"{self.chance.choice(aliases)}.{name}" for name in (column, self.alike(column)))
        if column == "p":
            column, own, other = "n", f"{own}.a", f"{other}.a"
        if self.happens(10):
            own = f"({self.chance.choice(FUNCTIONS[column]).format(own)})"
        constants = [self.constant(column) for _ in range(self.chance.choice([2, 3, 6]))]
        operator, negation = self.chance.choice(COMPARISONS), self.chance.choice(["", "NOT "])
        forms = [f"{own} {operator} {constants[0]}"] * 4 + [
            f"{own} {operator} {other}", f"{own} IS {negation}NULL", f"{own} IS {negation}DISTINCT FROM {constants[0]}",
            f"{own} {negation}BETWEEN {constants[0]} AND {constants[1]}",
            f"{own} {negation}IN ({', '.join(constants)}{', NULL' if self.happens(10) else ''})"]
        if column in ("s", "l"):
            forms.append(f"{own} {negation}LIKE '{self.chance.choice(['a%', '%1', '%e b%', '_', PREFIX + '1%'])}'")
        elif column not in ("t", "m"):
            forms.append(f"{own} {operator} {self.chance.choice(['7.5', '1.499', '7.0', '3', '3000000000'])}")
        return sql(f"({self.chance.choice(forms)})", kind="condition", plain="TRUE")

    def aggregate(self, alias: str, column: str) -> Sql:
        argument = self.mostly_column([alias], column)
        calls = [sql("min({})", argument), sql("max({})", argument)]
        if column in [*INTEGERS, "d", "f"]:
            calls += [sql("sum({})", argument)] * 2 + [sql("sum(DISTINCT {})", argument)]
        if column in INTEGERS:
            # Lake may count 0.0 and -0.0 as two values, as docs/sql.md says.
            counted = f"{alias}.{self.chance.choice([name for name in COLUMNS if name != 'f'])}"
            calls += [sql("count(*)"), sql("count(*)"), sql(f"count({counted})"), sql(f"count(DISTINCT {counted})")]
        only = sql(" FILTER (WHERE {})", self.test([alias]), plain="") if self.happens(15) else ""
        return sql("{}{}", self.chance.choice(calls), only, plain=f"max({alias}.{column})")

    def order(self, columns: list[str]) -> str:
        """Spark and DuckDB put NULL in different places unless the query says where."""
        pick = self.chance.choice
        return ", ".join(f"{column} {pick(['ASC', 'DESC'])} NULLS {pick(['FIRST', 'LAST'])}" for column in columns)


def select_list(values: dict[str, str | Sql]) -> Sql:
    return listed([sql(f"{{}} AS {column}", values[column]) for column in COLUMNS])


def columns_of(alias: str) -> dict[str, str | Sql]:
    return {column: f"{alias}.{column}" for column in COLUMNS}
