"""The wheel that `scripts/package assets` makes."""
import base64
import hashlib
import pathlib
import subprocess
import sys
import tempfile
import unittest
import zipfile

ROOT = pathlib.Path(__file__).resolve().parents[2]


def packed(folder: pathlib.Path) -> pathlib.Path:
    subprocess.run([sys.executable, ROOT / "scripts/package", "--to", folder, "assets"], check=True, capture_output=True)
    wheel, = folder.glob("lake_jobs-*-py3-none-any.whl")
    return wheel


class Wheel(unittest.TestCase):
    def test_it_has_every_module_as_its_record_says_and_the_same_bytes_each_time(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            wheel = packed(pathlib.Path(folder, "one"))
            self.assertEqual(wheel.read_bytes(), packed(pathlib.Path(folder, "other")).read_bytes())
            with zipfile.ZipFile(wheel) as archive:
                files = {name: archive.read(name) for name in archive.namelist()}
            load = "import sys; sys.path.insert(0, sys.argv[1]); import lake_jobs; print(lake_jobs.__file__)"
            loaded = subprocess.run([sys.executable, "-I", "-c", load, wheel], check=True, capture_output=True, text=True)
        self.assertIn(wheel.name, loaded.stdout)
        modules = {path.relative_to(ROOT / "python").as_posix() for path in (ROOT / "python/lake_jobs").rglob("*.py")}
        self.assertEqual({name for name in files if name.endswith(".py")}, modules)
        record, = (name for name in files if name.endswith("/RECORD"))
        expected = [f"{record},,"]
        for name in files.keys() - {record}:
            digest = base64.urlsafe_b64encode(hashlib.sha256(files[name]).digest()).decode().rstrip("=")
            expected.append(f"{name},sha256={digest},{len(files[name])}")
        self.assertCountEqual(files[record].decode().splitlines(), expected)
