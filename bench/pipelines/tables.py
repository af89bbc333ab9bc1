"""Makes the Delta tables that the workloads read. Each value is a hash of its row's number, so they are the same each time.

    python -m pipelines.tables make FOLDER EVENTS NAME...   the other sizes follow from the number of events
    python -m pipelines.tables upload FOLDER URL NAME...    copies tables to the store of the variables AWS_…
    python -m pipelines.tables download URL FOLDER          moves files out of that store
"""
import hashlib
import os
import pathlib
import shutil
import sys
from typing import NamedTuple

import duckdb
import pyarrow.fs
import pyarrow.parquet as parquet
from deltalake import convert_to_deltalake

from pipelines.workloads import FEATURES

ROWS_OF_A_GROUP = 125_000
STORES = 1000
RATES_OF_A_STORE = 24
VIEWS_OF_A_VISITOR = 5

# `seed` is a row or a key, and `salt` tells the columns apart.
MACROS = """
SET TimeZone = 'UTC';
SET enable_progress_bar = false;
CREATE MACRO drawn(seed, salt, count) AS CAST(hash(hash(seed) // 2 + hash(salt) // 2) % CAST(count AS UBIGINT) AS BIGINT);
CREATE MACRO one_of(seed, salt, words) AS words[1 + drawn(seed, salt, len(words))];
CREATE MACRO named(word, number) AS word || '-' || lpad(CAST(number AS VARCHAR), 5, '0');
CREATE MACRO clock(seconds) AS make_timestamp(CAST((1735689600 + seconds) * 1000000 AS BIGINT));
CREATE MACRO instant(seconds, micros) AS make_timestamptz(CAST((1735689600 + seconds) * 1000000 + micros AS BIGINT));
CREATE MACRO cents(seed, salt, count) AS (1 + drawn(seed, salt, count)) / 100;
CREATE MACRO route(n, salt) AS '/' || one_of(n, salt || 'area', ['shop', 'shop', 'help', 'account']) || '/'
    || drawn(n, salt || 'page', 400) || '/item-' || drawn(n, salt || 'item', 90000);
CREATE MACRO address(n) AS concat_ws('.', 10, drawn(n, 'b', 256), drawn(n, 'c', 256), drawn(n, 'd', 256));
"""

# A user comes on four days for three hours. The microseconds keep two events of a user apart.
EVENTS = """
SELECT n AS id, user_id, instant(second, n % 1000000) AS happened, CAST(clock(second) AS DATE) AS day,
       one_of(n, 'action', ['view', 'view', 'view', 'search', 'basket', 'wish', 'buy', 'review', 'return']) AS action,
       named('country', drawn(user_id, 'country', 40)) AS country, product_id, named('store', drawn(n, 'store', {stores})) AS store,
       named('depot', CASE WHEN drawn(n, 'usual', 4) > 0 THEN product_id % 60 ELSE drawn(n, 'depot', 60) END) AS depot,
       CAST(1 + drawn(n, 'units', 9) AS INTEGER) AS units, cents(n, 'amount', 30000) AS amount,
       CASE WHEN drawn(n, 'has coupon', 5) = 0 THEN named('save', drawn(n, 'coupon', 300)) END AS coupon,
       md5('receipt ' || n) AS receipt
FROM (SELECT *, 86400 * drawn(4 * user_id + drawn(n, 'visit', 4), 'day', 365) + 32400 + drawn(n, 'second', 10800) AS second
      FROM (SELECT n, drawn(n, 'user', {users}) AS user_id, drawn(n, 'product', {products}) AS product_id FROM numbers))"""

# In no order of time, so that the statistics of row groups do not find the latest ones.
PAGEVIEWS = """
SELECT n AS id, instant(drawn(n, 'second', 365 * 86400), n % 1000000) AS viewed,
       md5('cookie ' || visitor) AS cookie, visitor, address(visitor) AS address,
       'https://shop.example' || route(n, 'url') AS url, 'https://search.example/?q=' || drawn(n, 'query', 200000) AS referrer,
       'All about article ' || drawn(n, 'title', 20000) AS title, one_of(n, 'method', ['GET', 'GET', 'GET', 'POST']) AS method,
       one_of(n, 'status', [200, 200, 200, 200, 304, 404, 500]) AS status, drawn(n, 'bytes', 900000) AS bytes_sent,
       cents(n, 'load', 900) AS load_seconds, CAST(drawn(n, 'scroll', 101) AS INTEGER) AS scrolled,
       named('country', drawn(visitor, 'country', 40)) AS country, named('town', drawn(visitor, 'town', 3000)) AS town,
       one_of(visitor, 'language', ['de', 'en', 'es', 'fr', 'pl']) AS language,
       CASE WHEN drawn(n, 'has campaign', 3) = 0 THEN named('campaign', drawn(n, 'campaign', 200)) END AS campaign,
       one_of(n, 'medium', ['direct', 'mail', 'search', 'social']) AS medium, named('variant', drawn(visitor, 'variant', 6)) AS variant,
       drawn(visitor, 'robot', 30) = 0 AS is_robot, drawn(n, 'member', 2) = 0 AS is_member, named('edge', drawn(n, 'edge', 24)) AS edge,
       drawn(n, 'trace', 1000000000000) AS trace,
       {{'screen': {{'form': one_of(visitor, 'form', ['phone', 'phone', 'desktop', 'tablet']),
                   'width': CAST(320 + 16 * drawn(visitor, 'width', 100) AS INTEGER)}},
        'software': 'Browser/' || drawn(visitor, 'version', 140) || ' (compatible; build ' || drawn(visitor, 'build', 99999) || ')',
        'entry': 'https://shop.example' || route(n, 'entry') || '?click=' || md5('click ' || n)}} AS client
FROM (SELECT n, drawn(n, 'visitor', {rows} // {views}) AS visitor FROM numbers)"""

ORDERS = """
SELECT n AS id, CAST(to_json({{
    'number': n, 'state': one_of(n, 'state', ['open', 'paid', 'packed', 'sent']),
    'buyer': {{'name': named('Buyer', drawn(n, 'buyer', 90000)), 'mail': 'buyer' || drawn(n, 'buyer', 90000) || '@mail.example',
              'is_member': drawn(n, 'member', 2) = 0}},
    'items': [{{'sku': named('sku', drawn(8 * n + place, 'sku', 50000)), 'quantity': 1 + drawn(8 * n + place, 'quantity', 5),
               'price': cents(8 * n + place, 'price', 20000)}} FOR place IN range(1 + drawn(n, 'items', 4))],
    'note': CASE WHEN drawn(n, 'note', 4) = 0 THEN 'ring "twice", or leave it at the café' END,
    'delivery': {{'speed': one_of(n, 'speed', ['usual', 'express']),
                 'to': {{'street': 'Long Street ' || drawn(n, 'street', 300), 'town': named('town', drawn(n, 'town', 3000))}}}}
}}) AS VARCHAR) AS body FROM numbers"""

LOG_LINES = """
SELECT n AS id, strftime(clock(drawn(n, 'second', 365 * 86400)), '%d.%m.%Y %H:%M:%S') AS stamp,
       address(n) || ' user' || drawn(n, 'user', 50000) || ' "' || one_of(n, 'method', ['GET', 'GET', 'POST', 'PUT']) || ' '
       || route(n, 'url') || '?page=' || drawn(n, 'number', 30) || ' HTTP/1.1" ' || one_of(n, 'status', [200, 200, 304, 404])
       || ' ' || drawn(n, 'bytes', 90000) AS line FROM numbers"""

RATES = """
SELECT named('store', n % {stores}) AS store, instant((n // {stores} * 15 + drawn(n, 'shift', 15)) * 86400, 0) AS since,
       cents(n, 'rate', 20) AS rate FROM numbers"""

FEATURE = """CASE WHEN drawn(n, 'has count {0}', 10) > 0 THEN drawn(n, 'count {0}', 1000) END AS count_{0},
       cents(n, 'score {0}', 10000) AS score_{0}, one_of(n, 'label {0}', ['low', 'middle', 'high', 'unknown']) AS label_{0}"""


class Table(NamedTuple):
    # Over the view `numbers`, which has a column `n`.
    sql: str
    rows: int
    files: int = 1


def tables(events: int) -> dict[str, Table]:
    users, products, zones = events // 15, events // 50, events // 5000 + 1
    found = {
        "events": Table(EVENTS, events, 4),
        "recent": Table(EVENTS, events // 5, 2),
        "small_files": Table(EVENTS, events // 10, 200),
        "few_events": Table(EVENTS, 1000, 4),
        "users": Table("SELECT n AS user_id, one_of(n, 'segment', ['new', 'regular', 'business', 'dormant']) AS segment, "
                       "named('town', drawn(n, 'town', 3000)) AS town FROM numbers", users),
        "products": Table("SELECT n AS product_id, named('category', drawn(n, 'category', 25)) AS category, "
                          "cents(n, 'price', 30000) AS list_price FROM numbers", products),
        "stores": Table("SELECT named('store', n) AS store, named('region', drawn(n, 'region', 20)) AS region FROM numbers", STORES),
        "payments": Table("SELECT md5('receipt ' || 2 * n) AS receipt, one_of(n, 'method', ['card', 'cash', 'transfer']) AS method, "
                          "cents(n, 'fee', 200) AS fee FROM numbers", events // 2, 2),
        "pageviews": Table(PAGEVIEWS, events // 2, 4),
        "recent_views": Table(PAGEVIEWS, events // 10, 4),
        "features": Table(f"SELECT n AS id, {', '.join(map(FEATURE.format, FEATURES))} FROM numbers", events // 50, 4),
        "orders": Table(ORDERS, events // 10, 2),
        "log_lines": Table(LOG_LINES, events // 5, 2),
        "parcels": Table(f"SELECT n AS id, drawn(n, 'postcode', {100 * zones}) AS postcode FROM numbers", events // 10, 2),
        "zones": Table("SELECT 100 * n AS lowest, 100 * n + 50 + drawn(n, 'width', 50) AS highest, "
                       "named('carrier', drawn(n, 'carrier', 30)) AS carrier FROM numbers", zones),
        "rates": Table(RATES, STORES * RATES_OF_A_STORE),
    }
    sizes = {"users": users, "products": products, "stores": STORES, "views": VIEWS_OF_A_VISITOR}
    return {name: table._replace(sql=table.sql.format(rows=table.rows, **sizes)) for name, table in found.items()}


def make(folder: pathlib.Path, events: int, names: list[str]) -> None:
    """A table is made again only when its definition has changed."""
    for name in names:
        table, mark = tables(events)[name], folder.parent / f"{name}.made"
        version = hashlib.sha256(repr((MACROS, ROWS_OF_A_GROUP, table)).encode()).hexdigest()
        if mark.exists() and mark.read_text() == version and (folder / name).exists():
            continue
        print(f"making {folder / name}", file=sys.stderr, flush=True)
        mark.unlink(missing_ok=True)
        shutil.rmtree(folder / name, ignore_errors=True)
        write(table, folder / name)
        mark.write_text(version)


def write(table: Table, folder: pathlib.Path) -> None:
    """No engine that is measured writes the files: pyarrow does."""
    database = duckdb.connect()
    database.execute(MACROS)
    folder.mkdir(parents=True)
    for file in range(table.files):
        first, end = (table.rows * number // table.files for number in (file, file + 1))
        rows = database.sql(f"WITH numbers AS (FROM range({first}, {end}) AS numbers(n)) {table.sql}").to_arrow_table()
        parquet.write_table(rows, folder / f"part-{file:05}.parquet", row_group_size=ROWS_OF_A_GROUP,
                            compression="snappy", store_schema=False)
    convert_to_deltalake(folder)


def store() -> pyarrow.fs.S3FileSystem:
    return pyarrow.fs.S3FileSystem(access_key=os.environ["AWS_ACCESS_KEY_ID"], secret_key=os.environ["AWS_SECRET_ACCESS_KEY"],
                                   region=os.environ["AWS_REGION"], endpoint_override=os.environ["AWS_ENDPOINT_URL"])


def upload(folder: pathlib.Path, url: str, names: list[str]) -> None:
    """File by file, because `copy_files` would also make an object for each folder."""
    target = store()
    for file in (file for name in names for file in (folder / name).rglob("*") if file.is_file()):
        with target.open_output_stream(f"{url.removeprefix('s3://')}/{file.relative_to(folder)}") as copy:
            copy.write(file.read_bytes())


def download(url: str, folder: pathlib.Path) -> None:
    folder.mkdir()
    pyarrow.fs.copy_files(url.removeprefix("s3://"), str(folder), source_filesystem=store())
    store().delete_dir(url.removeprefix("s3://"))


if __name__ == "__main__":
    if sys.argv[1] == "make":
        make(pathlib.Path(sys.argv[2]), int(sys.argv[3]), sys.argv[4:])
    elif sys.argv[1] == "download":
        download(sys.argv[2], pathlib.Path(sys.argv[3]))
    else:
        upload(pathlib.Path(sys.argv[2]), sys.argv[3], sys.argv[4:])
