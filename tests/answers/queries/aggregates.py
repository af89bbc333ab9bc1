"""Aggregates whose states are more than a number: distinct pairs, a chosen row, all values, or moments.

Each call gets the alias of its rows, and its FILTER or nothing."""
from relations import Relations
from selections import INEXACT, Column, Selection, average, input_rows, own_columns
from tree import Sql, sql, translated
from values import FUNCTIONS, INTEGERS

# Without doubles, whose 0.0 and -0.0 may count as one value or as two, and without structs.
PLAIN = [*INTEGERS, "d", "t", "s", "l", "m"]
NUMBERS = [*INTEGERS, "d"]
# Doubles have these exactly, so both engines find the same position.
PERCENTILES = ["0.0", "0.125", "0.25", "0.5", "0.75", "0.875", "1.0"]


def grouped(made: Relations) -> Selection:
    alias, keys = made.alias(), [] if made.happens(12) else made.some(1, made.chance.choice([1, 1, 2]))
    forms = [distinct_count, count_if, chosen_by_value, chosen_by_struct, extreme_struct, first_value, mode, percentile, percentile,
             correlation, collected, collected, joined, joined, bitmap_count, mean]
    calls = made.chance.choices(forms, k=made.chance.randint(1, 4))
    calls += [distinct_count] * (made.chance.randint(2, 3) if made.happens(25) else 0)
    results = [call(made, alias, sql(" FILTER (WHERE {})", made.test([alias]), plain="") if made.happens(35) else "")
               for call in calls]
    # It keeps the query an aggregation while the other calls are shrunk away.
    rows = [Column("id", "count(*)")] if not keys else []
    by = f" GROUP BY {', '.join(f'{alias}.{key}' for key in keys)}" if keys else ""
    return Selection(own_columns(alias, keys) + rows, results, sql(f"{{}} {alias}{by}", input_rows(made)))


def distinct_count(made: Relations, alias: str, only: str | Sql) -> Column:
    one, other = (made.mostly_column([alias], column) for column in made.chance.sample(PLAIN, 2))
    if made.happens(85):
        return Column("id", sql("count(DISTINCT {}){}", one, only))
    pair = "CASE WHEN {0} IS NOT NULL AND {1} IS NOT NULL THEN row({0}, {1}) END"
    return Column("id", translated("count(DISTINCT {0}, {1}){2}", f"count(DISTINCT {pair}){{2}}", one, other, only))


def count_if(made: Relations, alias: str, only: str | Sql) -> Column:
    """DuckDB's own gives NULL for no rows."""
    return Column("id", translated("count_if({0}){1}", "count(CASE WHEN {0} THEN 1 END){1}", made.test([alias]), only))


def chosen_by_value(made: Relations, alias: str, only: str | Sql) -> Column:
    """The value follows from the key, so rows that tie have the same one. DuckDB skips a NULL value unless it is in a struct."""
    column = made.chance.choice([*PLAIN, "f"])
    key = f"{alias}.{column}"
    value = made.chance.choice(FUNCTIONS[column]).format(key)
    value = f"CASE WHEN {key} < {made.constant(column)} THEN {value} END" if made.happens(30) else value
    return Column(column, translated("{0}_by({1}, {2}){3}", "({0}_by(struct_pack(y := {1}), {2}){3}).y",
                                     made.chance.choice(["min", "max"]), value, key, only))


def chosen_by_struct(made: Relations, alias: str, only: str | Sql) -> Column:
    """The value is the last field of the key, so rows that tie have the same one."""
    first, last = made.chance.sample(PLAIN, 2)
    return Column(last, translated("{0}_by({1}, {2}){3}", "({0}({2}){3}).y", made.chance.choice(["min", "max"]), f"{alias}.{last}",
                                   ordered_struct(f"{alias}.{first}", f"{alias}.{last}"), only))


def extreme_struct(made: Relations, alias: str, only: str | Sql) -> Column:
    first, last = made.chance.sample(PLAIN, 2)
    struct = ordered_struct(f"{alias}.{first}", f"{alias}.{last}")
    return Column(last, sql("({}({}){}).y", made.chance.choice(["min", "max"]), struct, only))


def first_value(made: Relations, alias: str, only: str | Sql) -> Column:
    """Of values that are all equal or NULL."""
    column = made.chance.choice(PLAIN)
    value = sql(f"CASE WHEN {{}} THEN {made.constant(column)} END", made.test([alias]))
    return Column(column, translated("{0}({1}, true){2}", "max({1}){2}", made.chance.choice(["first", "last"]), value, only))


def mode(made: Relations, alias: str, only: str | Sql) -> Column:
    """The call says which of the most frequent values it wants. DuckDB's own takes any."""
    column = made.chance.choice(PLAIN)
    counted = "list_transform(map_entries(histogram({0}){1}), lambda e: struct_pack(x := SIGN * CAST(e.value AS int), y := e.key))"
    least, greatest = f"list_min({counted.replace('SIGN', '-1')}).y", f"list_max({counted.replace('SIGN', '1')}).y"
    spark, duckdb = made.chance.choice([("mode({0}, true){1}", least), ("mode() WITHIN GROUP (ORDER BY {0}){1}", least),
                                        ("mode() WITHIN GROUP (ORDER BY {0} DESC){1}", greatest)])
    return Column(column, translated(spark, duckdb, f"{alias}.{column}", only))


def percentile(made: Relations, alias: str, only: str | Sql) -> Column:
    between, discrete = "quantile_cont(CAST({0} AS double), {1}){2}", "quantile_disc(CAST({0} AS double), {1}){2}"
    spark, duckdb = made.chance.choice([
        ("median({0}){2}", between.replace("{1}", "0.5")), ("percentile({0}, {1}){2}", between),
        ("(percentile({0}, array(0.5, {1})){2})[1]", between), ("percentile_disc({1}) WITHIN GROUP (ORDER BY {0}){2}", discrete),
        ("percentile_cont({1}) WITHIN GROUP (ORDER BY {0} DESC){2}", between.replace("{1}", "1 - {1}"))])
    # The engines differ on what lies between a number and an infinity.
    column = made.chance.choice([*NUMBERS, "f"] if duckdb == discrete else NUMBERS)
    return Column(INEXACT, translated(spark, duckdb, f"{alias}.{column}", made.chance.choice(PERCENTILES), only))


def correlation(made: Relations, alias: str, only: str | Sql) -> Column:
    """Of small numbers, which lose few digits. Where one side is constant, Spark has NULL and DuckDB has NaN."""
    one, other = (f"{alias}.{column} % 1000" for column in made.chance.sample(NUMBERS, 2))
    return Column(INEXACT, translated("corr({0}, {1}){2}", "nullif(corr({0}, {1}){2}, CAST('NaN' AS double))", one, other, only))


def collected(made: Relations, alias: str, only: str | Sql) -> Column:
    """The size of a list, or a hash of its sorted items. Spark leaves NULL out, and has an empty list for no rows."""
    value = f"{alias}.{made.chance.choice([*INTEGERS, 't', 's', 'l'])}"
    name, distinct = made.chance.choice([("collect_list", ""), ("collect_set", "DISTINCT ")])
    items = translated(f"sort_array({name}({{0}}){{1}})",
                       f"coalesce(list_sort(list_filter(list({distinct}{{0}}){{1}}, lambda e: e IS NOT NULL)), [])", value, only)
    if made.happens(20):
        return Column("id", translated("size({0})", "len({0})", items))
    return Column("s", translated("md5(array_join(CAST({0} AS array<string>), '|'))", "md5(array_to_string({0}, '|'))", items))


def joined(made: Relations, alias: str, only: str | Sql) -> Column:
    """The value is the last key, so rows that tie have the same one."""
    value = f"{alias}.{made.chance.choice(['s', 'l'])}"
    distinct = "DISTINCT " if made.happens(35) else ""
    keys = made.order([value] if distinct else [f"{alias}.{made.chance.choice([*NUMBERS, 't', 'm'])}", value])
    return Column("s", translated(f"md5(listagg({distinct}{value}, '|') WITHIN GROUP (ORDER BY {keys}){{0}})",
                                  f"md5(string_agg({distinct}{value}, '|' ORDER BY {keys}){{0}})", only))


def bitmap_count(made: Relations, alias: str, only: str | Sql) -> Column:
    """Its state is an object, as those of sketches are, but its result is exact."""
    position = f"abs({alias}.{made.chance.choice(INTEGERS)} % 30000)"
    return Column("id", translated("bitmap_count(bitmap_construct_agg({0}){1})", "count(DISTINCT {0}){1}", position, only))


def mean(made: Relations, alias: str, only: str | Sql) -> Column:
    column = made.chance.choice([*NUMBERS, "f"])
    return average(column, f"{alias}.{column}", only)


def ordered_struct(first: str, last: str) -> Sql:
    """A field that is NULL sorts first in Spark, and last in DuckDB."""
    return translated("named_struct('x', {0}, 'y', {1})",
                      "struct_pack(has_x := {0} IS NOT NULL, x := {0}, has_y := {1} IS NOT NULL, y := {1})", first, last)
