"""The page of a job: its runs, and what has changed in job.toml between two of them."""
from playwright.sync_api import expect

import soundness
from visitor import LOOKS as USUAL_LOOKS

LOOKS = {**USUAL_LOOKS, "without scripts": {**USUAL_LOOKS["dark"], "java_script_enabled": False}}
WIDTH = "() => { const { scrollWidth, clientWidth } = document.querySelector('#runs .scroll'); return scrollWidth - clientWidth; }"


def ordered(page, rows, earlier, later):
    """A column head puts the runs in order, and turns that around."""
    head = page.locator("#runs thead").get_by_role("button", name="Submitted")
    for first in (earlier, later):
        head.click()
        expect(rows.first).to_contain_text(first)


def runs(visitor, master, name, earlier, later, removed, added):
    """Both runs of the job have ended well; a line of the later one has `added` where the earlier one has `removed`."""
    for look, options in LOOKS.items():
        window = visitor.window(**options)
        page = window.open(f"{master}/applications/{later}")
        page.locator("#summary").get_by_role("link", name=name, exact=True).click()
        expect(page.locator("main h1")).to_have_text(name)
        rows = page.locator("#runs tbody tr")
        expect(rows).to_have_count(2)
        for run in (earlier, later):
            expect(rows.filter(has_text=run)).to_contain_text("FINISHED")
        expect(page.locator("main .tiles")).to_contain_text("usual duration")
        expect(page.locator("#chart .bar.good")).to_have_count(2)
        if look == "light":
            ordered(page, rows, earlier, later)
        if look.endswith("phone"):
            cell = rows.first.locator("td").first
            assert cell.get_attribute("data-column") == "State", cell.evaluate("cell => cell.outerHTML")
            assert page.evaluate(WIDTH) <= 0, "a card is wider than the phone"
        soundness.assert_sound(page, look, is_local=options.get("java_script_enabled", True))
        page.get_by_role("button", name="Compare").click()
        expect(page.locator("#changes del")).to_contain_text(removed)
        expect(page.locator("#changes ins")).to_contain_text(added)
        soundness.assert_sound(page, f"{look}, compared", is_local=options.get("java_script_enabled", True))
        window.close()


def params(visitor, master, app_id, hostile):
    """The run has written 1,000 rows, with the parameters `least` = 0 and `note` = `hostile`."""
    window = visitor.window()
    page = window.open(f"{master}/applications/{app_id}")
    page.on("dialog", lambda dialog: dialog.accept())
    form = page.locator("#again")
    expect(form.get_by_label("note")).to_have_value(hostile)
    soundness.assert_sound(page, "with a form for parameters")
    form.get_by_label("least").fill("990")
    form.get_by_role("button", name="Run with these parameters").click()
    expect(page.locator("#summary")).not_to_contain_text(app_id)
    expect(page.locator("main h1 .badge")).to_have_text("FINISHED")
    expect(page.locator("#steps tbody tr").filter(has_text="gold.picked").locator("td").nth(2)).to_have_text("10")
    expect(form.get_by_label("least")).to_have_value("990")
    expect(form.get_by_label("note")).to_have_value(hostile)
    window.close()
