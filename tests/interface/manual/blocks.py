"""The fenced blocks of a page, and what the comments before them say."""
import dataclasses
import pathlib
import re

from pages import Manual

BLOCK = re.compile(r"^(?:<!-- (?P<mark>not run|file|output)(?:: (?P<value>[^\n]+))? -->\n)?```(?P<language>\w*)\n(?P<text>.*?\n)```$",
                   re.MULTILINE | re.DOTALL)
# Lines that are left out of a block whose other lines run.
LEFT_OUT = {r"(python3[.0-9]* -m venv .*)?pip install ": "installs packages", r"jupyter ": "needs Jupyter", r"scripts/(demo|test)\b": "compiles Lake"}


@dataclasses.dataclass(frozen=True)
class Block:
    line: int
    language: str
    text: str
    mark: str | None
    # The reason of `not run`, or the name of a `file`.
    value: str

    def commands(self) -> list[str]:
        """The lines for a shell. Code in Python or SQL is one command."""
        if self.mark in ("file", "output"):
            return []
        if self.language == "sh":
            return [line for line in self.text.replace("\\\n", "").splitlines() if line.strip() and not line.startswith("#")]
        if self.language == "text":
            return [line[2:] for line in self.text.splitlines() if line.startswith("$ ")]
        return [self.text] if self.language in ("python", "sql") else []

    def reason_not_to_run(self, command: str) -> str | None:
        if self.mark == "not run":
            return self.value
        return next((reason for pattern, reason in LEFT_OUT.items() if re.match(pattern, command)), None)


def read_blocks(page: pathlib.Path) -> list[Block]:
    text = Manual().read(page)
    return [Block(text.count("\n", 0, match.start()) + 1, match["language"], match["text"], match["mark"], match["value"] or "")
            for match in BLOCK.finditer(text)]


def pages_to_follow() -> list[pathlib.Path]:
    """The README, and the tutorials and guides that have commands or parts of a job."""
    tutorials, guides, *_ = Manual().navigation()
    pages = [pathlib.Path("README.md"), *tutorials.pages(), *guides.pages()]
    return [page for page in pages if any(block.commands() or block.language == "toml" for block in read_blocks(page))]
