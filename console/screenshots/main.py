"""Pictures of every page of a small cluster; console/screenshots/run runs it."""
import pathlib
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/harness/python"), str(ROOT / "tests/harness/rust/browser")]

import places  # noqa: E402 (found by the line above)
from processes import BIN, ENDED, Cluster, Gateway, Point  # noqa: E402
from visitor import LOOKS, Visitor  # noqa: E402

PROGRAMS = BIN
RETAIL = ROOT / "examples/retail/job.toml"
FAILING = """
[job]
name = "invoices"

[warehouse]
root = "warehouse"

[[source]]
name = "orders"
kind = "files"
format = "csv"
path = "{orders}"

[[table]]
name = "bronze.invoices"
from = "orders"
mode = "append"

[[table]]
name = "silver.invoices"
mode = "overwrite"
sql = "SELECT order_id, coalesce(customer_id, '') AS customer_id FROM bronze.invoices"

  [[table.expect]]
  name = "has_customer"
  check = "customer_id <> ''"
  action = "fail"

[[table]]
name = "gold.invoices_by_customer"
mode = "overwrite"
sql = "SELECT customer_id, count(*) AS invoices FROM silver.invoices GROUP BY customer_id"
"""


def large_job() -> str:
    """200 tables: 20 in bronze, each with 6 in silver, and 60 in gold."""
    table = '[[table]]\nname = "{}"\nmode = "overwrite"\nsql = "SELECT {}"\n'.format
    bronze = [table(f"bronze.shop_{at:02}", f"value AS id FROM generate_series(1, {at + 1}000)") for at in range(20)]
    silver = [table(f"silver.part_{at:03}", f"id FROM bronze.shop_{at // 6:02} WHERE id % 6 = {at % 6}") for at in range(120)]
    gold = [table(f"gold.total_{at:02}", f"count(*) AS n FROM silver.part_{at * 2:03}") for at in range(60)]
    return "".join(['[job]\nname = "shops"\n[warehouse]\nroot = "shops"\n', *bronze, *silver, *gold])


def main():
    folder = pathlib.Path(sys.argv[1])
    if not (PROGRAMS / "lake-master").exists():
        sys.exit(f"no programs in {PROGRAMS}: scripts/test or scripts/build makes them")
    with tempfile.TemporaryDirectory(prefix="lake-screenshots-") as work:
        shown(pathlib.Path(work), folder)


def shown(work, folder):
    # The third run of the example is held where one of its tasks has all its rows.
    point = Point(work / "points", "task-before-close", "sleep-600000", is_armed=False)
    with Cluster(work / "cluster", memory="2g", environment=point.environment, programs=PROGRAMS) as cluster:
        # Without the flag, some steps of the later runs would be unchanged, and their pages empty.
        retail = ["--full-refresh", "--conf", f"warehouse.root={work / 'warehouse'}"]
        for _ in range(2):
            ended = cluster.detached(RETAIL, *retail)
            cluster.ended(ended)
        failing = work / "invoices.toml"
        failing.write_text(FAILING.format(orders=ROOT / "examples/retail/data/orders"))
        failed = cluster.detached(failing)
        if cluster.ended(failed)["state"] != "FAILED":
            sys.exit("the job that was to fail has not")
        shops = work / "shops.toml"
        shops.write_text(large_job())
        large = cluster.detached(shops)
        cluster.ended(large, 900)
        point.arm()
        running = cluster.detached(RETAIL, *retail)
        is_held = held(cluster, running, point)
        if not is_held:
            print("these programs cannot hold a run, as those of scripts/test can: no pictures of a running one", file=sys.stderr)
        drivers = (ended, failed, running if is_held else None, large)
        ids = [driver and cluster.status(driver)["app_id"] for driver in drivers]
        try:
            with Gateway(work / "gateway", work / "warehouse", programs=PROGRAMS) as gateway:
                write(f"http://{cluster.http}", f"http://{gateway.ports['http']}", *ids, folder)
        finally:
            if is_held:
                cluster.cancel(running)
                cluster.ended(running)
            # The task that is held would hold its worker's end up.
            for worker in cluster.workers:
                worker.kill()


def held(cluster: Cluster, driver: str, point: Point) -> bool:
    """Waits until the run is held at the point, or has ended: the programs of a release have no such points."""
    while not point.fired():
        if cluster.status(driver)["state"] in ENDED:
            return False
        time.sleep(0.05)
    return True


def write(master, gateway, ended, failed, running, large, folder):
    with Visitor() as visitor:
        finder = visitor.window()
        page = finder.context.new_page()
        found = places.of(page, master, ended)
        found["failed application"] = f"{master}/applications/{failed}"
        if running:
            found["running application"] = f"{master}/applications/{running}"
            found["running query"] = places.linked(page, found["running application"], "#steps .stage a")
        found["job"] = f"{master}/jobs/retail"
        found["table"] = f"{master}/tables/silver.orders"
        found["lineage of a table"] = f"{master}/lineage?text=orders"
        found["large application"] = f"{master}/applications/{large}"
        found["large application one layer"] = f"{master}/applications/{large}?text=bronze."
        found["gateway table"] = f"{gateway}/tables/silver/orders"
        found["gateway versions"] = f"{gateway}/tables/silver/orders/versions"
        found["gateway version"] = f"{gateway}/tables/silver/orders/version"
        found["unknown page"] = f"{master}/no-such-page"
        for look, options in LOOKS.items():
            window = visitor.window(**options)
            page = window.context.new_page()
            for name, url in found.items():
                page.goto(url)
                page.screenshot(path=folder / f"{name.replace(' ', '-')}.{look}.png", full_page=True)
    print(f"{len(found) * len(LOOKS)} pictures in {folder}")


main()
