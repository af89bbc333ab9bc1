"""The check of links and navigation, and the strict build, refuse a broken manual."""
import pathlib

import pytest

import website
from pages import PARTS, Manual


@pytest.fixture
def root(tmp_path):
    rows = {"Tutorials": "start.md", "Guides": "guides/merge.md", "Concepts": "design/README.md", "Reference": "../CHANGELOG.md"}
    files = {
        "CHANGELOG.md": "# Changelog\n",
        "docs/index.md": "# Manual\n" + "".join(f"\n## {part}\n\n| page |\n|---|\n| [a page]({rows[part]}) |\n" for part in PARTS),
        "docs/start.md": "# Start\n\n[Keys](guides/merge.md#the-keys) and `[no](link.md)`.\n\n```sh\n# [no](link.md)\n```\n",
        "docs/guides/merge.md": "# Merge\n\n## The `keys`\n",
        "docs/design/README.md": "# Design\n\n| [One](one.md) | how it works |\n",
        "docs/design/one.md": "# One\n",
    }
    for name, text in files.items():
        write(tmp_path / name, text)
    return tmp_path


def write(path: pathlib.Path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


@pytest.mark.parametrize(("name", "text", "problem"), [
    ("docs/start.md", "# Start\n[a](gone.md)", "docs/start.md: a link leads to docs/gone.md, which does not exist"),
    ("docs/guides/merge.md", "# Merge\n```sh\n## The keys\n```\n", "docs/start.md: docs/guides/merge.md has no heading #the-keys"),
    ("docs/guides/new.md", "# New\n", "docs/guides/new.md: give it a row in docs/index.md"),
    ("docs/design/two.md", "# Two\n", "docs/design/two.md: give it a row in docs/design/README.md"),
])
def test_the_check_names_what_is_broken(root, name, text, problem):
    assert Manual(root).problems([]) == []
    write(root / name, text)
    assert Manual(root).problems([]) == [problem]


def test_the_generator_refuses_a_missing_anchor(root):
    write(root / "docs/guides/merge.md", "# Merge\n")
    with pytest.raises(SystemExit, match="anchor does not exist"):
        website.build(Manual(root), root / "site")
    assert not (root / "site").exists()


def test_a_folder_with_other_files_is_not_replaced(root):
    with pytest.raises(SystemExit, match="has other files"):
        website.build(Manual(root), root / "docs")
    assert (root / "docs/start.md").exists()
