"""What scripts/package puts beside the program. Stand-ins are packed: the real program takes minutes to compress, and the manual needs a generator."""
import pathlib
import shutil
import subprocess
import tempfile
import tomllib
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[3]
VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
# Each package, and its folder for documents.
PACKAGES = {"lake-*.whl": "*.dist-info", "lake_jobs-*.whl": "*.dist-info", "*.deb": "usr/share/doc/lake", "*.tar.gz": "lake-*"}
MANUALS = {"lake-*.whl": "*.data/data/share/doc/lake/manual", "*.deb": "usr/share/doc/lake/manual", "*.tar.gz": "lake-*/manual"}
SITE = {"index.html": "the first page", "guides/merge.html": "a guide"}


class Packages(unittest.TestCase):
    def test_each_carries_the_licence_the_security_policy_and_the_manual(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        source = f'#include <stdio.h>\nint main(void) {{ puts("lake {VERSION}"); }}\n'
        subprocess.run(["cc", "-x", "c", "-o", folder / "lake", "-"], input=source, text=True, check=True)
        (folder / "site/guides").mkdir(parents=True)
        for name, text in SITE.items():
            (folder / "site" / name).write_text(text)
        subprocess.run([ROOT / "scripts/package", "--program", folder / "lake", "--manual", folder / "site", "--to", folder], check=True,
                       stdout=subprocess.DEVNULL)
        for pattern, documents in PACKAGES.items():
            with self.subTest(pattern), tempfile.TemporaryDirectory() as unpacked:
                package, = folder.glob(pattern)
                unpack(package, unpacked)
                found, = pathlib.Path(unpacked).glob(documents)
                for name in ("LICENSE", "SECURITY.md"):
                    self.assertEqual((found / name).read_text(), (ROOT / name).read_text())
                if pattern in MANUALS:
                    manual, = pathlib.Path(unpacked).glob(MANUALS[pattern])
                    self.assertEqual({str(path.relative_to(manual)): path.read_text() for path in manual.rglob("*.html")}, SITE)

    def test_the_python_package_has_the_version_of_the_program(self) -> None:
        self.assertEqual(tomllib.loads((ROOT / "python/pyproject.toml").read_text())["project"]["version"], VERSION)


def unpack(package: pathlib.Path, folder: str) -> None:
    if package.suffix == ".deb":
        subprocess.run(["dpkg-deb", "--extract", package, folder], check=True)
    else:
        shutil.unpack_archive(package, folder, "zip" if package.suffix == ".whl" else "gztar")
