"""Statements that take a daemon's memory, disk or threads unless something bounds them."""
from query import MB, Query

ROWS, QUICK_ROWS = 2_500_000, 1_000_000
QUICK = ["self-join", "sorted-answer", "distinct-beside-avg", "huge-list", "long-strings", "cancelled-join", "deep-type"]

SELF_JOIN = "SELECT count(*) AS n, max(a.pad) AS x, max(b.pad) AS y FROM m.t a JOIN m.t b ON a.h = b.h"


def tables(rows: int) -> dict[str, str]:
    """The tables of the schema `m`, as queries of DuckDB."""
    return {
        "t": f"""SELECT id, md5(id::text) AS h, id % 3 AS k, md5('pad' || id) || repeat('x', 60) AS pad FROM range({rows}) r(id)""",
        "s": "SELECT id FROM range(100) r(id)",
        "ids": "SELECT id FROM range(20000) r(id)",
        "names": f"SELECT id, sha256(id::text) AS name FROM range({rows // 2}) r(id)",
        "events": f"""SELECT id, (hash(id) % 200000)::bigint AS person, 'kind ' || hash(id, 1) % 8 AS kind,
                      (hash(id, 2) % 500)::int AS shop, md5(id::text) AS token FROM range({rows * 6 // 5}) r(id)""",
    }


def queries() -> list[Query]:
    return [*joins_and_sorts(), *windows_and_aggregates(), *large_values(), *large_plans(),
            Query("silent-connections", "SELECT count(*) FROM m.s", client="login", stays_in_gateway=True)]


def joins_and_sorts() -> list[Query]:
    return [
        Query("self-join", SELF_JOIN),
        Query("self-join-step", SELF_JOIN, client="step"),
        Query("underestimated-join", f"{SELF_JOIN} WHERE length(a.h) = 32 AND a.pad LIKE '%x' AND a.id % 1 = 0"),
        Query("hot-key-join", "SELECT count(*), max(a.pad), max(b.pad) FROM m.t a JOIN m.t b ON a.k = b.id"),
        Query("sort", "SELECT h, pad FROM m.t ORDER BY h", is_ordered=True),
        Query("sorted-answer", "SELECT * FROM m.names ORDER BY name", is_ordered=True),
        Query("sort-step", "SELECT * FROM m.events ORDER BY token", reference="FROM m.events ORDER BY id", client="step"),
        Query("cross-join", "SELECT max(a.pad), max(b.pad) FROM m.t a CROSS JOIN m.t b WHERE a.id + b.id = 7", client="cancel"),
        Query("cancelled-function", "SELECT sum(levenshtein(repeat(pad, 30), repeat(h, 30))) FROM m.t", client="cancel"),
        Query("cancelled-join", "SELECT count(*) FROM m.t a, m.t b WHERE (a.id + b.id) % 7 = 9", client="cancel"),
    ]


def windows_and_aggregates() -> list[Query]:
    lists = "SELECT count(*), sum({size}(l)), max({max}(l)) FROM (SELECT {list}(pad) AS l FROM m.t GROUP BY {key}) g"
    return [
        Query("row-number-and-lag", "SELECT sum(n * k), max(p) FROM (SELECT k, row_number() OVER (ORDER BY h) AS n, "
              "lag(pad) OVER (ORDER BY h) AS p FROM m.t) w"),
        Query("count-over-all", "SELECT sum(n), max(pad) FROM (SELECT pad, count(*) OVER () AS n FROM m.t) w"),
        Query("large-partitions", "SELECT sum(n), sum(tile * id), max(pad) FROM (SELECT id, pad, max(id) OVER (PARTITION BY k) AS n, "
              "ntile(7) OVER (PARTITION BY k ORDER BY h) AS tile FROM m.t) w"),
        Query("many-groups", "SELECT count(*), min(p), sum(n) FROM (SELECT max(pad) AS p, count(*) AS n FROM m.t GROUP BY h) g"),
        *(Query(name, lists.format(size="size", max="array_max", list="collect_list", key=key),
                lists.format(size="len", max="list_max", list="list", key=key))
          for name, key in [("few-lists", "k"), ("many-lists", "id % 500000")]),
        Query("ordered-lists", "SELECT max(l[1]) FROM (SELECT array_agg(pad ORDER BY id DESC) AS l FROM m.t WHERE id < 300000 "
              "GROUP BY id % 150000) g", client="postgres"),
        Query("two-distincts", "SELECT count(DISTINCT pad) AS pads, count(DISTINCT h) AS hashes FROM m.t"),
        Query("distinct-beside-avg", "SELECT sum(n), sum(a) FROM (SELECT count(DISTINCT CAST(id AS string)) AS n, avg(id) AS a "
              "FROM m.ids GROUP BY id) g"),
        Query("grouped-distincts", "SELECT person, count(DISTINCT kind) AS kinds, count(DISTINCT shop) AS shops FROM m.events "
              "GROUP BY person ORDER BY person", is_ordered=True),
    ]


def large_values() -> list[Query]:
    exploded = "SELECT count(*), max(x) FROM (SELECT {} AS x FROM m.s) y"
    unnested, totals = exploded.format("unnest(range(id, id + 3000000))"), "SELECT 300000000, 3000098"
    return [
        Query("unnest-range", unnested, reference=totals, generated_bytes=2400 * MB, client="postgres"),
        Query("explode-sequence", exploded.format("explode(sequence(id, id + 2999999))"), unnested, totals, generated_bytes=2400 * MB),
        Query("array-repeat", exploded.format("explode(array_repeat(id, 1000000))"), exploded.format("unnest(repeat([id], 1000000))"),
              "SELECT 100000000, 99", generated_bytes=800 * MB),
        Query("repeat", "SELECT max(md5(repeat(pad, 3000))) FROM m.t WHERE id < 20000", generated_bytes=5500 * MB),
        Query("long-strings", "SELECT sum(ascii(repeat(pad, 1000))) FROM m.t WHERE id < 8000",
              reference="SELECT sum(ascii(pad)) FROM m.t WHERE id < 8000", generated_bytes=740 * MB),
        Query("huge-list", "SELECT cardinality(range(1, 300000000))", "SELECT len(range(1, 300000000))", "SELECT 299999999",
              generated_bytes=2400 * MB, client="postgres", stays_in_gateway=True),
    ]


def large_plans() -> list[Query]:
    doubled = "".join(f", c{n + 1} AS (SELECT * FROM c{n} UNION ALL SELECT * FROM c{n})" for n in range(22))
    unions = " UNION ALL ".join(f"SELECT {n} AS x" for n in range(5000))
    evens = ", ".join(str(2 * n) for n in range(200_000))
    alternatives = " OR ".join(f"id + {n} = {3 * n}" for n in range(3000))
    # A plan has no rows to be measured by, so only the limit bounds it.
    size = 1024 * MB
    return [
        Query("doubled-ctes", f"WITH c0 AS (SELECT 1 AS x){doubled} SELECT count(*) FROM c22", reference=f"SELECT {2**22}",
              generated_bytes=size, client="postgres", stays_in_gateway=True, is_beyond_limits=True),
        Query("deep-type", f"SELECT CAST(NULL AS int{'[]' * 10_000})", reference="SELECT NULL", client="postgres", stays_in_gateway=True,
              is_beyond_limits=True),
        Query("many-unions", f"SELECT sum(x) FROM ({unions}) u", reference="SELECT sum(x) FROM range(5000) r(x)",
              generated_bytes=size, stays_in_gateway=True),
        Query("long-in-list", f"SELECT count(*) FROM m.s WHERE id IN ({evens})", reference="SELECT 50", generated_bytes=size),
        Query("many-ors", f"SELECT count(*) FROM m.s WHERE {alternatives}", reference="SELECT 50", generated_bytes=size),
    ]
