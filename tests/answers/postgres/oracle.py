"""Compares the gateway's values of random expressions with PostgreSQL's, and shrinks those that differ."""
import dataclasses
import re
import sys
import time
from collections.abc import Iterator

import psycopg
from expressions import Expression, Generator

ZONES = ["UTC", "Europe/Vienna", "America/New_York"]
# For each seed and zone, once of constants and once over columns.
EXPRESSIONS = 120
EXPRESSIONS_PER_QUERY = 20
ROWS = 8
MAX_DIGITS = 38
NUMERIC_OID = 1700
DATE_OIDS = {1082, 1114, 1184}


@dataclasses.dataclass(frozen=True)
class Column:
    oid: int
    values: tuple[str | None, ...]

    def is_in_range(self) -> bool:
        """Whether the values are among those that Lake promises: 38 digits, and the years 1 to 9999."""
        values = [value for value in self.values if value]
        if self.oid == NUMERIC_OID:
            return all(sum(map(str.isdigit, value)) <= MAX_DIGITS for value in values)
        return self.oid not in DATE_OIDS or not any(re.search(r"^\d{5}| BC$", value) for value in values)


@dataclasses.dataclass(frozen=True)
class Failure:
    state: str
    message: str


class Server:
    def __init__(self, url: str) -> None:
        self.connection = psycopg.connect(url, autocommit=True)

    def ask(self, sql: str) -> list[Column] | Failure:
        result = self.connection.pgconn.exec_(sql.encode())
        if self.connection.pgconn.status != psycopg.pq.ConnStatus.OK:
            sys.exit(f"the connection was lost during: {sql}")
        if state := result.error_field(psycopg.pq.DiagnosticField.SQLSTATE):
            return Failure(state.decode(), (result.error_field(psycopg.pq.DiagnosticField.MESSAGE_PRIMARY) or b"").decode())

        def text(row: int, column: int) -> str | None:
            value = result.get_value(row, column)
            return None if value is None else value.decode()

        return [Column(result.ftype(at), tuple(text(row, at) for row in range(result.ntuples))) for at in range(result.nfields)]

    def execute(self, sql: str) -> None:
        if isinstance(answer := self.ask(sql), Failure):
            sys.exit(f"{answer.message}\n  in: {sql[:300]}")


@dataclasses.dataclass
class Comparison:
    postgres: Server
    lake: Server
    # The clauses after the select list.
    source: str

    def differences(self, expressions: list[Expression]) -> Iterator[str]:
        valid = []
        for expression in expressions:
            if isinstance(self.postgres.ask(self.query(expression)), Failure):
                yield from self.shrunk(expression)
            else:
                valid.append(expression)
        for first in range(0, len(valid), EXPRESSIONS_PER_QUERY):
            yield from self.batch_differences(valid[first:first + EXPRESSIONS_PER_QUERY])

    def batch_differences(self, batch: list[Expression]) -> list[str]:
        query = self.query(*batch)
        expected, found = self.postgres.ask(query), self.lake.ask(query)
        if expected == found:
            return []
        if isinstance(expected, list) and isinstance(found, list):
            batch = [expression for expression, one, other in zip(batch, expected, found) if one != other]
        alone = [difference for expression in batch for difference in self.shrunk(expression)]
        return alone or [f"{query}\n    only together; Lake: {found}"]

    def shrunk(self, expression: Expression) -> list[str]:
        """The difference of the smallest sub-expression that has one, if the expression differs."""
        query = self.query(expression)
        expected, found = self.postgres.ask(query), self.lake.ask(query)
        if expected == found or (isinstance(expected, Failure) and isinstance(found, Failure) and not found.state.startswith("XX")):
            return []
        for child in expression.children:
            if smaller := self.shrunk(child):
                return smaller
        return [f"{query}\n    PostgreSQL: {shown(expected)}\n    Lake:       {shown(found)}{self.inputs(expression)}"]

    def comparable(self, expression: Expression) -> Expression | None:
        """SQL leaves open whether a part that fails is evaluated, so such a part stands for its whole expression."""
        for part in expression.bottom_up():
            answer = self.postgres.ask(self.query(part))
            if isinstance(answer, Failure):
                if answer.state.startswith("42"):
                    sys.exit(f"a form of the generator is invalid: {part.sql}: {answer.message}")
                return part
            if not answer[0].is_in_range():
                return None
        return expression

    def inputs(self, expression: Expression) -> str:
        children = expression.children if self.source else ()
        return "".join(f"\n    {child.sql}: {shown(self.postgres.ask(self.query(child)))}" for child in children)

    def query(self, *expressions: Expression) -> str:
        return f"SELECT {', '.join(f'{expression.sql} AS c{at}' for at, expression in enumerate(expressions))}{self.source}"


def compare_seeds(seeds: range, postgres_url: str, lake_url: str) -> int:
    """Prints the differences, and returns their number."""
    started, compared, differences = time.monotonic(), 0, 0
    servers = Server(postgres_url), Server(lake_url)

    def execute(*statements: str) -> None:
        for server in servers:
            for statement in statements:
                server.execute(statement)

    execute("CREATE SCHEMA generated", "SET statement_timeout = '60s'")
    for seed in seeds:
        generator, table = Generator(str(seed)), f"generated.seed_{seed}"
        execute("SET timezone = 'UTC'", *generator.table(table, ROWS))
        for zone in ZONES:
            execute(f"SET timezone = '{zone}'")
            for source, column_share in (("", 0.0), (f" FROM {table} ORDER BY id", 0.75)):
                comparison = Comparison(*servers, source)
                made = (comparison.comparable(generator.expression(column_share)) for _ in range(EXPRESSIONS))
                expressions = [expression for expression in made if expression]
                compared += len(expressions)
                for difference in dict.fromkeys(comparison.differences(expressions)):
                    differences += 1
                    print(f"seed {seed}, {zone}: {difference}", flush=True)
    for server in servers:
        server.connection.close()
    print(f"Expressions: {compared} compared in {time.monotonic() - started:.0f} s, {differences} differences", flush=True)
    return differences


def shown(answer: list[Column] | Failure) -> str:
    if isinstance(answer, Failure):
        return f"error {answer.state}, {' '.join(answer.message.split())[:200]}"
    return "; ".join(f"type {column.oid}, {list(column.values)}" for column in answer)
