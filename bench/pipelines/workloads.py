"""The workloads, over the tables of tables.py. Those of Polars are in polars_queries.py, and PySpark's in run_spark.py.

Each has one right answer: orders have no ties, and `first` and `mode` have one value to choose.
"""
import hashlib
from typing import NamedTuple

PEERS = ["duckdb", "polars", "sail"]


class Workload(NamedTuple):
    name: str
    kind: str
    # Separated by blanks.
    reads: str
    # Spark's SQL. For the kind `python`, it is what the program must give.
    sql: str
    # The same for DuckDB, where it differs.
    duckdb: str = ""
    partition_by: str = ""
    # A column whose values must ascend in each file of the answer, and from file to file.
    sorted_by: str = ""
    # Other answers of the kind `s3` go to the disk.
    writes_to_store: bool = False
    # Peers that have no way to say it.
    without: tuple[str, ...] = ()

    @property
    def tables(self) -> list[str]:
        return self.reads.split()

    @property
    def peers(self) -> list[str]:
        """Only Sail runs PySpark. DuckDB, as PyPI has it, cannot read S3."""
        peers = {"python": ["sail"], "s3": ["polars", "sail"]}.get(self.kind, PEERS)
        return [peer for peer in peers if peer not in self.without]


BY_USER = "PARTITION BY user_id ORDER BY happened"
COOKIE = hashlib.md5(b"cookie 7").hexdigest()
LOG_LINE = '^([0-9.]+) [^ ]+ "([A-Z]+) ([^ ?]+)[^"]*" ([0-9]+)'
LOG_FIELDS = ["address", "method", "route", "status"]
ITEMS = "items ARRAY<STRUCT<sku: STRING, quantity: INT, price: DOUBLE>>"
DUCKDB_ITEMS = '{"items": [{"sku": "VARCHAR", "quantity": "INTEGER", "price": "DOUBLE"}]}'
THREE_TABLES = """
    SELECT segment, category, count(*) AS sales, sum(units * list_price) AS listed
    FROM events JOIN users USING (user_id) JOIN products USING (product_id) GROUP BY segment, category"""
BY_ACTION = "SELECT action, country, count(*) AS sales, sum(amount) AS amount, avg(units) AS units FROM {} GROUP BY action, country"
BEST_OF_USER = """
    SELECT user_id, last_store, country, best.amount AS amount, best.id AS id
    FROM (SELECT user_id, max_by(store, happened) AS last_store, first(country) AS country, max({}(amount, id)) AS best
          FROM events GROUP BY user_id)"""
LATEST_VIEW = "row_number() OVER (PARTITION BY visitor ORDER BY viewed DESC)"
# Sail lacks `* EXCEPT`.
VIEW_COLUMNS = ("id, viewed, cookie, visitor, address, url, referrer, title, method, status, bytes_sent, load_seconds, scrolled, "
                "country, town, language, campaign, medium, variant, is_robot, is_member, edge, trace, client")
# The table `features` has three columns for each.
FEATURES = range(100)
CLEAN_FEATURES = ", ".join(f"coalesce(count_{n}, 0) AS count_{n}, score_{n} * 2 AS score_{n}, upper(label_{n}) AS label_{n}"
                           for n in FEATURES)
# Of the workload `small_actions`.
CASES, ROWS_OF_A_CASE = 50, 20

WORKLOADS = [
    Workload("large_join", "shuffles", "events payments",
             "SELECT action, method, count(*) AS sales, sum(amount - fee) AS net "
             "FROM events JOIN payments USING (receipt) GROUP BY action, method"),
    Workload("distinct", "shuffles", "events", "SELECT DISTINCT user_id, country, day FROM events"),
    Workload("top_groups", "shuffles", "events",
             "SELECT user_id, action, count(*) AS sales, sum(amount) AS amount FROM events GROUP BY user_id, action "
             "ORDER BY sales DESC, user_id, action LIMIT 100"),

    Workload("small_join", "joins", "events stores",
             "SELECT region, count(*) AS sales, sum(amount) AS amount FROM events JOIN stores USING (store) GROUP BY region"),
    Workload("medium_joins", "joins", "events users products", THREE_TABLES),

    Workload("few_groups", "aggregates", "events", BY_ACTION.format("events")),
    Workload("two_distincts", "aggregates", "events",
             "SELECT user_id, count(DISTINCT product_id) AS products, count(DISTINCT store) AS stores FROM events GROUP BY user_id"),
    Workload("collect_list", "aggregates", "events",
             "SELECT user_id, collect_list(product_id) AS products FROM events GROUP BY user_id",
             "SELECT user_id, list(product_id) AS products FROM events GROUP BY user_id"),
    Workload("statistics", "aggregates", "events",
             "SELECT product_id, corr(units, amount) AS correlation, mode(depot) AS depot, median(amount) AS middle, "
             "CAST(count_if(action = 'return') AS BIGINT) AS returned FROM events GROUP BY product_id"),
    Workload("best_of_group", "aggregates", "events", BEST_OF_USER.format("struct"), BEST_OF_USER.format("struct_pack")),

    Workload("lag_and_total", "windows", "events",
             f"SELECT id, lag(units) OVER ({BY_USER}) AS earlier, sum(amount) OVER ({BY_USER}) AS total FROM events"),
    Workload("top_two", "windows", "events",
             "SELECT user_id, id, amount FROM (SELECT user_id, id, amount, "
             "row_number() OVER (PARTITION BY user_id ORDER BY amount DESC, id) AS place FROM events) WHERE place <= 2"),
    Workload("moving_mean", "windows", "recent",
             "SELECT id, avg(amount) OVER (PARTITION BY store ORDER BY id ROWS BETWEEN 6 PRECEDING AND CURRENT ROW) AS mean FROM recent"),
    Workload("count_over", "windows", "events", "SELECT id, count(*) OVER (PARTITION BY user_id) AS sales FROM events"),

    Workload("wide_dedup", "wide", "recent_views",
             f"SELECT {VIEW_COLUMNS} FROM (SELECT *, {LATEST_VIEW} AS place FROM recent_views) WHERE place = 1",
             f"SELECT * FROM recent_views QUALIFY {LATEST_VIEW} = 1"),
    # The files of Sail overlap.
    Workload("wide_sort", "wide", "recent_views", "SELECT * FROM recent_views ORDER BY viewed", sorted_by="viewed", without=("sail",)),
    Workload("wide_latest", "wide", "pageviews", "SELECT * FROM pageviews ORDER BY viewed DESC, id LIMIT 100"),

    Workload("lookup", "scans", "pageviews", f"SELECT * FROM pageviews WHERE cookie = '{COOKIE}'"),
    Workload("struct_field", "scans", "pageviews",
             "SELECT client.screen.form AS form, count(*) AS views FROM pageviews GROUP BY client.screen.form"),

    Workload("regex_groups", "texts", "log_lines",
             "SELECT id, " + ", ".join(f"regexp_extract(line, '{LOG_LINE}', {group}) AS {name}"
                                       for group, name in enumerate(LOG_FIELDS, 1)) + " FROM log_lines",
             f"SELECT id, unnest(regexp_extract(line, '{LOG_LINE}', {LOG_FIELDS})) FROM log_lines"),
    Workload("date_patterns", "texts", "log_lines",
             "SELECT id, logged, date_format(logged, 'yyyy-MM-dd HH') AS hour_label "
             "FROM (SELECT id, to_timestamp(stamp, 'dd.MM.yyyy HH:mm:ss') AS logged FROM log_lines)",
             "SELECT id, logged, strftime(logged, '%Y-%m-%d %H') AS hour_label "
             "FROM (SELECT id, strptime(stamp, '%d.%m.%Y %H:%M:%S') AS logged FROM log_lines)"),
    Workload("json_paths", "texts", "orders",
             "SELECT id, get_json_object(body, '$.state') AS state, get_json_object(body, '$.buyer.mail') AS mail, "
             "get_json_object(body, '$.delivery.to.town') AS town, get_json_object(body, '$.items[0].sku') AS sku FROM orders",
             "SELECT id, found[1] AS state, found[2] AS mail, found[3] AS town, found[4] AS sku FROM (SELECT id, "
             "json_extract_string(body, ['$.state', '$.buyer.mail', '$.delivery.to.town', '$.items[0].sku']) AS found FROM orders)"),
    Workload("json_explode", "texts", "orders",
             "SELECT id, item.sku AS sku, item.quantity * item.price AS amount "
             f"FROM (SELECT id, explode(from_json(body, '{ITEMS}').items) AS item FROM orders)",
             "SELECT id, item.sku AS sku, item.quantity * item.price AS amount "
             f"FROM (SELECT id, unnest(from_json(body, '{DUCKDB_ITEMS}').items) AS item FROM orders)"),

    Workload("between", "ranges", "parcels zones", "SELECT id, carrier FROM parcels JOIN zones ON postcode BETWEEN lowest AND highest"),
    Workload("as_of", "ranges", "recent rates",
             "SELECT e.id, e.amount * r.rate AS commission FROM recent AS e "
             "ASOF JOIN rates AS r MATCH_CONDITION (e.happened >= r.since) ON e.store = r.store",
             "SELECT e.id, e.amount * r.rate AS commission FROM recent AS e "
             "ASOF LEFT JOIN rates AS r ON e.store = r.store AND e.happened >= r.since", without=("sail",)),

    Workload("many_columns", "writes", "features", f"SELECT id, {CLEAN_FEATURES} FROM features"),
    Workload("many_partitions", "writes", "recent", "SELECT * FROM recent", partition_by="store"),

    Workload("udf", "python", "recent",
             "SELECT upper(substr(action, 1, 3)) || '-' || CAST(units % 4 AS STRING) AS label, count(*) AS sales FROM recent GROUP BY 1"),
    Workload("pandas_udf", "python", "events", "SELECT action, sum(ln(1 + amount) * units) AS score FROM events GROUP BY action"),
    Workload("small_actions", "python", "",
             "SELECT number, 'KIND-' || n % 3 AS kind, CAST(sum(n * number) AS BIGINT) AS total, "
             "CAST(sum(count(*)) OVER (PARTITION BY number) AS BIGINT) AS kept "
             f"FROM range({CASES}) AS cases(number), range({ROWS_OF_A_CASE}) AS numbers(n) WHERE n > number % 5 GROUP BY number, kind"),

    Workload("s3_small_files", "s3", "small_files", BY_ACTION.format("small_files")),
    Workload("s3_scan", "s3", "events",
             "SELECT action, sum(amount * units) AS amount, max(receipt) AS receipt, max(happened) AS latest FROM events GROUP BY action"),
    Workload("s3_join", "s3", "events users products", THREE_TABLES),
    Workload("s3_partitions", "s3", "recent", "SELECT id, happened, store, amount, user_id % 100 AS shard FROM recent",
             partition_by="shard", writes_to_store=True),
    Workload("s3_one_row", "s3", "", "SELECT 1 AS id, 'one' AS name", writes_to_store=True),
]
BY_NAME = {workload.name: workload for workload in WORKLOADS}
KINDS = list(dict.fromkeys(workload.kind for workload in WORKLOADS))
