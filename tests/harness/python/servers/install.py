"""Installs packages of conda-forge, Debian, Maven and npm, each set in a folder of its own in the cache."""
import fcntl
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence

from needs import need
from processes import CACHE, run

FOLDER = CACHE / "servers"


def from_conda(name: str, *packages: str, options: Sequence[str] = ()) -> pathlib.Path:
    return install_once(name, [*packages, *options], lambda folder: create_conda_environment(folder, *packages, *options))


def create_conda_environment(folder: pathlib.Path, *arguments: str) -> None:
    need(["micromamba"])
    run(["micromamba", "create", "--yes", "--quiet", "--prefix", folder, "--override-channels", "--channel", "conda-forge", *arguments],
        stdout=sys.stderr)


def from_debian(name: str, *packages: str) -> pathlib.Path:
    """The root of the unpacked packages. Installing them would start a service."""
    def install(folder: pathlib.Path) -> None:
        need(["apt-get"])
        folder.mkdir()
        run(["apt-get", "download", "--quiet", *packages], cwd=folder, stdout=sys.stderr)
        for package in folder.glob("*.deb"):
            run(["dpkg-deb", "--extract", package, folder])

    return install_once(name, packages, install)


def from_maven(name: str, *artifacts: str, options: Sequence[str] = ()) -> pathlib.Path:
    """The folder with these artifacts and all that they need. An artifact is GROUP:NAME:VERSION[:TYPE[:CLASSIFIER]]."""
    def install(folder: pathlib.Path) -> None:
        need(["java", "mvn"])
        folder.mkdir()
        (folder / "pom.xml").write_text(project_xml(artifacts))
        run(["mvn", "--quiet", "--batch-mode", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory=lib", *options],
            cwd=folder, stdout=sys.stderr)

    return install_once(name, [*artifacts, *options], install) / "lib"


def from_npm(name: str, package: str) -> pathlib.Path:
    """The folder with the package's programs."""
    def install(folder: pathlib.Path) -> None:
        need(["npm"])
        folder.mkdir()
        subprocess.run(["npm", "install", "--silent", "--ignore-scripts", "--no-audit", "--prefix", folder, package], check=True)

    return install_once(name, [package], install) / "node_modules/.bin"


def install_once(name: str, packages: Sequence[str], install: Callable[[pathlib.Path], None]) -> pathlib.Path:
    """Tests that run at the same time wait for each other. The marker is written last, so an interrupted installation is repeated."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    folder, wanted = FOLDER / name, " ".join(packages)
    marker = folder / "lake-packages"
    with (FOLDER / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not marker.exists() or marker.read_text() != wanted:
            print(f"installing {wanted} in {folder}", file=sys.stderr, flush=True)
            shutil.rmtree(folder, ignore_errors=True)
            install(folder)
            marker.write_text(wanted)
    return folder


def project_xml(artifacts: Sequence[str]) -> str:
    tags = ["groupId", "artifactId", "version", "type", "classifier"]
    elements = ("".join(f"<{tag}>{value}</{tag}>" for tag, value in zip(tags, artifact.split(":"))) for artifact in artifacts)
    dependencies = "".join(f"<dependency>{element}</dependency>" for element in elements)
    return ("<project><modelVersion>4.0.0</modelVersion><groupId>lake</groupId><artifactId>tests</artifactId><version>1</version>"
            f"<dependencies>{dependencies}</dependencies></project>")
