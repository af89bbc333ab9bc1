"""The front page: is all well?"""
from playwright.sync_api import expect

import soundness
from visitor import LOOKS, Visitor, reached


def front(visitor, master, name):
    """The job `name` has failed. Then it is mended and runs again, and a worker is stopped."""
    window = visitor.window()
    page = window.open(f"{master}/")
    verdict = page.locator("main p.verdict")
    expect(verdict).to_contain_text("1 job failed")
    job = page.locator("#attention tbody tr").filter(has=page.get_by_role("link", name=name, exact=True))
    expect(job).to_contain_text("FAILED")
    expect(page.locator("#ended")).to_contain_text("no_such_column")
    soundness.assert_sound(page, "after a failure")
    in_every_look(visitor, master, "1 job failed")
    reached("failed")
    expect(verdict).to_contain_text("All is well")
    expect(job).to_contain_text("RECOVERED")
    expect(page.locator("#freshness")).to_contain_text("gold.picked")
    expect(page.locator("#running ~ #freshness")).to_have_count(1)
    soundness.assert_sound(page, "when all is well")
    window.go(page, f"{master}/cluster")
    workers = page.locator("#workers")
    expect(workers).to_contain_text("STOPPED")
    expect(workers.locator(".bad")).to_have_count(0)
    in_every_look(visitor, master, "All is well")
    window.close()


def in_every_look(visitor: Visitor, master: str, answer: str) -> None:
    """The answer is on the first screen."""
    for look, options in LOOKS.items():
        window = visitor.window(**options)
        page = window.open(f"{master}/")
        expect(page.locator("main p.verdict").filter(has_text=answer)).to_be_in_viewport()
        soundness.assert_sound(page, look)
        window.close()
