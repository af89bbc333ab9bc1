"""The texts of a query: in Spark's SQL, and for DuckDB with the values by which its rows are ordered."""
import dataclasses

import sqlglot
from sqlglot import exp


@dataclasses.dataclass
class Ordered:
    """A query without its LIMIT, so that all rows are known which may be the last ones."""
    text: str
    # How many columns at the end are not of the answer.
    added: int
    # The columns by which the rows are ordered; those that were added count from the end.
    keys: list[int]
    limit: int | None


def spark(text: str) -> str:
    """The two sort NULL in different places and cast in different ways, which is written out where it matters."""
    tree = sqlglot.parse_one(text, read="duckdb")
    return tree.sql("spark", pretty=True, unsupported_level=sqlglot.ErrorLevel.RAISE)


def ordered(text: str) -> Ordered:
    tree = sqlglot.parse_one(text, read="duckdb")
    limit, order = tree.args.get("limit"), tree.args.get("order")
    tree.set("limit", None)
    named = {column.alias: column.this for column in tree.selects if isinstance(column, exp.Alias)}
    keys: list[int] = []
    added = []
    for key in (term.this for term in order.expressions) if order else []:
        if isinstance(key, exp.Literal):
            keys.append(int(key.name) - 1)
        else:
            added.append(key.transform(lambda node: meant(node, named)))
            keys.append(-len(added))
    # The last one that was added is the first from the end.
    for number, key in enumerate(reversed(added)):
        tree.select(exp.alias_(key, f"sort_key_{number}"), copy=False)
    return Ordered(tree.sql("duckdb"), len(added), keys, int(limit.expression.name) if limit else None)


def meant(node: exp.Expression, named: dict[str, exp.Expression]) -> exp.Expression:
    """What ORDER BY means by the name of a column of the answer. Beside the other columns it could be one of a table."""
    if isinstance(node, exp.Column) and not node.table and node.name in named:
        return exp.paren(named[node.name].copy())
    return node
