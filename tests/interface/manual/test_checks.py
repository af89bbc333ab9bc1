"""The check of links and navigation, and the strict build, refuse a broken manual."""
import pathlib

import pytest

import website
from pages import PARTS, Manual


@pytest.fixture
def root(tmp_path):
    rows = {"Tutorials": "start.md", "Guides": "guides/merge.md", "Concepts": "adr/README.md", "Reference": "../CHANGELOG.md"}
    files = {
        "CHANGELOG.md": "# Changelog\n",
        "docs/index.md": "# Manual\n" + "".join(f"\n## {part}\n\n| page |\n|---|\n| [a page]({rows[part]}) |\n" for part in PARTS),
        "docs/start.md": "# Start\n\n[Keys](guides/merge.md#the-keys) and `[no](link.md)`.\n\n```sh\n# [no](link.md)\n```\n",
        "docs/guides/merge.md": "# Merge\n\n## The `keys`\n",
        "docs/adr/README.md": "# Decisions\n\n| 1 | [One](0001-one.md) | accepted |\n",
        "docs/adr/0001-one.md": "# 1. One\n",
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
    ("docs/adr/0002-two.md", "# 2. Two\n", "docs/adr/0002-two.md: give it a row with a status in docs/adr/README.md"),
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
