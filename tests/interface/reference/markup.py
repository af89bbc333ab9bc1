"""Pieces of Markdown."""
import re
from collections.abc import Iterable, Sequence


def code(text: str) -> str:
    return f"`` {text} ``" if "`" in text else f"`{text}`"


def codes(texts: Iterable[str]) -> str:
    return ", ".join(map(code, texts))


def prose(message: str) -> str:
    """A message of the program, whose signs are no markup."""
    return re.sub(r"([*_<\[\]])", r"\\\1", message)


def table(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    head, *body = ["| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |" for row in [titles, *rows]]
    return "\n".join([head, "|---" * len(titles) + "|", *body])


def link_to(heading: str) -> str:
    anchor = re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
    return f"[{heading}](#{anchor})"
