"""Sorts of all rows, and those that may drop rows early because only the first ones of each key stay."""
from relations import ALL, Relations
from selections import Column, Selection, input_rows, own_columns, window_keys, window_over
from tables import COLUMNS
from tree import sql

RANK_LIMITS = ["place <= {}", "place <= {}", "place < {}", "place = {}", "{} >= place", "place BETWEEN 2 AND {}"]


def whole_sort(made: Relations) -> Selection:
    """A table does not keep the order of its rows. So the answer has the place of each row, or the rows behind an offset."""
    alias, keys, rows = made.alias(), made.some(1, 7), input_rows(made)
    names = [f"{alias}.{key}" for key in keys]
    # Its first 64 bytes are the same in all rows.
    long = [f"repeat('=', 70) || {names[0]}"] if keys[0] in ("s", "l") and made.happens(40) else []
    if made.happens(65):
        place = Column("id", f"row_number() OVER (ORDER BY {made.window_order([*long, *names])})")
        return Selection(own_columns(alias, keys), [place], sql(f"{{}} {alias}", rows))
    offset = int(made.rows(rows) * made.chance.choice([0.1, 0.5, 0.95]))
    return Selection(own_columns(alias, keys), [], sql(f"{{}} {alias} ORDER BY {made.order([*long, *names])} OFFSET {offset}", rows))


def top_of_keys(made: Relations) -> Selection:
    alias, outer, keys = made.alias(), made.alias(), window_keys(made)
    name = made.chance.choice(["row_number"] * 4 + ["rank"] * 4 + ["dense_rank"])
    # With few keys in its order, peers lie on both sides of the limit.
    keys = keys[:2] if made.happens(40) else keys
    window = window_over(made, alias, keys, made.chance.choice([1, 1, 1, 2]))
    calls, results = f"{name}() OVER ({window}) AS place", [Column("id", "place")]
    if made.happens(25):
        # It needs the rows beyond the limit, too.
        whole = made.chance.choice([window.partition(" ORDER BY")[0], f"{window} RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING"])
        calls += f", count(*) OVER ({whole}) AS many"
        results.append(Column("id", "many"))
    test = made.chance.choice(RANK_LIMITS).format(made.chance.choice([2, 2, 3, 3, 5, 10, 20, 100, 3000]))
    if name != "row_number":
        # All peers stay, so their other columns are determined.
        results += own_columns(outer, made.chance.sample([column for column in COLUMNS if column not in keys], 2))
    source = sql(f"(SELECT {ALL}, {calls} FROM {{}} {alias}) {outer} WHERE {test}", input_rows(made))
    return Selection(own_columns(outer, keys), results, source)
