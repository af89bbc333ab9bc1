"""Builds the site with Zensical. Its pages load nothing from another host, and work from a folder without a server."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from needs import python_with
from pages import FENCED, INDEX, Entry, Link, Manual, replace_links

HERE = pathlib.Path(__file__).resolve().parent
GENERATOR = "zensical==0.1.9"
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME", pathlib.Path.home() / ".cache")) / "lake"
# Zensical fetches a script from a CDN for folders without a server, unless one of ours has this in its name.
WORKER_SHIM = "assets/iframe-worker.js"
# They explain the code, and would crowd out the pages for users.
NOT_SEARCHED = re.compile(r"docs/design/(?!README).*|docs/workarounds\.md|docs/index\.md")


def build(manual: Manual, folder: pathlib.Path) -> None:
    """Replaces `folder` by the site. A broken link or anchor ends the script."""
    if folder.exists() and any(folder.iterdir()) and not (folder / WORKER_SHIM).exists():
        sys.exit(f"scripts/docs: {folder} has other files than a manual: name a new or empty folder")
    python = CACHE / GENERATOR.replace("==", "-") / "bin/python"
    python_with(python, ["zensical"], [GENERATOR])
    with tempfile.TemporaryDirectory(prefix="lake-manual-") as temporary:
        project = pathlib.Path(temporary)
        stage(manual, project / "docs")
        navigation = [{"Home": "index.md"}, *map(navigation_item, manual.navigation())]
        (project / "mkdocs.yml").write_text(f"{(HERE / 'site.yml').read_text()}nav: {json.dumps(navigation)}\n")
        done = subprocess.run([python, "-m", "zensical", "build", "--strict"], cwd=project, text=True, capture_output=True)
        if done.returncode != 0:
            sys.exit(re.sub(r"\x1b\[[\d;]*m", "", f"{done.stdout}{done.stderr}scripts/docs: the site could not be built"))
        embed_search_worker(project / "site")
        shutil.rmtree(folder, ignore_errors=True)
        shutil.copytree(project / "site", folder)


def stage(manual: Manual, folder: pathlib.Path) -> None:
    """Copies the manual as the generator needs it."""
    shutil.copytree(manual.root / "docs", folder)
    shutil.copytree(HERE / "assets", folder / "assets")
    for page in manual.pages:
        text = replace_links(page, manual.read(page), lambda link: link_in_site(manual, page, link))
        head = "---\nsearch:\n  exclude: true\n---\n" if NOT_SEARCHED.fullmatch(page.as_posix()) else ""
        (folder / place(page)).write_text(head + as_python_markdown(text))


def place(path: pathlib.Path) -> str:
    """Where a file of the manual is in the site."""
    return "changelog.md" if path.name == "CHANGELOG.md" else path.relative_to(INDEX.parent).as_posix()


def link_in_site(manual: Manual, page: pathlib.Path, link: Link) -> str:
    """The sources are not in the site, so a link to them becomes their path."""
    if link.path not in manual.pages and not link.path.is_relative_to(INDEX.parent):
        path = link.path.as_posix()
        return f"`{path}`" if link.text.strip("`") in (path, link.path.name) else f"{link.text} (`{path}`)"
    target = os.path.relpath(place(link.path), os.path.dirname(place(page)) or ".")
    return f"{'!' * link.is_image}[{link.text}]({target}{'#' * bool(link.anchor)}{link.anchor})"


def as_python_markdown(text: str) -> str:
    """Pages are written for GitHub. Python-Markdown wants an empty line before a list, and shows the backslash of `\\|` in code."""
    def convert(prose: str) -> str:
        prose = re.sub(r"^((?![-|\s#]|\d+\. ).+\n)(?=- |1\. )", r"\1\n", prose, flags=re.MULTILINE)
        return re.sub(r"^\|.*", lambda row: re.sub(r"(`+).+?\1", lambda code: code[0].replace("\\|", "|"), row[0]), prose, flags=re.MULTILINE)

    return "".join(piece if index % 2 else convert(piece) for index, piece in enumerate(FENCED.split(text)))


def navigation_item(entry: Entry) -> dict[str, object]:
    children: list[object] = [navigation_item(child) for child in entry.children]
    if entry.page is None:
        return {entry.title: children}
    return {entry.title: [place(entry.page), *children] if children else place(entry.page)}


def embed_search_worker(site: pathlib.Path) -> None:
    worker, = site.glob("assets/javascripts/workers/search.*.js")
    shim = site / WORKER_SHIM
    shim.write_text(shim.read_text().replace("SEARCH_WORKER", json.dumps(worker.read_text())))
