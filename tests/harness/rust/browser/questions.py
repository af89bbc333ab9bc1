"""What people ask of a run and of a table, answered in light and dark, wide and on a phone."""
import re
from datetime import UTC, datetime, timedelta

from playwright.sync_api import Page, expect

import soundness
from visitor import LOOKS, ZONE_OFFSET, Visitor

# The page of a large job is at most so many screens long, however many tables it has.
MOST_SCREENS = 7


def run(visitor: Visitor, master: str, large: str, waiting: str) -> None:
    """The run `large` has 42 gold tables, of which `gold.t07` has failed, and rows that violate `small`. The run `waiting` finds no
    worker for its driver."""
    for look, options in LOOKS.items():
        window = visitor.window(**options)
        page = window.open(f"{master}/applications/{large}")
        what_failed(page)
        where_the_time_went(page)
        what_ran_when(page)
        assert_usable(page, look)
        violating_rows(page)
        layers(page)
        assert_usable(page, look)
        window.go(page, f"{master}/applications/{waiting}")
        expect(page.locator("main p.verdict")).to_contain_text("It waits for")
        expect(page.locator("#time .legend")).to_contain_text("waited for a driver")
        expect(page.locator("#steps .awaited").first).to_contain_text("waits for")
        window.go(page, f"{master}/")
        expect(page.locator("#running h2")).to_contain_text("0 running · 1 waiting")
        expect(page.locator("#alerts")).to_contain_text("has failed")
        soundness.assert_sound(page, look)
        window.go(page, f"{master}/history")
        days(page, large)
        window.close()
    window = visitor.window()
    page = window.open(f"{master}/applications/{waiting}")
    page.on("dialog", lambda dialog: dialog.accept())
    killed_before_its_start(page)
    window.go(page, f"{master}/applications/{large}")
    again_from_the_failed_step(page, large)
    window.close()


def rows(visitor: Visitor, gateway: str) -> None:
    """`bronze.numbers` has the ids up to 1,000, and one more since its last version. Its column `amount` is sensitive."""
    for look, options in LOOKS.items():
        window = visitor.window(**options)
        page = window.open(f"{gateway}/tables")
        assert_usable(page, look)
        page.get_by_role("link", name="bronze.numbers").click()
        expect(page.locator("#rows tbody tr")).to_have_count(50)
        profile = page.locator("#columns tbody tr")
        expect(profile.first.locator("td").nth(4)).to_have_text("1001")
        expect(profile.filter(has_text="amount")).to_contain_text("(hidden)")
        assert_without_amounts(page)
        assert_usable(page, look)
        soundness.assert_reachable_by_keys(page)
        page.get_by_role("link", name="Versions").click()
        assert_usable(page, look)
        page.locator("#list tbody a").first.click()
        expect(page.locator("#added tbody tr")).to_have_count(1)
        expect(page.locator("#added tbody td").first).to_have_text("1001")
        expect(page.locator("#removed tbody td").first).to_have_count(0)
        assert_without_amounts(page)
        assert_usable(page, look)
        page.get_by_role("link", name="Previous version").click()
        expect(page.locator("#columns h2")).to_contain_text("1,000 rows")
        window.go(page, f"{gateway}/")
        assert_usable(page, look)
        values_as_they_are(page)
        window.close()


def values_as_they_are(page: Page) -> None:
    """Texts keep their blanks, and a click on a column sorts by all digits and by exponents."""
    values = "(9007199254740993, 5e0, 'a  b'), (9007199254740992, 1e-30, 'a b'), (7, 1e30, ' a')"
    page.get_by_label("Statement", exact=True).fill(f"SELECT * FROM (VALUES {values}) AS given (id, share, note)")
    page.get_by_role("button", name="Run", exact=True).click()
    notes = page.locator("#answer tbody td:last-child")
    expect(notes).to_have_count(3)
    for column, expected in (("id", ["a  b", "a b", " a"]), ("id", [" a", "a b", "a  b"]), ("share", [" a", "a  b", "a b"])):
        page.locator("#answer thead").get_by_role("button", name=column).click()
        assert notes.all_inner_texts() == expected, f"by {column}: {notes.all_inner_texts()}"


def assert_usable(page: Page, look: str) -> None:
    # A click may be over before the script of the next page has run.
    page.wait_for_load_state()
    soundness.assert_sound(page, look)
    soundness.assert_readable_aloud(page, look)


def assert_without_amounts(page: Page) -> None:
    """Amounts are quarters, and nothing else on these pages is."""
    expect(page.locator("main")).not_to_contain_text(re.compile(r"\.(25|75)"))


def what_failed(page: Page) -> None:
    """The failure is said once, the failed step is the only one that is open, and the page is short."""
    expect(page.locator("main .failure")).to_have_count(1)
    expect(page.locator("#failure")).to_contain_text("What to do")
    shown = page.locator("#steps tbody tr:visible")
    expect(shown).to_have_count(1)
    expect(shown).to_contain_text("gold.t07")
    screens = page.evaluate("document.documentElement.scrollHeight / innerHeight")
    assert screens < MOST_SCREENS, f"it is {screens:.1f} screens long"


def where_the_time_went(page: Page) -> None:
    expect(page.locator("#time .legend")).to_contain_text(re.compile("read|computed|wrote"))
    expect(page.locator("#time .why li, #time .empty").first).to_be_visible()


def what_ran_when(page: Page) -> None:
    """All bars are in sight without a swipe."""
    bars = page.locator("#timeline > .scroll .bar:visible")
    expect(bars.first).to_be_visible()
    assert bars.evaluate_all("all => all.every(bar => bar.getBoundingClientRect().right <= innerWidth)")


def violating_rows(page: Page) -> None:
    page.locator("#quality").get_by_role("link", name="100", exact=True).click()
    examples = page.locator("#violating-0")
    expect(examples).to_be_in_viewport()
    expect(examples.locator("tbody tr")).to_have_count(10)
    expect(examples).not_to_contain_text("amount")


def layers(page: Page) -> None:
    """A layer opens into its tables in the order of their names, which can be zoomed and searched."""
    boxes = page.locator("#pipeline .graph .name")
    expect(boxes).to_have_text(["bronze", "gold", "sources"])
    page.locator("#pipeline").get_by_role("link", name="layer, gold").click()
    expect(boxes).to_have_count(43)
    names = boxes.filter(has_text="gold.").evaluate_all("all => all.map(name => [name.getBBox().y, name.textContent])")
    assert [name for _, name in sorted(names)] == sorted(name for _, name in names), names
    graph = page.locator("#pipeline .graph")
    before = float(graph.get_attribute("width") or 0)
    page.get_by_role("button", name="Zoom out").click()
    assert float(graph.get_attribute("width") or 0) < before
    page.get_by_role("button", name="Fit to the width").click()
    assert graph.evaluate("graph => graph.parentElement.scrollWidth <= graph.parentElement.clientWidth")
    page.locator("main").get_by_role("searchbox").fill("t41")
    page.get_by_role("button", name="Search").click()
    expect(boxes).to_have_text(["bronze.numbers", "gold.t41"])


def days(page: Page, app_id: str) -> None:
    for ago, times in ((0, 1), (2, 0)):
        page.get_by_label("until").fill(f"{datetime.now(UTC) + timedelta(**ZONE_OFFSET) - timedelta(days=ago):%Y-%m-%d}")
        page.get_by_role("button", name="Search").click()
        expect(page.locator("#list h2")).to_contain_text("Matching")
        expect(page).to_have_url(re.compile("until_zone=345"))
        expect(page.locator("#list tbody tr").filter(has_text=app_id)).to_have_count(times)


def killed_before_its_start(page: Page) -> None:
    """It keeps its plan and its job."""
    page.get_by_role("button", name="Kill").click()
    expect(page.locator("main h1 .badge")).to_have_text("KILLED")
    expect(page.locator("#steps tbody .badge")).to_have_text(["NOT RUN", "NOT RUN"])
    expect(page.locator("#job summary")).to_have_text("Show the resolved job.toml")


def again_from_the_failed_step(page: Page, app_id: str) -> None:
    """From the page of the job. What was committed is not among the steps of the new run."""
    page.locator("#summary").get_by_role("link", name="large", exact=True).click()
    page.get_by_role("button", name="Run again from the failed step").click()
    expect(page.locator("#summary")).to_contain_text("Submission")
    assert app_id not in page.url, page.url
    expect(page.locator("#steps")).to_contain_text("gold.t07")
    expect(page.locator("#steps")).not_to_contain_text("bronze.numbers")
