"""The link that a master prints for the first browser."""
from playwright.sync_api import expect


def invited(visitor, link):
    """Opens it, and is at the front page without typing anything. It counts once. The page says when the sign-in has ended."""
    window = visitor.window()
    page = window.open(link)
    expect(page.locator("#running")).to_be_visible()
    assert "#" not in page.url and "/sign-in" not in page.url, page.url
    window.context.clear_cookies()
    page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
    expect(page.locator("#silent")).to_contain_text("The sign-in has ended")
    page.close()
    window.refused(401)
    window.close()
    in_a_tab_that_shows_the_form(visitor, link)


def in_a_tab_that_shows_the_form(visitor, link):
    """After a wrong token, the link changes only what stands behind '#'. It is sent all the same, and here it is used up."""
    window = visitor.window()
    page = window.open(link.partition("#")[0])
    page.locator("#token").fill("wrong")
    page.get_by_role("button", name="Sign in").click()
    expect(page.locator("main .notice")).to_contain_text("the token is not valid")
    page.evaluate("link => { location.href = link; }", link)
    expect(page.locator("main .notice")).to_contain_text("link")
    window.refused(401)
    window.close()
