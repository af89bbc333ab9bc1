"""The master is restarted under an open page, and shows the earlier application afterwards."""
from playwright.sync_api import expect

from visitor import PHONE, Visitor, reached

LOST = "The server does not answer"
BEYOND = "all => all.map(time => time.getBoundingClientRect().right - time.closest('.scroll').getBoundingClientRect().right)"


def restart(visitor, master, app_id, operators):
    """The application has ended; `operators` are what its query has run."""
    window = visitor.window()
    page = window.open(f"{master}/")
    expect(page.locator("#ended")).to_contain_text(app_id)
    reached("open")
    silent = page.locator("#silent")
    expect(silent).to_contain_text(LOST)
    expect(silent).to_be_visible()
    # The browser reports that the event stream and the page itself failed. Both are expected.
    reached("lost")
    expect(silent).to_be_hidden()
    window.complaints = [complaint for complaint in window.complaints if "ERR_" not in complaint]

    page.get_by_role("navigation", name="Pages", exact=True).get_by_role("link", name="Runs").click()
    page.get_by_role("searchbox", name="Name or id").fill(app_id)
    page.get_by_label("finished").check()
    page.get_by_role("button", name="Search").click()
    found = page.locator("#list tbody tr")
    expect(found).to_have_count(1)
    found.get_by_role("link").first.click()
    expect(page.locator("main h1 .badge")).to_have_text("FINISHED")
    assert page.url.endswith(f"/applications/{app_id}"), page.url
    expect(page.locator("#steps tbody .badge").first).to_have_text("COMMITTED")
    page.locator("#queries tbody th a").first.click()
    expect(page.locator("main h1")).to_contain_text("Query of")
    for folded in page.get_by_text("Operators as the engine has them").all():
        folded.click()
    for operator in operators:
        expect(page.locator("main section .tree").filter(has_text=operator).first).to_be_visible()
    times_on_a_phone(visitor, page.url)
    page.get_by_role("navigation", name="Breadcrumbs").get_by_role("link", name="Runs", exact=True).click()
    expect(page.locator("main h1")).to_have_text("Runs")
    window.close()


def times_on_a_phone(visitor: Visitor, query: str) -> None:
    """The time of each operator is in sight without a swipe."""
    window = visitor.window(**PHONE)
    page = window.open(query)
    for folded in page.get_by_text("Operators as the engine has them").all():
        folded.click()
    times = page.locator("table:has(.tree) .meter")
    expect(times.first).to_be_visible()
    beyond = times.evaluate_all(BEYOND)
    assert max(beyond) <= 0, beyond
    window.close()
