"""Joins that search sorted ranges: BETWEEN, inequalities, lookups in a history, and ASOF."""
import dataclasses
from collections.abc import Callable

from relations import ALL, FILTERING_JOINS, OUTER_JOINS, Relations, TooLarge
from selections import Selection, input_rows, own_columns
from tables import COLUMNS
from tree import DUCKDB, Sql, listed, sql, translated
from values import INTEGERS

# Of rows with equal keys. DuckDB compares them all, unless a join has just two inequalities.
MOST_PAIRS = 10_000_000
INEQUALITIES = ["<", "<=", ">", ">="]
# Lake searches only where a key has eight rows on average, which `id` rarely has.
KEY_COLUMNS = ["k", "k", "k", "n", "d", "t", "s", "l", "m", "id"]
# The ends of a range that begins at `{0}`. With `{1}`, a small integer or NULL, some end before they begin.
OF_INTEGERS = ["{0}", "{0} + 1", "{0} + 3", "{0} + 40", "{0} + {1}", "{0} + {1} * 100", "{0} + 2.5"]
OF_TEXTS = ["{0}", "{0} || '5'", "{0} || 'z'"]
ENDS = {"id": OF_INTEGERS, "k": OF_INTEGERS, "n": OF_INTEGERS, "s": OF_TEXTS, "l": OF_TEXTS,
        "d": ["{0} + 0.25", "{0} + 20", "{0} + {1}"], "f": ["{0} + 0.25", "{0} + 20", "{0} + {1}"],
        "t": ["{0}", "{0} + 2", "last_day({0})"], "m": ["{0} + INTERVAL 15 MINUTE", "{0} + INTERVAL 9 HOUR"]}
RANGE_COLUMNS = [*ENDS, "id", "k", "m", "m"]


@dataclasses.dataclass(frozen=True)
class Sides:
    """The alias of the points, that of the ranges, the column that is compared, and those that are equal."""
    points: str
    ranges: str
    column: str
    keys: list[str]

    def point(self) -> str:
        return f"{self.points}.{self.column}"

    def start(self) -> str:
        return f"{self.ranges}.{self.column}"

    def equalities(self) -> list[str]:
        return [f"{self.points}.{key} = {self.ranges}.{key}" for key in self.keys]


def by_ranges(made: Relations) -> Selection:
    sides = sides_of(made)
    kind = made.chance.choice(["JOIN", "JOIN", "JOIN", *OUTER_JOINS, *FILTERING_JOINS * 2])
    form = made.chance.choice([between, between, between, overlap, one_inequality, two_columns, open_ends, lookup, lookup])
    equalities = [f"({equality.replace('=', 'IS NOT DISTINCT FROM')})" if made.happens(12) else equality
                  for equality in sides.equalities()]
    more = [made.test([sides.points, sides.ranges])] if made.happens(20) else []
    on = listed([*equalities, form(made, sides), *more], " AND ")
    is_sorted_by_duckdb = form in (between, overlap) and not (sides.keys or more) and kind not in FILTERING_JOINS

    def ranges_of(rows: Sql) -> Sql:
        return history(sides, rows) if form is lookup else rows

    def fits(points: Sql, rows: Sql) -> bool:
        if not is_sorted_by_duckdb and pairs(made, sides, points, ranges_of(rows)) > MOST_PAIRS:
            return False
        try:
            made.rows(sql(f"{{}} {sides.points} JOIN {{}} {sides.ranges} ON {{}}", points, ranges_of(rows), on))
        except TooLarge:
            return False
        return True

    points, rows = thinned(made, fits)
    both = [(sides.points, points), (sides.ranges, ranges_of(rows))]
    (left, left_rows), (right, right_rows) = made.chance.sample(both, 2)
    source = sql(f"{{}} {left} {kind} {{}} {right} ON {{}}", left_rows, right_rows, on)
    results = own_columns(left if kind in FILTERING_JOINS else right, shown_columns(made, sides))
    return Selection(own_columns(left, shown_columns(made, sides)), results, source)


def as_of(made: Relations) -> Selection:
    sides = sides_of(made)
    points, rows = thinned(made, lambda points, rows: not sides.keys or pairs(made, sides, points, rows) <= MOST_PAIRS)
    one, other = made.chance.sample([sides.point(), sides.start()], 2)
    match = f"{one} {made.chance.choice(INEQUALITIES)} {other}"
    on = f" ON {' AND '.join(sides.equalities())}" if sides.keys else ""
    source = translated(f"{{0}} {sides.points} ASOF JOIN {{1}} {sides.ranges} MATCH_CONDITION ({match}){on}",
                        f"{{0}} {sides.points} ASOF LEFT JOIN {{1}} {sides.ranges} ON {' AND '.join([*sides.equalities(), match])}",
                        points, versions(sides, rows))
    return Selection(own_columns(sides.points, shown_columns(made, sides)), own_columns(sides.ranges, shown_columns(made, sides)),
                     source)


def between(made: Relations, sides: Sides) -> str:
    last = end(made, sides.ranges, sides.column)
    if made.happens(50):
        point = f"{sides.points}.{made.alike(sides.column)}"
        return f"{point} BETWEEN {sides.start()} AND {last}"
    return f"{before(made, sides.start(), sides.point())} AND {before(made, sides.point(), last)}"


def overlap(made: Relations, sides: Sides) -> str:
    ends = end(made, sides.ranges, sides.column), end(made, sides.points, sides.column)
    return f"{before(made, sides.point(), ends[0])} AND {before(made, sides.start(), ends[1])}"


def one_inequality(made: Relations, sides: Sides) -> str:
    return f"{sides.point()} {made.chance.choice(INEQUALITIES)} {sides.start()}"


def two_columns(made: Relations, sides: Sides) -> str:
    other = made.chance.choice([column for column in ENDS if column not in (sides.column, *sides.keys)])
    return f"{one_inequality(made, sides)} AND {one_inequality(made, dataclasses.replace(sides, column=other))}"


def open_ends(made: Relations, sides: Sides) -> str:
    """A bound that is NULL excludes no point."""
    first, last = before(made, sides.start(), sides.point()), end(made, sides.ranges, sides.column)
    first = f"({sides.start()} IS NULL OR {first})" if made.happens(50) else first
    return f"{first} AND ({before(made, sides.point(), last)} OR {last} IS NULL)"


def lookup(made: Relations, sides: Sides) -> str:
    """The version of a history that was valid at the point."""
    point, till = sides.point(), f"{sides.ranges}.till"
    last = made.chance.choice([f"({till} IS NULL OR {point} < {till})", f"({point} < {till} OR {till} IS NULL)", f"{point} < {till}",
                               f"{point} < coalesce({till}, {made.constant(sides.column)})"])
    return f"{point} >= {sides.start()} AND {last}"


def sides_of(made: Relations) -> Sides:
    column = made.chance.choice(RANGE_COLUMNS)
    keys = made.chance.sample([key for key in KEY_COLUMNS if key != column], made.chance.choice([0, 0, 0, 1, 1, 1, 2]))
    return Sides(made.alias(), made.alias(), column, list(dict.fromkeys(keys)))


def shown_columns(made: Relations, sides: Sides) -> list[str]:
    return list(dict.fromkeys([sides.column, made.chance.choice(INTEGERS), *made.some(0, 4)]))


def end(made: Relations, alias: str, column: str) -> str:
    """Some are NULL where the start is not."""
    last = made.chance.choice(ENDS[column]).format(f"{alias}.{column}", f"{alias}.n % 10")
    return f"(CASE WHEN {alias}.s IS NOT NULL THEN {last} END)" if made.happens(25) else f"({last})"


def before(made: Relations, less: str, greater: str) -> str:
    return made.chance.choice([f"{less} < {greater}", f"{less} <= {greater}", f"{greater} > {less}", f"{greater} >= {less}"])


def versions(sides: Sides, rows: Sql) -> Sql:
    """One row for each key and time, because a join may take any of several."""
    by = [*sides.keys, sides.column]
    values = ", ".join(column if column in by else f"max({column}) AS {column}" for column in COLUMNS)
    return sql(f"(SELECT {values} FROM {{}} raw GROUP BY {', '.join(by)})", rows)


def history(sides: Sides, rows: Sql) -> Sql:
    keys = f"PARTITION BY {', '.join(sides.keys)} " if sides.keys else ""
    till = f"lead({sides.column}) OVER ({keys}ORDER BY {sides.column} NULLS FIRST)"
    return sql(f"(SELECT {ALL}, {till} AS till FROM {{}} dated)", versions(sides, rows))


def thinned(made: Relations, fits: Callable[[Sql, Sql], bool]) -> tuple[Sql, Sql]:
    """Two inputs that lose rows until they fit. The smaller one loses them first, so the other may still fill many batches."""
    inputs, steps = [input_rows(made), input_rows(made)], [1, 1]
    for _ in range(6):
        one, other = (rows if step == 1 else sql(f"(SELECT {ALL} FROM {{}} thin WHERE coalesce(id, k, 0) % {step} = 0)", rows)
                      for rows, step in zip(inputs, steps))
        if fits(one, other):
            return one, other
        sizes = [made.rows(one), made.rows(other)]
        steps[sizes.index(min(sizes) if min(sizes) > 200 else max(sizes))] *= 7
    raise TooLarge


def pairs(made: Relations, sides: Sides, points: Sql, ranges: Sql) -> int:
    """How many pairs have equal keys, where NULL equals NULL."""
    counts = f"(SELECT {', '.join([*sides.keys, 'count(*) AS many'])} FROM {{}} GROUP BY ALL)"
    on = " AND ".join(f"(one.{key} IS NOT DISTINCT FROM other.{key})" for key in sides.keys) or "TRUE"
    query = sql(f"SELECT coalesce(sum(one.many * other.many), 0) FROM {counts} one JOIN {counts} other ON {on}", points, ranges)
    return made.count(query.text(DUCKDB))
