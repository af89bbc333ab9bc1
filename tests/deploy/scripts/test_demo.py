"""The demo shows the rows of the example, and shares its build with the other commands."""
import json
import pathlib
import subprocess

from deltalake import DeltaTable

ROOT = pathlib.Path(__file__).resolve().parents[3]


def libraries(*selection):
    built = subprocess.check_output([ROOT / "scripts/cargo", "build", "--message-format=json", *selection], text=True)
    return {file for line in built.splitlines() for file in json.loads(line).get("filenames", []) if file.endswith(".rmeta")}


def test_no_command_compiles_a_library_in_another_way_than_the_tests():
    of_tests = libraries("--workspace", "--bins", "--tests")
    for package in ("lake-demo", "lake", "lake-proto"):
        own = libraries("--package", package)
        assert own and own - of_tests == set(), "see shared/workspace-hack/Cargo.toml"


def test_the_demo_shows_its_gold_table_and_the_next_command():
    output = subprocess.check_output([ROOT / "scripts/demo"], text=True)
    rows = DeltaTable(ROOT / "examples/retail/warehouse/gold/daily_revenue").to_pyarrow_table().to_pylist()
    shown = [[cell.strip() for cell in line.strip("|").split("|")] for line in output.splitlines() if line.startswith("|")][1:]
    assert len(shown) == 20 and all(row in [list(map(str, stored.values())) for stored in rows] for row in shown)
    assert "scripts/build" in output.splitlines()[-1]
