"""The SQL editor, at the master's address."""
import os
import pathlib
import re

import pytest
import soundness
from playwright.sync_api import expect
from visitor import LOOKS
from workload import HEAD, HOSTILE


@pytest.fixture
def page(lake, open_window):
    page = open_window().open(f"{lake.url}/sql")
    expect(page.locator("#tables")).to_contain_text("orders")
    return page


def run(page, sql, outcome="Rows"):
    page.locator("#sql").fill(sql)
    page.keyboard.press("Control+Enter")
    expect(page.locator("#answer h2")).to_contain_text(outcome)
    return page.locator("#answer tbody tr:not(.gap) td")


def test_tables_columns_and_functions_are_completed_and_coloured(page):
    field = page.locator("#sql")
    field.focus()

    def complete(typed, offered):
        page.keyboard.type(typed)
        expect(page.get_by_role("listbox").get_by_role("option").first).to_contain_text(offered)
        page.keyboard.press("Tab")

    complete("SELECT  FROM silver.sto", "stores")
    page.keyboard.type(" s")
    field.evaluate("field => field.setSelectionRange(7, 7)")
    complete("uppe", "upper")
    complete("s.cou", "country")
    page.keyboard.type(")")
    expect(field).to_have_value("SELECT upper(s.country) FROM silver.stores s")
    expect(page.locator(".field .keyword")).to_have_text(["SELECT", "FROM"])
    expect(page.locator(".field .function")).to_have_text(["upper"])
    page.keyboard.press("Control+Enter")
    expect(page.locator("#answer tbody")).to_contain_text("GERMANY")


def test_the_tree_puts_names_into_the_statement(page):
    page.get_by_role("searchbox", name="Filter tables").fill("stores")
    page.locator("#tables summary").filter(has_text="stores").click()
    page.get_by_role("button", name="SELECT *").click()
    expect(page.locator("#sql")).to_have_value("SELECT * FROM silver.stores LIMIT 100")
    expect(page.locator("#tables").get_by_role("button", name="country")).to_contain_text("string")


@pytest.mark.parametrize("dialect", ["PostgreSQL", "Spark"])
def test_an_error_is_marked_at_its_place(page, dialect):
    page.get_by_label("Dialect").select_option(dialect)
    run(page, "SELECT 'ä'; SELECT '😀', store_id,\n  contry FROM silver.stores", "Failed")
    expect(page.locator(".field mark")).to_have_text("contry")
    expect(page.get_by_role("alert")).to_contain_text("Line 2, column 3")


def test_dialect_and_branch_change_the_answer(lake, page):
    expect(run(page, "SELECT 7 / 2")).to_have_text(["3"])
    page.get_by_label("Dialect").select_option("Spark")
    expect(run(page, 'SELECT 7 / 2, "text;"')).to_have_text(["3.5", "text;"])
    expect(run(page, "USE silver; SELECT count(*) FROM stores")).to_have_text(["5"])
    step = '[[table]]\nname = "gold.on_trial"\nmode = "overwrite"\nsql = "SELECT \'Atlantis\' AS country"\n'
    (lake.folder / "trial.toml").write_text(HEAD.format("trial", "") + step)
    lake.submit("--branch", "trial", "trial.toml")
    page.reload()
    page.get_by_label("Branch").select_option("trial")
    expect(run(page, "SELECT country FROM gold.on_trial")).to_have_text(["Atlantis"])
    page.get_by_label("Branch").select_option("production")
    run(page, "SELECT country FROM gold.on_trial", "Failed")


@pytest.mark.parametrize("dialect", ["PostgreSQL", "Spark"])
def test_a_download_has_the_rows_and_changes_nothing(page, dialect):
    page.get_by_label("Dialect").select_option(dialect)
    run(page, f"CREATE TABLE once_{dialect} (n int); INSERT INTO once_{dialect} VALUES (9)", "1 row inserted")
    page.locator("#sql").fill(f"INSERT INTO once_{dialect} VALUES (9)")
    page.get_by_role("button", name="Download").click()
    expect(page.locator("#answer")).to_contain_text(re.compile("read-only|only a query"))
    # The script of the new page moves the buttons.
    expect(page.locator("#tables")).to_contain_text("orders")
    page.locator("#sql").fill(f"SELECT n FROM once_{dialect}")
    with page.expect_download() as download:
        page.get_by_role("button", name="Download").click()
    assert download.value.path().read_text("utf-8-sig").split() == ['"n"', "9"]


def test_the_grid_scrolls_through_100_000_rows_and_says_when_there_are_more(page):
    run(page, "SELECT n, n * 2 AS twice FROM generate_series(1, 100000) t (n) ORDER BY n")
    expect(page.locator("#answer h2 small")).to_have_text(re.compile("^100,000 ·"))
    page.get_by_role("region", name="Rows").focus()
    page.keyboard.press("End")
    expect(page.get_by_role("cell", name="200000", exact=True)).to_be_in_viewport()
    assert page.locator("#answer tr").count() < 200
    run(page, "SELECT n FROM generate_series(1, 100001) t (n)")
    expect(page.locator("#answer h2 small")).to_contain_text("the first 100,000")


def test_cancel_ends_the_statement_in_the_gateway(lake, page):
    run(page, "SELECT count(*) AS endless FROM generate_series(1, 100000000000) t (n) WHERE n % 7 = 9", "Running")
    queries = page.context.new_page()
    queries.goto(f"{lake.url}/queries")
    statement = queries.locator("tbody tr").filter(has_text="endless")
    expect(statement).to_contain_text("RUNNING")
    page.get_by_role("button", name="Cancel").click()
    expect(page.locator("#answer h2")).to_contain_text("Cancelled")
    queries.bring_to_front()
    expect(statement).to_contain_text("CANCELLED")


def test_a_link_brings_a_saved_query_to_another_browser_and_does_not_run_it(page, open_window):
    sql = f"SELECT '{HOSTILE} & #' AS `{HOSTILE}`"
    page.get_by_label("Dialect").select_option("Spark")
    expect(run(page, sql)).to_have_text([f"{HOSTILE} & #"])
    page.get_by_label("Name of the query").fill(HOSTILE)
    page.keyboard.press("Enter")
    page.reload()
    expect(page.locator("#history a")).to_have_text([sql])
    other = open_window().open(page.locator("#saved").get_by_role("link", name=HOSTILE).get_attribute("href"))
    expect(other.locator("#sql")).to_have_value(sql)
    expect(other.get_by_label("Dialect")).to_have_value("spark")
    expect(other.locator("#answer")).to_be_hidden()
    expect(page.locator("img")).to_have_count(0)


@pytest.mark.parametrize("look", LOOKS)
def test_rows_are_drawn_as_bars_line_and_scatter(lake, open_window, look):
    page = open_window(**LOOKS[look]).open(f"{lake.url}/sql")
    run(page, "SELECT order_date, sum(amount) AS revenue\nFROM silver.orders\nWHERE status <> 'cancelled'\nGROUP BY order_date\nORDER BY order_date")
    # One for each of the 30 days.
    for view, mark in (("Table", "<tr aria-rowindex"), ("Scatter", r"M\d+ \d+h0"), ("Line", r'[ML]\d+ \d+(?=[L"])'), ("Bars", "<rect")):
        page.get_by_role("button", name=view, exact=True).click()
        assert len(re.findall(mark, page.locator("#answer " + ("tbody" if view == "Table" else "svg")).inner_html())) == 30, view
        soundness.assert_sound(page, look)
        soundness.assert_readable_aloud(page, look)
        if "LAKE_SCREENSHOTS" in os.environ:
            page.screenshot(path=pathlib.Path(os.environ["LAKE_SCREENSHOTS"]) / f"sql-{view.lower()}.{look}.png", full_page=True, caret="initial")
