"""Follows one page in a sandbox: follow.py PAGE EMPTY_FOLDER. Its last line names the blocks of TOML that were used."""
import json
import pathlib
import sys

sys.path[1:1] = [str(pathlib.Path(__file__).resolve().parents[3] / folder) for folder in ("tests/harness/python", "scripts/docs.d")]

import sandbox  # noqa: E402 (found by the line above)
from reader import Reader  # noqa: E402
from scenarios import find_scenario  # noqa: E402

LOG_LINES_SHOWN = 8


def main() -> None:
    page, folder = map(pathlib.Path, sys.argv[1:])
    reader = Reader(page, sandbox.enter(folder))
    try:
        if scenario := find_scenario(page):
            scenario(reader)
        reader.follow()
    except BaseException:
        for log in sorted((sandbox.HOME / "logs").iterdir()):
            print(f"the end of the log {log.name}:", *log.read_text().splitlines()[-LOG_LINES_SHOWN:], sep="\n  ")
        raise
    print(json.dumps(sorted(reader.toml_lines)))


if __name__ == "__main__":
    main()
