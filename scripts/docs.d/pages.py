"""The pages of the manual, their headings and links, and the navigation that docs/index.md gives them. Needs no generator."""
import dataclasses
import os
import pathlib
import re
from collections.abc import Callable, Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
INDEX = pathlib.Path("docs/index.md")
PARTS = ["Tutorials", "Guides", "Concepts", "Reference"]
FOLDER_INDEXES = ("index.md", "README.md")
# Code in backticks comes first, so that brackets in it are no link.
LINK = re.compile(r"(?P<ticks>`+)(?:(?!\n\n).)+?(?P=ticks)|(?P<image>!?)\[(?P<text>(?:`[^`]*`|[^\[\]`])*)\]\((?P<target>[^)\n]+)\)", re.DOTALL)
FENCED = re.compile(r"(^ *```.*?^ *```$)", re.DOTALL | re.MULTILINE)
HEADING = re.compile(r"^(#+) (.*)$", re.MULTILINE)


@dataclasses.dataclass(frozen=True)
class Link:
    text: str
    # From the root of the checkout.
    path: pathlib.Path
    anchor: str
    is_image: bool


@dataclasses.dataclass
class Entry:
    """A line of the navigation: a page, a group of entries, or the first page of a folder with the others."""

    title: str
    page: pathlib.Path | None = None
    children: list[Entry] = dataclasses.field(default_factory=list)

    def pages(self) -> Iterator[pathlib.Path]:
        if self.page:
            yield self.page
        for child in self.children:
            yield from child.pages()


class Manual:
    """All paths are relative to `root`."""

    def __init__(self, root: pathlib.Path = ROOT) -> None:
        self.root = root
        self.pages = [pathlib.Path("CHANGELOG.md"), *sorted(path.relative_to(root) for path in (root / "docs").rglob("*.md"))]

    def read(self, page: pathlib.Path) -> str:
        return (self.root / page).read_text()

    def headings(self, page: pathlib.Path) -> list[str]:
        return [title.strip() for _, title in HEADING.findall(prose(self.read(page)))]

    def anchors(self, page: pathlib.Path) -> set[str]:
        """The names by which links find the headings of a page, as GitHub makes them."""
        found: set[str] = set()
        for title in self.headings(page):
            anchor = plain = re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")
            repeats = 0
            while anchor in found:
                repeats += 1
                anchor = f"{plain}-{repeats}"
            found.add(anchor)
        return found

    def navigation(self) -> list[Entry]:
        """The parts and groups are the headings of the first page, and their pages are the links that begin the rows of its tables."""
        parts: list[Entry] = []
        group = Entry("")
        for line in prose(self.read(INDEX)).splitlines():
            if line.startswith("## "):
                parts.append(group := Entry(line[3:]))
            elif line.startswith("### "):
                parts[-1].children.append(group := Entry(line[4:]))
            elif line.startswith("| ["):
                link = links(INDEX, line)[0]
                group.children.append(Entry(link.text, link.path, self.below(link.path)))
        return parts

    def below(self, page: pathlib.Path) -> list[Entry]:
        """The pages of the folder that `page` introduces: as its index, or under the folder's name beside it."""
        folder = page.parent if page.name in FOLDER_INDEXES else page.with_suffix("")
        return [Entry(self.headings(other)[0], other) for other in self.pages if other.parent == folder and other != page]

    def problems(self, other_pages: list[pathlib.Path]) -> list[str]:
        """Broken links, also of Markdown files outside the manual, and pages that a reader would not find."""
        found = []
        anchors: dict[pathlib.Path, set[str]] = {}
        for page in [*self.pages, *other_pages]:
            for link in links(page, self.read(page)):
                if not (self.root / link.path).exists():
                    found.append(f"{page}: a link leads to {link.path}, which does not exist")
                elif link.anchor and link.path.suffix == ".md":
                    if link.path not in anchors:
                        anchors[link.path] = self.anchors(link.path)
                    if link.anchor not in anchors[link.path]:
                        found.append(f"{page}: {link.path} has no heading #{link.anchor}")
        return found + self.gaps_of_navigation() + self.gaps_of_design()

    def gaps_of_navigation(self) -> list[str]:
        parts = self.navigation()
        listed = [INDEX, *(page for part in parts for page in part.pages())]
        found = [f"{page}: give it a row in {INDEX}" for page in self.pages if page not in listed]
        found += [f"{page}: it has several rows in {INDEX}" for page in self.pages if listed.count(page) > 1]
        if [part.title for part in parts] != PARTS:
            found.append(f"{INDEX}: expected the parts {', '.join(PARTS)}")
        return found

    def gaps_of_design(self) -> list[str]:
        index = pathlib.Path("docs/design/README.md")
        rows = re.findall(r"^\| \[.*?\]\((.+?)\) \| \w.* \|$", self.read(index), re.MULTILINE)
        return [f"{entry.page}: give it a row in {index}" for entry in self.below(index) if entry.page and entry.page.name not in rows]


def prose(text: str) -> str:
    """A page without its fenced blocks."""
    return "".join(FENCED.split(text)[::2])


def links(page: pathlib.Path, text: str) -> list[Link]:
    """The links to files in this text of `page`."""
    return [link for match in LINK.finditer(prose(text)) if (link := parse_link(page, match))]


def replace_links(page: pathlib.Path, text: str, replace: Callable[[Link], str]) -> str:
    def replacement(match: re.Match[str]) -> str:
        link = parse_link(page, match)
        return replace(link) if link else match[0]

    return "".join(piece if index % 2 else LINK.sub(replacement, piece) for index, piece in enumerate(FENCED.split(text)))


def parse_link(page: pathlib.Path, match: re.Match[str]) -> Link | None:
    if not match["target"] or "://" in match["target"]:
        return None
    path, _, anchor = match["target"].partition("#")
    target = pathlib.Path(os.path.normpath(page.parent / path)) if path else page
    return Link(match["text"], target, anchor, bool(match["image"]))
