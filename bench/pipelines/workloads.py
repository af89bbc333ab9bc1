"""The workloads, over the tables of tables.py. Those of Polars are in polars_queries.py, and functions in Python in run_spark.py.

Each has one right answer: orders have no ties, and `first` and `mode` have one value to choose.
"""
import hashlib
from typing import NamedTuple


class Workload(NamedTuple):
    name: str
    kind: str
    # Separated by blanks.
    reads: str
    # Spark's SQL. With a function in Python, it is what the function must give.
    sql: str
    # The same for DuckDB, where it differs.
    duckdb: str = ""
    partition_by: str = ""
    # A column whose values must ascend in each file of the answer, and from file to file.
    sorted_by: str = ""
    # Peers that have no way to say it.
    without: tuple[str, ...] = ()

    @property
    def tables(self) -> list[str]:
        return self.reads.split()


BY_USER = "PARTITION BY user_id ORDER BY happened"
COOKIE = hashlib.md5(b"cookie 7").hexdigest()
LOG_LINE = '^([0-9.]+) [^ ]+ "([A-Z]+) ([^ ?]+)[^"]*" ([0-9]+)'
ITEMS = "items ARRAY<STRUCT<sku: STRING, quantity: INT, price: DOUBLE>>"
DUCKDB_ITEMS = '{"items": [{"sku": "VARCHAR", "quantity": "INTEGER", "price": "DOUBLE"}]}'
SESSIONS = f"""
    SELECT user_id, CAST(visit AS BIGINT) AS visit, count(*) AS steps, min(happened) AS began, sum(amount) AS amount
    FROM (SELECT *, sum(is_first) OVER ({BY_USER}) AS visit
          FROM (SELECT user_id, happened, amount,
                       CASE WHEN {{micros}}(happened) - {{micros}}(lag(happened) OVER ({BY_USER})) <= 1800000000
                            THEN 0 ELSE 1 END AS is_first
                FROM events))
    GROUP BY user_id, visit"""
THREE_TABLES = """
    SELECT segment, category, count(*) AS sales, sum(units * list_price) AS listed
    FROM events JOIN users USING (user_id) JOIN products USING (product_id) GROUP BY segment, category"""
BY_ACTION = "SELECT action, country, count(*) AS sales, sum(amount) AS amount, avg(units) AS units FROM {} GROUP BY action, country"

WORKLOADS = [
    Workload("few_groups", "groups", "events", BY_ACTION.format("events")),
    Workload("many_groups", "groups", "events",
             "SELECT user_id, sum(amount) AS amount, max(units) - min(units) AS spread, max(happened) AS latest "
             "FROM events GROUP BY user_id"),
    Workload("tiny_groups", "groups", "events",
             "SELECT store, day, action, units, count(*) AS sales, sum(amount) AS amount FROM events GROUP BY store, day, action, units"),

    Workload("small_joins", "joins", "events users products", THREE_TABLES),
    Workload("large_join", "joins", "events payments",
             "SELECT id, amount, method, fee FROM events LEFT JOIN payments USING (receipt)"),

    Workload("two_distincts", "aggregates", "events",
             "SELECT user_id, count(DISTINCT product_id) AS products, count(DISTINCT store) AS stores FROM events GROUP BY user_id"),
    Workload("collect_list", "aggregates", "events",
             "SELECT user_id, collect_list(product_id) AS products FROM events GROUP BY user_id",
             "SELECT user_id, list(product_id) AS products FROM events GROUP BY user_id"),
    Workload("collect_set", "aggregates", "events",
             "SELECT user_id, collect_set(action) AS actions FROM events GROUP BY user_id",
             "SELECT user_id, list(DISTINCT action) AS actions FROM events GROUP BY user_id"),
    Workload("corr", "aggregates", "events", "SELECT product_id, corr(units, amount) AS correlation FROM events GROUP BY product_id"),
    Workload("mode", "aggregates", "events", "SELECT product_id, mode(depot) AS depot FROM events GROUP BY product_id"),
    Workload("count_if", "aggregates", "events",
             "SELECT user_id, CAST(count_if(action = 'return') AS BIGINT) AS returned, CAST(count_if(amount > 250) AS BIGINT) AS costly "
             "FROM events GROUP BY user_id"),
    Workload("max_by_and_first", "aggregates", "events",
             "SELECT user_id, max_by(store, happened) AS last_store, first(country) AS country FROM events GROUP BY user_id"),
    Workload("quantiles", "aggregates", "events",
             "SELECT product_id, median(amount) AS middle, percentile(amount, 0.9) AS high FROM events GROUP BY product_id",
             "SELECT product_id, median(amount) AS middle, quantile_cont(amount, 0.9) AS high FROM events GROUP BY product_id"),
    Workload("max_of_struct", "aggregates", "events",
             "SELECT user_id, best.amount AS amount, best.id AS id "
             "FROM (SELECT user_id, max(struct(amount, id)) AS best FROM events GROUP BY user_id)",
             "SELECT user_id, best.amount AS amount, best.id AS id "
             "FROM (SELECT user_id, max(struct_pack(amount, id)) AS best FROM events GROUP BY user_id)"),

    Workload("lag_and_total", "windows", "events",
             f"SELECT id, lag(units) OVER ({BY_USER}) AS earlier, sum(amount) OVER ({BY_USER}) AS total FROM events"),
    Workload("top_two", "windows", "events",
             "SELECT user_id, id, amount FROM (SELECT user_id, id, amount, "
             "row_number() OVER (PARTITION BY user_id ORDER BY amount DESC, id) AS place FROM events) WHERE place <= 2"),
    Workload("sessions", "windows", "events", SESSIONS.format(micros="unix_micros"), SESSIONS.format(micros="epoch_us")),
    Workload("dense_rank", "windows", "events", "SELECT id, dense_rank() OVER (PARTITION BY store ORDER BY day) AS place FROM events"),
    Workload("moving_mean", "windows", "events",
             "SELECT id, avg(amount) OVER (PARTITION BY product_id ORDER BY id ROWS BETWEEN 6 PRECEDING AND CURRENT ROW) AS mean "
             "FROM events"),
    Workload("forward_fill", "windows", "events",
             f"SELECT id, last(coupon, true) OVER ({BY_USER}) AS coupon FROM events",
             f"SELECT id, last_value(coupon IGNORE NULLS) OVER ({BY_USER}) AS coupon FROM events"),
    Workload("count_over", "windows", "events", "SELECT id, count(*) OVER (PARTITION BY user_id) AS sales FROM events"),

    Workload("lookup", "weblog", "pageviews", f"SELECT * FROM pageviews WHERE cookie = '{COOKIE}'"),
    Workload("struct_field", "weblog", "pageviews",
             "SELECT client.screen.form AS form, count(*) AS views FROM pageviews GROUP BY client.screen.form"),

    Workload("json_paths", "json", "orders",
             "SELECT id, get_json_object(body, '$.state') AS state, get_json_object(body, '$.buyer.mail') AS mail, "
             "get_json_object(body, '$.delivery.to.town') AS town, get_json_object(body, '$.items[0].sku') AS sku FROM orders",
             "SELECT id, body ->> '$.state' AS state, body ->> '$.buyer.mail' AS mail, "
             "body ->> '$.delivery.to.town' AS town, body ->> '$.items[0].sku' AS sku FROM orders"),
    Workload("json_explode", "json", "orders",
             "SELECT id, item.sku AS sku, item.quantity * item.price AS amount "
             f"FROM (SELECT id, explode(from_json(body, '{ITEMS}').items) AS item FROM orders)",
             "SELECT id, item.sku AS sku, item.quantity * item.price AS amount "
             f"FROM (SELECT id, unnest(from_json(body, '{DUCKDB_ITEMS}').items) AS item FROM orders)"),

    Workload("date_patterns", "cleaning", "log_lines",
             "SELECT id, logged, date_format(logged, 'yyyy-MM-dd HH') AS hour_label "
             "FROM (SELECT id, to_timestamp(stamp, 'dd.MM.yyyy HH:mm:ss') AS logged FROM log_lines)",
             "SELECT id, logged, strftime(logged, '%Y-%m-%d %H') AS hour_label "
             "FROM (SELECT id, strptime(stamp, '%d.%m.%Y %H:%M:%S') AS logged FROM log_lines)"),
    Workload("regexes", "cleaning", "log_lines",
             f"SELECT id, regexp_extract(line, '{LOG_LINE}', 4) AS status, "
             f"regexp_replace(regexp_extract(line, '{LOG_LINE}', 3), '[0-9]+', 'N') AS route "
             "FROM log_lines WHERE line RLIKE '(GET|POST) /(shop|help)/'",
             f"SELECT id, regexp_extract(line, '{LOG_LINE}', 4) AS status, "
             f"regexp_replace(regexp_extract(line, '{LOG_LINE}', 3), '[0-9]+', 'N', 'g') AS route "
             "FROM log_lines WHERE regexp_matches(line, '(GET|POST) /(shop|help)/')"),
    Workload("dedup", "cleaning", "events",
             "SELECT user_id, action, id, happened, store, amount FROM (SELECT *, "
             "row_number() OVER (PARTITION BY user_id, action ORDER BY happened DESC) AS place FROM events) WHERE place = 1"),

    Workload("between", "ranges", "parcels zones", "SELECT id, carrier FROM parcels JOIN zones ON postcode BETWEEN lowest AND highest"),
    Workload("as_of", "ranges", "events rates",
             "SELECT e.id, e.amount * r.rate AS commission FROM events AS e "
             "ASOF JOIN rates AS r MATCH_CONDITION (e.happened >= r.since) ON e.store = r.store",
             "SELECT e.id, e.amount * r.rate AS commission FROM events AS e "
             "ASOF LEFT JOIN rates AS r ON e.store = r.store AND e.happened >= r.since", without=("sail",)),
    Workload("history", "ranges", "events prices",
             "SELECT e.id, p.price FROM events AS e JOIN prices AS p "
             "ON e.product_id = p.product_id AND e.happened >= p.valid_from AND e.happened < p.valid_to"),

    # The files of Sail overlap.
    Workload("sort", "writes", "recent", "SELECT * FROM recent ORDER BY receipt", sorted_by="receipt", without=("sail",)),
    Workload("partitions", "writes", "recent", "SELECT * FROM recent", partition_by="day"),

    Workload("udf", "python", "events",
             "SELECT upper(substr(action, 1, 3)) || '-' || CAST(units % 4 AS STRING) AS label, count(*) AS sales FROM events GROUP BY 1"),
    Workload("pandas_udf", "python", "events", "SELECT action, sum(ln(1 + amount) * units) AS score FROM events GROUP BY action"),

    Workload("s3_small_files", "s3", "small_files", BY_ACTION.format("small_files")),
    Workload("s3_scan", "s3", "events",
             "SELECT action, sum(amount * units) AS amount, max(receipt) AS receipt, max(happened) AS latest FROM events GROUP BY action"),
    Workload("s3_join", "s3", "events users products", THREE_TABLES),
    Workload("s3_partitions", "s3", "recent", "SELECT id, happened, store, amount, user_id % 100 AS shard FROM recent",
             partition_by="shard"),
]
BY_NAME = {workload.name: workload for workload in WORKLOADS}
KINDS = list(dict.fromkeys(workload.kind for workload in WORKLOADS))


def peers_of(workload: Workload) -> list[str]:
    """Those that it is measured beside. DuckDB, as PyPI has it, cannot read S3."""
    peers = {"python": ["sail"], "s3": ["polars"]}.get(workload.kind, ["duckdb", "polars", "sail"])
    return [peer for peer in peers if peer not in workload.without]
