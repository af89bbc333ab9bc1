"""Why a query is slow: the line of the program that has caused it, and what its operators have spilled."""
import re
import sys

import pytest
from actions import run
from playwright.sync_api import expect
from project import PROGRAMS
from workload import HEAD, HOSTILE

import processes

PROGRAM = f'''import sys
from pyspark.sql import SparkSession
spark, warehouse = SparkSession.builder.getOrCreate(), sys.argv[1]
orders = spark.read.format("delta").load(f"{{warehouse}}/silver/orders")
orders.groupBy("status").count().collect()  # {HOSTILE}
orders.select("store_id").distinct().write.format("delta").save(f"{{warehouse}}/gold/{{sys.argv[2]}}")
spark.range(3).collect()
'''
# 600,000 words of 512 letters.
SORT = "SELECT max(place) AS last FROM (SELECT row_number() OVER (ORDER BY repeat(md5(CAST(id AS string)), 16)) AS place FROM range(600000))"
SPILLED = re.compile(r"spilled [\d.]+ MiB")


@pytest.mark.parametrize("mode", ["client", "cluster"])
def test_an_action_leads_to_its_plan_and_that_back_to_its_line(lake, open_window, mode):
    (lake.folder / "large.py").write_text(PROGRAM)
    python = ["--conf", f"spark.pyspark.driver.python={sys.executable}"] if mode == "client" else []
    lake.submit("--deploy-mode", mode, "--name", f"in_{mode}", "--conf", "spark.lake.clusterAbove=0", *python, "large.py", lake.folder / "warehouse", mode)
    page = open_window().open(f"{lake.url}/history")
    page.locator("tbody tr").filter(has_text=f"in_{mode}").locator("a[href^='/applications/']").first.click()
    actions = page.locator("#actions tbody tr")
    expect(actions.filter(has_text="large.py:7")).to_contain_text("FINISHED")
    expect(actions.filter(has_text="large.py:7").get_by_role("link")).to_have_count(0)
    for number, first_operator in ((5, "grouping.*2 rows"), (6, f"writing files.*gold/{mode}.*5 rows")):
        actions.filter(has_text=f"large.py:{number}").get_by_role("link", name="Plan").click()
        expect(page.locator("h1")).to_have_text(f"Query of large.py:{number} FINISHED")
        expect(page.locator("#cause")).to_contain_text(PROGRAM.splitlines()[number - 1])
        expect(page.locator("#plan")).to_contain_text(re.compile(f"{first_operator}.*reading files.*silver/orders.*778 rows"))
        expect(page.locator("main img")).to_have_count(0)
        page.locator("h1").get_by_role("link").click()
        expect(page.locator("#actions")).to_be_in_viewport()


@pytest.fixture
def small(tmp_path):
    """A worker and a gateway with little memory."""
    (tmp_path / "warehouse").mkdir()
    with processes.Gateway(tmp_path / "gateway", tmp_path / "warehouse", "--query-memory", "64m", programs=PROGRAMS) as gateway:
        options = ["--gateway", f"http://{gateway.ports['http']}"]
        with processes.Cluster(tmp_path, workers=1, memory="256m", master_options=options, programs=PROGRAMS) as cluster:
            yield cluster


def test_the_plan_of_a_step_has_the_bytes_that_its_sort_has_spilled(visitor, small):
    job = small.folder / "job.toml"
    job.write_text(HEAD.format("sorted", "") + f'[[table]]\nname = "gold.last"\nmode = "overwrite"\nsql = "{SORT}"\n')
    small.submit(job, "--deploy-mode", "client")
    window = visitor.window()
    page = window.open(f"http://{small.http}/applications/{small.listed()[0]['id']}")
    page.locator("#queries tbody th a").first.click()
    expect(page.locator("#plan .operator").filter(has_text=SPILLED)).to_have_text([re.compile("^sorting.*600,000 rows")])
    expect(page.locator("main")).to_contain_text(re.compile(r"[\d.]+ MiBspilled"))
    window.close()


def test_so_has_that_of_a_query_from_the_editor(visitor, small):
    window = visitor.window()
    page = window.open(f"http://{small.http}/sql")
    page.get_by_label("Dialect").select_option("Spark")
    expect(run(page, SORT).locator("tbody td")).to_have_text(["600000"])
    window.go(page, f"http://{small.http}/queries")
    page.get_by_role("link", name="SELECT max(place)").click()
    expect(page.locator("#plan .operator").filter(has_text=SPILLED)).to_have_text([re.compile("^sorting.*600,000 rows")])
    window.close()
