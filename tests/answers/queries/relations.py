"""Random relations whose rows are determined. Each has the columns of the tables, and can stand behind FROM.

DuckDB counts the rows of each while it is made, so that few are empty and none is huge."""
import functools
import itertools
import random
from collections.abc import Callable

from tables import COLUMNS, TABLES, Table
from tree import DUCKDB, Sql, listed, sql
from values import COMPARISONS, INTEGERS, Values, columns_of, select_list

MOST_ROWS = 250_000
# Of the two sides of a join without equal keys.
MOST_PAIRS = 200_000
ALL = ", ".join(COLUMNS)
KEY_COLUMNS = ["k", "k", "k", "k", "id", "id", "id", "n", "d", "t", "s", "l", "f", "m"]
OUTER_JOINS = ["LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"]
FILTERING_JOINS = ["LEFT SEMI JOIN", "LEFT ANTI JOIN"]


class TooLarge(Exception):
    pass


def relation(pattern: str, *values: str | Sql) -> Sql:
    return sql(f"({pattern})", *values, kind="relation")


def scan(table: Table) -> Sql:
    return sql(f"data.{table.name}", kind="relation")


class Relations(Values):
    def __init__(self, chance: random.Random, count: Callable[[str], int], max_rows: int = MOST_ROWS) -> None:
        super().__init__(chance)
        self.count = functools.cache(count)
        self.max_rows = max_rows
        self.numbers = itertools.count(1)
        # Queries in WITH that may be read once more.
        self.named: list[Sql] = []

    def alias(self) -> str:
        return f"r{next(self.numbers)}"

    def rows(self, source: Sql) -> int:
        """Of what can stand behind FROM."""
        rows = self.count(sql(f"SELECT count(*) FROM (SELECT 1 FROM {{}} LIMIT {self.max_rows + 1})", source).text(DUCKDB))
        if rows > self.max_rows:
            raise TooLarge
        return rows

    def any(self, depth: int) -> Sql:
        if self.named and self.happens(35):
            return self.chance.choice(self.named)
        shapes: dict[Callable[[int], Sql], int] = {
            self.joined: 30, self.grouped: 14, self.with_subquery: 16, self.filtered: 6, self.computed: 3, self.combined: 8,
            self.windowed: 6, self.latest: 6, self.limited: 6, self.shared: 5, self.distinct: 2, self.padded: 10, self.framed: 10}
        for _ in range(4 if depth > 0 else 0):
            try:
                made = self.chance.choices(list(shapes), list(shapes.values()))[0](depth - 1)
                if self.rows(made) or self.happens(12):
                    return made
            except TooLarge:
                continue
        table = scan(self.chance.choices(TABLES, [table.weight for table in TABLES])[0])
        return self.where(table) if self.happens(30) else table

    def side(self, depth: int) -> Sql:
        return self.any(self.chance.randint(0, depth))

    def where(self, rows: Sql) -> Sql:
        alias = self.alias()
        return relation(f"SELECT {ALL} FROM {{}} {alias} WHERE {{}}", rows, self.condition([alias]))

    def filtered(self, depth: int) -> Sql:
        return self.where(self.any(depth))

    def computed(self, depth: int) -> Sql:
        alias = self.alias()
        values = columns_of(alias) | {column: self.value([alias], column) for column in self.some(1, 4)}
        return relation(f"SELECT {{}} FROM {{}} {alias}", select_list(values), self.any(depth))

    def padded(self, depth: int) -> Sql:
        """Constants to which an outer join or a rollup adds NULL, mostly below an order."""
        alias, columns = self.alias(), self.some(2, 4)
        values = columns_of(alias) | {column: self.filler(column) for column in columns[1:]}
        rows = relation(f"SELECT {{}} FROM {{}} {alias}", select_list(values), self.any(depth))
        if self.happens(50):
            by = ", ".join(f"{alias}.{column}" for column in self.chance.sample(columns, len(columns)))
            rows = relation(f"SELECT {{}} FROM {{}} {alias} GROUP BY ROLLUP ({by}) HAVING count(*) > 0",
                            select_list(self.only(alias, columns)), rows)
        else:
            other, side = self.alias(), self.side(depth)
            on = self.equal_keys(sql(f"{{}} {other}", side), [other], rows, alias)
            rows = relation(f"SELECT {{}} FROM {{}} {other} {self.chance.choice(['LEFT', 'FULL'])} JOIN {{}} {alias} ON {{}}",
                            select_list(columns_of(other) | {column: f"{alias}.{column}" for column in columns[1:]}), side, rows, on)
        if self.happens(25):
            return rows
        order = self.window_order([f"{alias}.{column}" for column in reversed(columns)])
        values, tail = self.only(alias, columns), f" ORDER BY {order}{self.limit()}"
        if self.happens(50):
            values, tail = columns_of(alias) | {"n": f"rank() OVER (ORDER BY {order})"}, ""
        return relation(f"SELECT {{}} FROM {{}} {alias}{tail}", select_list(values), rows)

    def shared(self, depth: int) -> Sql:
        """A query in WITH, read at least twice."""
        named = sql(f"SELECT {ALL} FROM {{}} {self.alias()}", self.any(depth), kind="relation", name=f"w{next(self.numbers)}")
        self.named.append(named)
        other = self.chance.choice([named, self.where(named), self.groups(named)])
        return self.join([named, other]) if self.happens(70) else self.set_operation([named, other])

    def joined(self, depth: int) -> Sql:
        return self.join([self.any(depth), *(self.side(depth) for _ in range(self.chance.choice([1, 1, 1, 2, 2, 3])))])

    def join(self, sides: list[Sql]) -> Sql:
        aliases = [self.alias()]
        source = sql(f"{{}} {aliases[0]}", sides[0])
        is_inner = self.happens(30)
        for side in sides[1:]:
            alias = self.alias()
            kind = "JOIN" if is_inner else self.chance.choice(["JOIN", "JOIN", *OUTER_JOINS, *FILTERING_JOINS])
            on = self.matching(source, aliases, side, alias)
            source = sql("{}{}", source, sql(f" {kind} {{}} {alias} ON {{}}", side, on, plain=""))
            aliases += [] if kind in FILTERING_JOINS else [alias]
        values: dict[str, str | Sql] = {column: self.mostly_column(aliases, column) for column in COLUMNS}
        where = sql(" WHERE {}", self.condition(aliases), plain="") if self.happens(30) else ""
        return relation("SELECT {} FROM {}{}", select_list(values), source, where)

    def matching(self, source: Sql, aliases: list[str], side: Sql, alias: str) -> Sql:
        """A condition between the two with a bearable number of pairs to look at."""
        if self.happens(8) and self.rows(source) * self.rows(side) <= MOST_PAIRS:
            return self.comparison(aliases, alias)
        keys = self.equal_keys(source, aliases, side, alias)
        if not self.happens(30):
            return keys
        more = self.comparison(aliases, alias) if self.happens(50) else self.condition([*aliases, alias], 1)
        return sql("{}{}", keys, sql(" AND {}", more, plain=""))

    def equal_keys(self, source: Sql, aliases: list[str], side: Sql, alias: str) -> Sql:
        for count in (self.chance.choice([1, 1, 1, 2]), 1, 2, 3):
            pairs = []
            for column in self.chance.sample(KEY_COLUMNS, count):
                form = "({} IS NOT DISTINCT FROM {})" if self.happens(8) else "{} = {}"
                pairs.append(sql(form, self.mostly_column(aliases, column), f"{alias}.{self.alike(column)}"))
            keys = listed(pairs, " AND ")
            try:
                self.rows(sql(f"{{}} JOIN {{}} {alias} ON {{}}", source, side, keys))
                return keys
            except TooLarge:
                continue
        raise TooLarge

    def comparison(self, aliases: list[str], alias: str) -> Sql:
        column = self.chance.choice(COLUMNS)
        return sql(f"{self.chance.choice(aliases)}.{column} {self.chance.choice(COMPARISONS[1:])} {alias}.{column}")

    def with_subquery(self, depth: int) -> Sql:
        rows, alias = self.any(depth), self.alias()
        values = columns_of(alias)
        if self.happens(15):
            column = self.chance.choice(COLUMNS)
            values[column] = sql("{}", self.scalar(rows, alias, column, depth), plain=f"{alias}.{column}")
            return relation(f"SELECT {{}} FROM {{}} {alias}", select_list(values), rows)
        test = self.subquery_test(rows, alias, depth)
        if self.happens(12):
            # As a value, IN of a subquery is false in Spark where it is NULL in DuckDB.
            values["n"] = sql("CASE WHEN {} THEN 1 ELSE 0 END", test)
            return relation(f"SELECT {{}} FROM {{}} {alias}", select_list(values), rows)
        if self.happens(40):
            other = self.subquery_test(rows, alias, 0) if self.happens(35) else self.test([alias])
            test = sql(self.chance.choice(["({} AND {})", "({} OR {})"]), test, other, kind="condition")
        return relation(f"SELECT {ALL} FROM {{}} {alias} WHERE {{}}", rows, test)

    def subquery_test(self, rows: Sql, alias: str, depth: int) -> Sql:
        column, negation = self.chance.choice(KEY_COLUMNS), self.chance.choice(["", "NOT "])
        if self.happens(20):
            operator, value = self.chance.choice(COMPARISONS), self.scalar(rows, alias, column, depth)
            return sql(f"({alias}.{column} {operator} {{}})", value, kind="condition")
        side, inner, source = self.side(depth), self.alias(), sql(f"{{}} {alias}", rows)
        if self.happens(40):
            on = self.test([alias]) if self.happens(12) else self.matching(source, [alias], side, inner)
            return sql(f"({negation}EXISTS (SELECT 1 FROM {{}} {inner} WHERE {{}}))", side, on, kind="condition")
        key = f"{inner}.{self.alike(column)}"
        rest: str | Sql = self.chance.choice(["", f" WHERE {key} IS NOT NULL", f" GROUP BY {key} HAVING count(*) > 2"])
        if self.happens(20):
            rest = sql(" WHERE {}", self.equal_keys(source, [alias], side, inner), plain="")
        return sql(f"({alias}.{column} {negation}IN (SELECT {key} FROM {{}} {inner}{{}}))", side, rest, kind="condition")

    def scalar(self, rows: Sql, alias: str, column: str, depth: int) -> Sql:
        inner = self.alias()
        keys = [f"{inner}.{key} = {alias}.{key}" for key in self.chance.sample(KEY_COLUMNS, self.chance.choice([0, 1, 1, 1, 2]))]
        keys += [self.test([alias]).body()] if self.happens(12) else []
        where = f" WHERE {' AND '.join(keys)}" if keys else ""
        side = rows if self.happens(25) else self.side(depth)
        return sql(f"(SELECT {{}} FROM {{}} {inner}{where})", self.aggregate(inner, column), side)

    def grouped(self, depth: int) -> Sql:
        return self.groups(self.any(depth))

    def groups(self, rows: Sql) -> Sql:
        alias, keys = self.alias(), self.some(0 if self.happens(30) else 1, 3)
        values = columns_of(alias) | {column: self.aggregate(alias, column) for column in COLUMNS if column not in keys}
        names = [f"{alias}.{key}" for key in keys]
        by, having = ", ".join(names), []
        if keys and self.happens(30):
            sets = ", ".join(f"({', '.join(self.chance.sample(names, self.chance.randint(0, len(names))))})" for _ in range(2))
            by = self.chance.choice([f"ROLLUP ({by})", f"CUBE ({by})", f"GROUPING SETS (({by}), {sets})"])
            # Without rows, DuckDB has a total and Spark has none.
            having.append(sql("count(*) > 0"))
            if "n" not in keys and self.happens(50):
                values["n"] = f"CAST(grouping({self.chance.choice(names)}) AS int)"
        if self.happens(25):
            column = self.chance.choice(["n", "d"])
            test = f"{{}} {self.chance.choice(COMPARISONS)} {self.constant(column)}"
            having.append(sql(test, self.aggregate(alias, column), plain="TRUE"))
        return relation(f"SELECT {{}} FROM {{}} {alias}{f' GROUP BY {by}' if keys else ''}{' HAVING ' if having else ''}{{}}",
                        select_list(values), rows, listed(having, " AND "))

    def only(self, alias: str, columns: list[str]) -> dict[str, str | Sql]:
        """These columns, and constants for the others. Rows that an order by them does not distinguish are then equal."""
        return {column: f"{alias}.{column}" if column in columns else self.filler(column) for column in COLUMNS}

    def distinct(self, depth: int) -> Sql:
        alias = self.alias()
        return relation(f"SELECT DISTINCT {{}} FROM {{}} {alias}", select_list(self.only(alias, self.some(1, 7))), self.any(depth))

    def combined(self, depth: int) -> Sql:
        return self.set_operation([self.any(depth), *(self.side(depth) for _ in range(self.chance.choice([1, 1, 2])))])

    def set_operation(self, sides: list[Sql]) -> Sql:
        operator = self.chance.choice(["UNION ALL"] * 4 + ["UNION", "INTERSECT", "INTERSECT ALL", "EXCEPT", "EXCEPT ALL"])
        alias = self.alias()
        values = select_list(self.only(alias, COLUMNS if operator == "UNION ALL" else self.some(1, 3)))
        return relation("{}", listed([sql(f"SELECT {{}} FROM {{}} {alias}", values, side) for side in sides], f" {operator} "))

    def limited(self, depth: int) -> Sql:
        alias, columns = self.alias(), self.some(0 if self.happens(40) else 2, 7)
        order = f" ORDER BY {self.order(columns)}" if columns else ""
        values = select_list(self.only(alias, columns))
        tail = f" OFFSET {self.chance.choice([1, 30, 1000])}" if self.happens(20) else self.limit()
        return relation(f"SELECT {{}} FROM {{}} {alias}{order}{tail}", values, self.any(depth))

    def limit(self) -> str:
        offset = f" OFFSET {self.chance.choice([1, 30, 1000])}" if self.happens(20) else ""
        return f" LIMIT {self.chance.choice([1, 5, 100, 1500, 10000])}{offset}"

    def window(self, alias: str, columns: list[str], least_keys: int) -> str:
        names = [f"{alias}.{column}" for column in columns]
        keys = self.chance.randint(least_keys, min(2, len(names) - 1))
        return f"{'PARTITION BY ' if keys else ''}{', '.join(names[:keys])} ORDER BY {self.window_order(names[keys:])}"

    def window_order(self, names: list[str]) -> str:
        """Lake fails on a frame of RANGE whose first key is a struct. The field gives the same order."""
        return self.order([f"{names[0]}.a" if names[0].endswith(".p") else names[0], *names[1:]])

    def windowed(self, depth: int) -> Sql:
        alias, columns = self.alias(), self.some(2, 5)
        if self.happens(50):
            # These give equal values to rows that the order does not distinguish.
            values = columns_of(alias)
            for column in self.some(1, 3):
                calls = [f"min({alias}.{column})", f"max({alias}.{column})"]
                calls += ["rank()", "dense_rank()", "count(*)", f"sum({alias}.{column})"] if column in INTEGERS else []
                call, over = self.chance.choice(calls), self.window(alias, self.some(2, 3), 0)
                over = over.partition(" ORDER BY")[0] if "rank" not in call and self.happens(50) else over
                values[column] = sql(f"{call} OVER ({over})", plain=f"{alias}.{column}")
        else:
            values, column = self.only(alias, columns), self.chance.choice(columns)
            over, own = self.window(alias, columns, 0), f"{alias}.{column}"
            calls = [f"lag({own}) OVER ({over})", f"lead({own}, 2) OVER ({over})", f"first_value({own}) OVER ({over})",
                     f"max({own}) OVER ({over} ROWS BETWEEN 2 PRECEDING AND 1 FOLLOWING)"]
            values[column] = sql(self.chance.choice(calls), plain=own)
            values["n"] = sql(f"{self.chance.choice(['row_number()', 'ntile(4)'])} OVER ({over})", plain="0")
        return relation(f"SELECT {{}} FROM {{}} {alias}", select_list(values), self.any(depth))

    def framed(self, depth: int) -> Sql:
        """An aggregate over a frame that grows or moves. The order has all columns that are kept."""
        alias, column = self.alias(), self.chance.choice(["f", "f", "f", "k", "n", "d", "m", "s"])
        columns = list(dict.fromkeys([*self.some(2, 3), column]))
        calls = ["min", "max", *(["sum"] if column not in ("m", "s") else []), *(["count"] if column in INTEGERS else [])]
        frame = self.chance.choice(["UNBOUNDED PRECEDING AND CURRENT ROW", "UNBOUNDED PRECEDING AND 1 PRECEDING",
                                    "2 PRECEDING AND CURRENT ROW", "3 PRECEDING AND 1 PRECEDING", "1 FOLLOWING AND 4 FOLLOWING"])
        call = f"{self.chance.choice(calls)}({alias}.{column}) OVER ({self.window(alias, columns, 0)} ROWS BETWEEN {frame})"
        values = self.only(alias, columns) | {column: sql(call, plain=f"{alias}.{column}")}
        rows = relation(f"SELECT {{}} FROM {{}} {alias}", select_list(values), self.any(depth))
        order = self.order(list(dict.fromkeys([column, *columns])))
        kept = select_list(self.only(alias, columns))
        return relation(f"SELECT {{}} FROM {{}} {alias} ORDER BY {order}{self.limit()}", kept, rows) if self.happens(40) else rows

    def latest(self, depth: int) -> Sql:
        alias, outer, columns = self.alias(), self.alias(), self.some(2, 7)
        call = f"{self.chance.choice(['row_number'] * 4 + ['rank'])}() OVER ({self.window(alias, columns, 1)})"
        test = self.chance.choice(["= 1", "= 1", "= 1", "<= 1", "< 2", "<= 3", "= 2", "> 1"])
        values, rows = select_list(self.only(alias, columns)), self.any(depth)
        if self.happens(30):
            return relation(f"SELECT {{}} FROM {{}} {alias} QUALIFY {call} {test}", values, rows)
        more = sql(" AND {}", self.test([outer]), plain="") if self.happens(30) else ""
        given = select_list(columns_of(outer) | ({"n": "place"} if self.happens(30) else {}))
        return relation(f"SELECT {{}} FROM (SELECT {{}}, {call} AS place FROM {{}} {alias}) {outer} WHERE place {test}{{}}",
                        given, values, rows, more)
