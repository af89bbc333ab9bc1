"""What a visitor does on several pages."""
from typing import Any


def sign_in(page: Any, url: str, token: str) -> Any:
    """Opens the page at this URL by a token."""
    page.goto(url)
    page.locator("input[type=password]").fill(token)
    page.keyboard.press("Enter")
    # The form has the same URL as the page.
    page.locator("input[type=password]").wait_for(state="detached")
    page.wait_for_url(url)
    return page


def run(page: Any, sql: str) -> Any:
    """Runs it in the editor, and returns the place of the answer."""
    # Its script takes the keys from then on.
    page.wait_for_load_state()
    page.locator("#sql").fill(sql)
    page.keyboard.press("Control+Enter")
    return page.locator("#answer")


def row(page: Any, section: str, name: str) -> Any:
    """The one of a table that has a link with this name."""
    return page.locator(f"{section} tbody tr").filter(has=page.get_by_role("link", name=name, exact=True))
