"""The site as a reader has it: opened from its folder, in Chromium."""
import functools
import html
import http.server
import pathlib
import re
import threading
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from pages import Manual, prose
from searches import QUESTIONS
from visitor import PHONE
from website import place


def search(page, words):
    """The addresses of the results, best first."""
    page.keyboard.press("/")
    page.get_by_role("combobox", name="Search").fill(words)
    expect(page.get_by_role("option").first, f"nothing is found for '{words}'").to_be_visible()
    return [urlsplit(result.get_attribute("href")).path for result in page.get_by_role("option").all()]


@pytest.mark.parametrize("question", QUESTIONS)
def test_a_question_finds_its_page_first(site, window, question):
    found = search(window.open((site / "index.html").as_uri()), question)
    pages = [str(pathlib.Path(path).relative_to(site).with_suffix("")) for path in found]
    assert pages[:1] == [QUESTIONS[question]], pages[:5]


def test_the_search_also_works_behind_a_server(site, window):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(http.server.SimpleHTTPRequestHandler, directory=site)) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            page = window.open(f"http://127.0.0.1:{server.server_port}/guides/files.html")
            search(page, "upsert")
            page.get_by_role("option").first.click()
            page.wait_for_url("**/guides/merge.html*")
        finally:
            server.shutdown()


def test_the_navigation_has_four_parts_and_leads_to_a_page(site, window):
    page = window.open((site / "index.html").as_uri())
    tabs = page.locator(".md-tabs a")
    expect(tabs).to_have_text(["Home", "Tutorials", "Guides", "Concepts", "Reference"])
    tabs.get_by_text("Guides").click()
    page.locator(".md-sidebar--primary").get_by_role("link", name="Troubleshooting").click()
    expect(page.locator("h1")).to_contain_text("Troubleshooting")


@pytest.mark.parametrize("name", ["index", "tutorials/move-from-spark", "job-toml", "cli"])
def test_a_page_fits_a_phone(site, visitor, name):
    phone = visitor.window(**PHONE)
    phone.origins.add("blob://")
    page = phone.open((site / f"{name}.html").as_uri())
    assert page.evaluate("document.documentElement.scrollWidth") <= PHONE["viewport"]["width"]
    phone.close()


def test_no_page_loads_anything_from_another_host(site):
    for files, reference in {"*.html": r"<link [^>]*href=|\bsrc=", "*.css": r"url\(|@import "}.items():
        for path in site.rglob(files):
            assert not re.findall(rf"""(?:{reference})["']?(?:https?:)?//[^"')]+""", path.read_text()), path


def test_every_page_has_the_tables_lists_and_words_of_its_markdown(site):
    """Pages are written for GitHub, and the generator reads Markdown by other rules."""
    manual = Manual()
    wrong = []
    for page in manual.pages:
        source = prose(manual.read(page))
        article = (site / place(page).replace("README", "index")).with_suffix(".html").read_text().split("<article")[1].split("</article>")[0]
        written = {"table": r"^ *\|[: ]*---[-:| ]*\|$", "li": r"^ *(?:-|\d+\.) "}
        for tag, pattern in written.items():
            if article.count(f"<{tag}>") != len(re.findall(pattern, source, re.MULTILINE)):
                wrong.append(f"{page}: another number of <{tag}>")
        shown = html.unescape(re.sub(r"<[^>]*>", "", article))
        wrong += [f"{page}: {word} is taken for a tag" for word in re.findall(r"<[A-Za-z]+>", source) if word not in shown and word != "<br>"]
    assert not wrong, "\n".join(wrong)
