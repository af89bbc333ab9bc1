"""Several calls over windows: ranks, values of other rows, and aggregates over frames of ROWS and RANGE.

Calls that count rows share one window, which has all keys of the selection. Rows that tie in it are then equal, so their order does
not matter. Calls that give the same result to all peers may have any window over these keys."""
from relations import Relations
from selections import INEXACT, Column, Selection, average, input_rows, own_columns, window_keys, window_over
from tree import sql, translated
from values import INTEGERS

PEER_FRAMES = ["", " RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW", " RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING",
               " RANGE BETWEEN CURRENT ROW AND CURRENT ROW", " RANGE BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING"]
# `{0}` is the shorter distance.
FRAMES = ["UNBOUNDED PRECEDING AND CURRENT ROW", "UNBOUNDED PRECEDING AND {0} PRECEDING", "UNBOUNDED PRECEDING AND {1} FOLLOWING",
          "{1} PRECEDING AND CURRENT ROW", "{1} PRECEDING AND {0} PRECEDING", "{0} PRECEDING AND {1} FOLLOWING",
          "CURRENT ROW AND {1} FOLLOWING", "{0} FOLLOWING AND {1} FOLLOWING", "{0} FOLLOWING AND UNBOUNDED FOLLOWING",
          "{1} PRECEDING AND UNBOUNDED FOLLOWING"]
# In ascending order. Beyond 256 rows, Lake adds doubles in another way.
ROW_DISTANCES = ["0", "1", "2", "3", "7", "40", "300"]
RANGE_DISTANCES = dict.fromkeys(INTEGERS, ["0", "1", "2", "5", "100"]) | {
    "d": ["0.25", "1", "20.50"], "t": [f"INTERVAL {days} DAY" for days in (1, 2, 30)],
    "m": [f"INTERVAL {minutes} MINUTE" for minutes in (15, 40, 600)]}


def windowed(made: Relations) -> Selection:
    alias, keys = made.alias(), window_keys(made)
    total = window_over(made, alias, keys, made.chance.choice([0, 0, 1, 1, 1, 1, 2]))
    with_peers = window_over(made, alias, made.chance.sample(keys, 2), made.chance.randint(0, 1))
    results = []
    for _ in range(made.chance.randint(2, 5)):
        if made.happens(65):
            results.append(made.chance.choice([numbering, shifted, shifted, nth, nth, moving, moving])(made, alias, keys, total))
        else:
            window = made.chance.choice([total, with_peers, with_peers])
            results.append(made.chance.choice([ranking, over_peers])(made, alias, keys, window))
    # One such call takes its whole window away from the operator for arrays.
    if made.happens(25):
        results.append(within_distance(made, alias, keys))
    return Selection(own_columns(alias, keys), results, sql(f"{{}} {alias}", input_rows(made)))


def numbering(made: Relations, _alias: str, _keys: list[str], window: str) -> Column:
    call = made.chance.choice(["row_number()", f"ntile({made.chance.choice([1, 3, 7, 1000])})"])
    return Column("id", f"{call} OVER ({window})")


def ranking(made: Relations, _alias: str, _keys: list[str], window: str) -> Column:
    name, kind = made.chance.choice([("rank", "id"), ("dense_rank", "id"), ("percent_rank", INEXACT), ("cume_dist", INEXACT)])
    return Column(kind, f"{name}() OVER ({window})")


def shifted(made: Relations, alias: str, keys: list[str], window: str) -> Column:
    column, ignores_nulls = made.chance.choice(keys[1:]), made.happens(45)
    offset = made.chance.choice([1, 1, 2, 5, 100] if ignores_nulls else [1, 1, 1, 2, 2, 5, 9000, 0, -2])
    # The default must fit into the type of the value.
    default = f", {made.constant('n' if column in INTEGERS else column)}" if column != "p" and made.happens(35) else ""
    call = f"{made.chance.choice(['lag', 'lead'])}({argument(made, alias, keys, column)}, {offset}{default}"
    return ignoring_nulls(column, call, window) if ignores_nulls else Column(column, f"{call}) OVER ({window})")


def nth(made: Relations, alias: str, keys: list[str], window: str) -> Column:
    column = made.chance.choice(keys[1:])
    form = made.chance.choice(["first_value({}", "last_value({}", f"nth_value({{}}, {made.chance.choice([1, 2, 3, 20])}"])
    call = form.format(argument(made, alias, keys, column))
    window += made.chance.choice(PEER_FRAMES) if made.happens(25) else frame(made, "ROWS", ROW_DISTANCES)
    return ignoring_nulls(column, call, window) if made.happens(55) else Column(column, f"{call}) OVER ({window})")


def moving(made: Relations, alias: str, keys: list[str], window: str) -> Column:
    return aggregate(made, alias, keys, window + frame(made, "ROWS", ROW_DISTANCES))


def over_peers(made: Relations, alias: str, keys: list[str], window: str) -> Column:
    window = window.partition(" ORDER BY")[0] if made.happens(20) else window + made.chance.choice(PEER_FRAMES)
    return aggregate(made, alias, keys, window)


def within_distance(made: Relations, alias: str, keys: list[str]) -> Column:
    """RANGE with a distance, over one key with NULLs."""
    column = made.chance.choice([key for key in keys if key in RANGE_DISTANCES])
    other = made.chance.choice([key for key in keys if key != column])
    partition = f"PARTITION BY {alias}.{other} " if made.happens(60) else ""
    window = f"{partition}ORDER BY {made.order([f'{alias}.{column}'])}{frame(made, 'RANGE', RANGE_DISTANCES[column])}"
    return aggregate(made, alias, keys, window)


def aggregate(made: Relations, alias: str, keys: list[str], window: str) -> Column:
    column = made.chance.choice([key for key in keys[1:] if key != "p"])
    value = argument(made, alias, keys, column)
    name = made.chance.choice(["min", "max", "count", *(["sum", "sum", "avg", "avg"] if column in [*INTEGERS, "d", "f"] else [])])
    if name == "avg":
        return average(column, value, f" OVER ({window})")
    if name == "count":
        return Column("id", f"count({made.chance.choice([value, '*'])}) OVER ({window})")
    return Column(column, f"{name}({value}) OVER ({window})")


def argument(made: Relations, alias: str, keys: list[str], column: str) -> str:
    """Often with many more NULLs than the column has."""
    if made.happens(60):
        return f"{alias}.{column}"
    integer = made.chance.choice([key for key in keys if key in INTEGERS])
    return f"CASE WHEN {alias}.{integer} % {made.chance.choice([2, 3, 11])} = 0 THEN {alias}.{column} END"


def frame(made: Relations, unit: str, distances: list[str]) -> str:
    shorter, longer = sorted(made.chance.choices(distances, k=2), key=distances.index)
    return f" {unit} BETWEEN {made.chance.choice(FRAMES).format(shorter, longer)}"


def ignoring_nulls(column: str, call: str, window: str) -> Column:
    """The call lacks its closing bracket, because DuckDB has the words before it."""
    return Column(column, translated("{0}) IGNORE NULLS OVER ({1})", "{0} IGNORE NULLS) OVER ({1})", call, window))
