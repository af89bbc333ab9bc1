"""Each question of a user is answered within one page."""
import os
import pathlib
import re

import pytest
import soundness
import workload
from actions import row
from playwright.sync_api import expect
from visitor import LOOKS
from workload import HOSTILE

PLACES = ["Overview", "Jobs", "Runs", "Tables", "SQL", "Cluster"]


def query_of(window, run):
    page = window.open(run)
    page.locator("#queries tbody th a").first.click()
    return page


def test_one_navigation_leads_to_all_parts_at_one_address(lake, open_window):
    page = open_window().open(lake.url)
    for place in PLACES:
        links = page.get_by_role("navigation", name="Pages", exact=True).get_by_role("link")
        expect(links).to_have_text(PLACES)
        links.filter(has_text=place).click()
        expect(page.locator("h1")).to_have_text(place)
        assert page.url.startswith(lake.url)
        assert not re.search("application", page.locator("body").inner_text(), re.IGNORECASE), place


def test_jobs_has_runs_schedule_duration_and_freshness_with_failures_first(lake, open_window):
    page = open_window().open(f"{lake.url}/jobs")
    expect(page.locator("#list tbody tr").first).to_contain_text(re.compile("invoices.*FAILED.*custmer_id.*no recent success", re.DOTALL))
    expect(row(page, "#list", "customer_report")).to_contain_text(re.compile(r"0 5 \* \* \*.*next in.*up to date", re.DOTALL))
    expect(row(page, "#list", "clicks")).to_contain_text("keeps running")
    strip = row(page, "#list", "retail").locator(".strip a")
    expect(strip).to_have_count(2)
    strip.last.click()
    expect(page.locator("h1")).to_have_text("retail FINISHED")


def test_a_failed_step_shows_its_sql_with_the_place(runs, open_window):
    page = open_window().open(runs.failed)
    expect(page.locator("main mark")).to_have_text("custmer_id")
    expect(page.locator("main mark")).to_be_in_viewport()
    expect(page.locator("pre:has(mark)")).to_contain_text(HOSTILE)


def test_a_value_that_does_not_fit_is_named_with_its_column_and_line(lake, open_window):
    (lake.folder / "prices.csv").write_text("id,price\n1,7\n2,cheap\n")
    (lake.folder / "prices.toml").write_text(workload.PRICES)
    failure = open_window().open(lake.run("prices.toml", exit_code=8)).locator("#failure")
    for words in ("prices.csv", "line 3", re.compile("column .?price"), "cheap"):
        expect(failure).to_contain_text(words)


def test_a_query_shows_its_sql_and_its_plan_in_words(runs, open_window):
    page = query_of(open_window(), runs.report)
    expect(page.locator("main")).to_contain_text("FROM silver.orders o JOIN silver.stores s")
    operators = page.locator("#plan .operator")
    expect(operators.first).to_contain_text(re.compile("writing files.*gold/customer_value.*4 rows"))
    expect(operators.filter(has_text="silver/stores")).to_contain_text("5 rows")
    expect(operators.filter(has_text="joining")).to_have_count(1)
    expect(operators.filter(has_text="COSTLIEST")).to_have_count(1)
    assert not re.search(r"Exec|@\d|#\d|Some\(", page.locator("#plan").inner_text())


def test_a_job_and_a_stream_show_their_totals_as_rows_arrive(lake, runs, open_window):
    window = open_window()
    job, program = window.open(runs.continuous), window.open(runs.program)
    workload.add_clicks(lake.folder, 34)
    # The job writes each row into two tables.
    for page, total in ((job, "2,468rows written in all"), (program, "1,234rows read in all")):
        page.bring_to_front()
        expect(page.locator("main")).to_contain_text(total)
        expect(page.locator(".verdict")).to_contain_text("It is keeping up")
        for chart in ("Lag", "Rows a second", "Time of a round"):
            expect(page.locator("main figure").filter(has_text=chart)).to_have_count(2)
    expect(job.locator("#backlog tbody tr")).to_have_text([re.compile("landing.*none")])


def test_a_program_lists_its_lines_its_output_and_its_tables(runs, open_window):
    page = open_window().open(runs.program)
    actions = page.locator("#actions tbody tr")
    expect(actions.filter(has_text="orders.count()")).to_contain_text(re.compile(r"\)status\.py:5.*FINISHED"))
    expect(actions.filter(has_text="by_status")).to_contain_text("status.py:6")
    expect(page.locator("#output pre")).to_have_text(f"orders: 778 {HOSTILE}")
    expect(page.locator("#used tbody tr").filter(has_text="silver.orders")).to_contain_text("read")
    expect(page.locator("#used tbody tr").filter(has_text="gold.by_status")).to_contain_text("written")


def test_a_table_of_a_program_has_its_name_and_its_error_is_on_the_page(lake, open_window):
    (lake.folder / "broken.py").write_text("""from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
spark.table("silver.stores").write.format("delta").saveAsTable("gold.of_program")
{}["no such key"]
""")
    window = open_window()
    page = window.open(lake.run("--deploy-mode", "cluster", "broken.py", exit_code=2))
    expect(page.locator("#traceback")).to_contain_text(re.compile("KeyError: 'no such key'.*broken.py\", line 4", re.DOTALL))
    page.locator("#used").get_by_role("link", name="gold.of_program").click()
    expect(page.locator("#lineage")).to_contain_text("silver.stores")
    expect(page.locator("#lineage")).not_to_contain_text("outside")
    expect(page.locator("#rows tbody tr")).to_have_count(5)
    window.go(page, f"{lake.url}/tables/silver.orders")
    expect(page.locator("#users")).to_contain_text("status.py")
    expect(page.locator("#lineage")).to_contain_text("status.py")


def test_the_grid_of_a_program_leads_to_its_failed_day_with_the_cause_and_the_operators(lake, open_window):
    (lake.folder / "daily.py").write_text("""import sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
spark.range(3).write.format("delta").mode("append").saveAsTable("gold.loaded")
spark.sql(f"SELECT 1 / (2 - day(DATE '{sys.argv[1]}') + id) AS n FROM range(1)").write.format("delta").mode("append").saveAsTable("gold.shares")
""")
    (lake.folder / "daily.toml").write_text('[job]\nname = "daily"\npublish = "together"\n[params]\nday = { type = "date" }\n'
                                            '[warehouse]\nroot = "own"\n[program]\nmain = "daily.py"\nargs = ["${day}"]\n')
    lake.submit("--backfill", "day=2026-03-01..2026-03-02", "daily.toml", exit_code=2)
    page = open_window().open(f"{lake.url}/jobs/daily")
    expect(page.locator("#days thead th")).to_have_text(["Day", "Mar 1", "Mar 2"])
    days = page.locator("#days tbody tr").filter(has_text="gold.shares").get_by_role("link")
    expect(days).to_have_text(["✓", "✕"])
    days.last.click()
    expect(page.locator(".failure").first).to_contain_text(re.compile(r"at daily\.py:5: .*DIVIDE_BY_ZERO"))
    first = page.locator("#actions tbody tr").filter(has_text="daily.py:4")
    first.get_by_text("Operators").click()
    expect(first.locator("pre")).to_contain_text("DeltaWrite")
    expect(page.get_by_role("button", name="Run again")).to_be_visible()

    page.goto(f"{lake.url}/jobs/daily")
    page.get_by_label("Values").fill("2026-03-01,2026-03-03")
    page.once("dialog", lambda dialog: dialog.accept())
    page.get_by_role("button", name="Backfill").click()
    expect(page.locator("main")).to_contain_text("2 / 3runs succeeded", timeout=90_000)
    expect(page.locator("#days tbody tr").filter(has_text="gold.shares").get_by_role("link")).to_have_text(["✓", "✕", "✓"])


def test_a_job_that_fails_in_a_later_round_shows_its_step(lake, open_window):
    job = workload.CLICKS.replace("clicks", "counts").replace('from = "stream(bronze.counts)"', 'sql = "SELECT 6 DIV page AS n FROM stream(bronze.counts)"')
    (lake.folder / "counts.toml").write_text(job)
    (lake.folder / "counts").mkdir()
    (lake.folder / "counts/1.json").write_text('{"page": 1}')
    page = open_window().open(lake.detached("counts.toml"))
    expect(page.locator("main")).to_contain_text("2rows written in all")
    (lake.folder / "2.json").write_text('{"page": 0}')
    (lake.folder / "2.json").rename(lake.folder / "counts/2.json")
    expect(page.locator("#failure figure")).to_contain_text("6 DIV page")
    expect(row(page, "#steps", "silver.counts")).to_contain_text("FAILED")
    expect(page.locator("main")).to_contain_text("3rows written in all")


def test_a_stream_that_fails_while_its_program_goes_on_is_on_the_overview(lake, open_window):
    (lake.folder / "careless.py").write_text(f"""import time
from pyspark.sql import SparkSession
clicks = SparkSession.builder.getOrCreate().readStream.format("delta").load("{lake.folder}/warehouse/bronze/clicks")
clicks.selectExpr("6 DIV page AS n").writeStream.queryName("ratios").format("memory").start()
time.sleep(600)
""")
    window = open_window()
    run = lake.detached("--deploy-mode", "cluster", "careless.py")
    page = window.open(lake.url)
    expect(page.locator(".verdict")).to_contain_text("1 stream failed")
    expect(row(window.open(f"{lake.url}/jobs"), "#list", "careless.py (PySpark)")).to_contain_text("STREAM FAILED")
    page.get_by_role("link", name="Stream ratios").click()
    expect(page.locator("#stream-0")).to_contain_text(re.compile("It has failed.*Last error.*zero", re.DOTALL))
    lake.submit("--kill", run.rpartition("/")[2].replace("app", "driver"))


def test_a_stream_that_falls_behind_is_named_until_it_has_caught_up(lake, open_window):
    go_on = lake.folder / "go-on"
    (lake.folder / "slow.py").write_text(f"""import os, time
from pyspark.sql import SparkSession
def wait(rows, number):
    while not os.path.exists("{go_on}"):
        time.sleep(0.1)
clicks = SparkSession.builder.getOrCreate().readStream.format("delta").load("{lake.folder}/warehouse/bronze/clicks")
clicks.writeStream.queryName("held_up").foreachBatch(wait).start().awaitTermination()
""")
    window = open_window()
    run = lake.detached("--deploy-mode", "cluster", "slow.py")
    page = window.open(run)
    expect(page.locator("#stream-0")).to_contain_text("It has started")
    expect(page.locator("#stream-0")).to_contain_text(re.compile(r"It is not keeping up: it is [\d.]+ s behind its sources, and the lag grows"))
    overview, jobs = window.open(lake.url), window.open(f"{lake.url}/jobs")
    expect(overview.locator(".verdict")).to_contain_text("1 stream is behind")
    expect(row(overview, "main", "Stream held_up")).to_contain_text("BEHIND")
    expect(row(jobs, "#list", "slow.py (PySpark)")).to_contain_text("BEHIND")
    go_on.touch()
    expect(page.locator("#stream-0")).to_contain_text("It is keeping up")
    for other in (overview, jobs):
        expect(other.locator("main")).not_to_contain_text("BEHIND")
    lake.submit("--kill", run.rpartition("/")[2].replace("app", "driver"))


def test_a_table_has_one_page(lake, open_window):
    page = open_window().open(f"{lake.url}/tables/silver.orders")
    expect(page.locator("#rows tbody tr")).to_have_count(50)
    for section, words in {"columns": "decimal(12,2)", "log": "CREATE TABLE", "rights": "GRANT", "quality": "has_customer",
                           "users": "customer_report", "lineage": "bronze.orders", "versions": "1 → 2"}.items():
        expect(page.locator(f"#{section}")).to_contain_text(words)
    for link in page.get_by_role("navigation", name="On this page").get_by_role("link").all():
        expect(page.locator(link.get_attribute("href"))).to_have_count(1)
    page.get_by_role("link", name="Query it in SQL").click()
    expect(page.locator("#sql")).to_have_value(re.compile("silver.*orders"))


def test_the_search_finds_jobs_runs_tables_and_columns_by_keys(lake, runs, open_window):
    page = open_window().open(f"{lake.url}/sql")
    page.locator("#sql").fill('CREATE TABLE gold.by_hand AS SELECT 1 AS "customer <b>"')
    page.keyboard.press("Control+Enter")
    expect(page.locator("#tables")).to_contain_text("by_hand")
    page.locator("header").get_by_role("searchbox").focus()
    page.keyboard.type("CUSTOMER\n")
    for name in ("customer_report", "gold.customer_value", "customer_id", "customer <b>"):
        expect(page.locator("main").get_by_role("link", name=name, exact=True).first).to_be_visible()
    expect(page.locator("main")).to_contain_text(runs.report.rpartition("/")[2])
    page.get_by_role("link", name="customer <b>").click()
    expect(page.locator("h1")).to_have_text("gold.by_hand")
    expect(page.locator("#rows tbody td")).to_have_text(["1"])


@pytest.mark.parametrize("look", LOOKS)
def test_each_page_is_sound_in_each_look(lake, runs, open_window, look):
    window = open_window(**LOOKS[look])
    page = query_of(window, runs.report)
    paths = {"overview": "/", "jobs": "/jobs", "table": "/tables/silver.orders", "search": "/search?text=order", "sql": "/sql", "cluster": "/cluster"}
    urls = {"query": page.url, "failed": runs.failed, "stream": runs.continuous, "program": runs.program}
    for name, url in (urls | {name: lake.url + path for name, path in paths.items()}).items():
        window.go(page, url)
        if name in ("table", "sql"):
            expect(page.locator("#rights" if name == "table" else "#tables details").first).to_be_visible()
        assert soundness.assert_sound(page, look)["isBright"] == ("dark" not in look)
        soundness.assert_readable_aloud(page, look)
        expect(page.locator("main img")).to_have_count(0)
        if "LAKE_SCREENSHOTS" in os.environ:
            page.screenshot(path=pathlib.Path(os.environ["LAKE_SCREENSHOTS"]) / f"{name}.{look}.png", full_page=True)


def test_all_is_reached_by_keys(lake, runs, open_window):
    window = open_window()
    # Pages that change meanwhile would have other elements.
    window.context.route("**/refresh.js", lambda route: route.fulfill(body="", content_type="text/javascript"))
    for url in (f"{lake.url}/jobs", f"{lake.url}/search?text=order", runs.continuous, runs.program):
        soundness.assert_reachable_by_keys(window.open(url))
    editor = window.open(f"{lake.url}/sql")
    expect(editor.locator("#tables")).to_contain_text("orders")
    soundness.assert_reachable_by_keys(editor)
