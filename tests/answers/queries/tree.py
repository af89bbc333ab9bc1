"""SQL as a tree of texts, and the smaller trees that may show the same fault."""
import dataclasses
import itertools
import re
from collections.abc import Callable, Iterator, Sequence

SPARK, DUCKDB = "spark", "duckdb"


@dataclasses.dataclass(frozen=True)
class Sql:
    parts: tuple["str | Sql", ...]
    # A node may be replaced by one of its kind below it. No such replacement may make an answer undetermined.
    kind: str = ""
    # It may also be replaced by this text.
    plain: str | None = None
    # With a name, it stands in the WITH of the query.
    name: str = ""
    # With a dialect, it is left out of the text of the other one.
    dialect: str = ""

    def children(self) -> list["Sql"]:
        return [part for part in self.parts if isinstance(part, Sql)]

    def below(self) -> Iterator["Sql"]:
        """All nodes below it, each before its own children."""
        for child in self.children():
            yield child
            yield from child.below()

    def body(self, dialect: str = SPARK) -> str:
        if self.dialect not in ("", dialect):
            return ""
        return "".join(part if isinstance(part, str) else part.name or part.body(dialect) for part in self.parts)

    def text(self, dialect: str = SPARK) -> str:
        named = {node.name: node for node in reversed(list(self.below())) if node.name}
        definitions = ", ".join(f"{name} AS ({node.body(dialect)})" for name, node in named.items())
        return f"WITH {definitions} {self.body(dialect)}" if named else self.body(dialect)

    def replaced(self, old: "Sql", new: "Sql") -> "Sql":
        if self == old:
            return new
        parts = tuple(part if isinstance(part, str) else part.replaced(old, new) for part in self.parts)
        return dataclasses.replace(self, parts=parts)


def sql(pattern: str, *values: str | Sql, kind: str = "", plain: str | None = None, name: str = "") -> Sql:
    """The values stand in the places of `{}`."""
    pairs = zip(pattern.split("{}"), [*values, ""], strict=True)
    return Sql(tuple(itertools.chain.from_iterable(pairs)), kind, plain, name)


def translated(spark: str, duckdb: str, *values: str | Sql) -> Sql:
    """What the two write differently. The values stand in the places of `{0}`, `{1}` and so on, as often as these occur."""
    def filled(pattern: str, dialect: str) -> Sql:
        pieces = re.split(r"\{(\d)\}", pattern)
        return Sql(tuple(values[int(piece)] if place % 2 else piece for place, piece in enumerate(pieces)), dialect=dialect)
    return Sql((filled(spark, SPARK), filled(duckdb, DUCKDB)))


def listed(values: Sequence[str | Sql], between: str = ", ") -> Sql:
    return sql(between.join("{}" for _ in values), *values)


def shrunk(query: Sql, is_faulty: Callable[[Sql], bool], tries: int) -> Sql:
    """The shortest faulty query that so many tries find."""
    tried: set[tuple[Sql, Sql]] = set()
    for _ in range(tries):
        savings = {(old, new): len(old.body()) - len(new.body()) for old, new in replacements(query) if (old, new) not in tried}
        step = max(savings, key=savings.__getitem__, default=None)
        if step is None or savings[step] <= 0:
            break
        tried.add(step)
        if is_faulty(smaller := query.replaced(*step)):
            query = smaller
    return query


def replacements(query: Sql) -> Iterator[tuple[Sql, Sql]]:
    for node in query.below():
        if node.plain is not None:
            yield node, sql("{}", node.plain)
        if node.kind:
            yield from ((node, other) for other in nearest(node, node.kind))


def nearest(node: Sql, kind: str) -> Iterator[Sql]:
    for child in node.children():
        yield from [child] if child.kind == kind else nearest(child, kind)
