"""A query of the suite, and what is expected of it."""
import dataclasses
from typing import Literal

MB = 1 << 20


@dataclasses.dataclass
class Query:
    name: str
    sql: str
    # The same work for DuckDB, if `sql` is not its dialect.
    duckdb: str = ""
    # What gives the expected rows, if that is not `duckdb`. It may have rows beyond `limit`, and `added` columns at the end.
    reference: str = ""
    limit: int | None = None
    added: int = 0
    is_ordered: bool = False
    # The columns of `reference` that order the rows, if there may be ties.
    keys: list[int] | None = None
    # The size of the rows that it makes, beside those of its tables.
    generated_bytes: int = 0
    # `cancel` runs it until a timeout, twice. `login` connects while silent connections are open.
    client: Literal["spark", "postgres", "step", "cancel", "login"] = "spark"
    # Workers would get nothing of it.
    stays_in_gateway: bool = False
    # It passes a documented limit of statements, so Lake may refuse it whatever DuckDB does.
    is_beyond_limits: bool = False

    def __post_init__(self) -> None:
        self.duckdb = self.duckdb or self.sql
        self.reference = self.reference or self.duckdb

    def runs_on(self, target: str) -> bool:
        return self.client != "step" if target == "gateway" else not self.stays_in_gateway
