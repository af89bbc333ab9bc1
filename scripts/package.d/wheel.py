"""The Python wheel: the program and launchers for its other names, which pip puts on the PATH, and the package lake_spark."""
import base64
import hashlib
import pathlib
import re
import stat
import sys
import time
import zipfile

from release import LICENSE, NAMES, SUMMARY, Release, notices

HERE = pathlib.Path(__file__).resolve().parent
# Libraries that a wheel may count on (PEP 600), and the newest versions of their symbols that go with any of its tags.
EVERYWHERE = {"libc.so.6", "libm.so.6", "libdl.so.2", "libpthread.so.0", "librt.so.1", "libgcc_s.so.1",
              "ld-linux-x86-64.so.2", "ld-linux-aarch64.so.1"}
NEWEST_GCC = (4, 8)
# The oldest glibc that has a tag of this kind for both machines.
OLDEST_GLIBC = (2, 17)
# The first moment that a zip archive can express.
YEAR_1980 = 315532800
PIECE = 1 << 20
PRERELEASES = {"alpha": "a", "beta": "b", "rc": "rc"}


def make(release: Release, folder: pathlib.Path) -> pathlib.Path:
    """Writes the wheel into `folder`."""
    version = python_version(release.version)
    tag = f"py3-none-{platform_tag(release)}"
    wheel = folder / f"lake-{version}-{tag}.whl"
    scripts, about = f"lake-{version}.data/scripts", f"lake-{version}.dist-info"
    launcher = (HERE / "launcher").read_text()
    small = {f"{scripts}/{name}": launcher.replace("PROGRAM", name).encode() for name in NAMES}
    small |= {
        f"{about}/METADATA": metadata(version).encode(),
        f"{about}/WHEEL": f"Wheel-Version: 1.0\nGenerator: lake-scripts-package\nRoot-Is-Purelib: false\nTag: {tag}\n".encode(),
        f"{about}/sboms/lake.spdx.json": release.bill,
        **notices(about),
        **release.manual_files(f"lake-{version}.data/data/share/doc/lake"),
        **python_files(),
    }
    date = time.gmtime(max(release.moment, YEAR_1980))[:6]
    record = []
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED) as archive:
        def entry(name: str) -> zipfile.ZipInfo:
            info = zipfile.ZipInfo(name, date)
            info.compress_type = zipfile.ZIP_DEFLATED
            info.create_system = 3
            info.external_attr = (stat.S_IFREG | (0o755 if name.startswith(scripts) or "/bin/" in name else 0o644)) << 16
            return info

        def note(name: str, digest: bytes, size: int) -> None:
            record.append(f"{name},sha256={base64.urlsafe_b64encode(digest).decode().rstrip('=')},{size}\n")

        program = entry(f"{scripts}/lake")
        program.file_size = release.program.stat().st_size
        digest = hashlib.sha256()
        with release.program.open("rb") as source, archive.open(program, "w") as packed:
            while piece := source.read(PIECE):
                digest.update(piece)
                packed.write(piece)
        note(program.filename, digest.digest(), program.file_size)
        for name, content in sorted(small.items()):
            archive.writestr(entry(name), content)
            note(name, hashlib.sha256(content).digest(), len(content))
        own = f"{about}/RECORD"
        archive.writestr(entry(own), "".join([*record, f"{own},,\n"]))
    return wheel


def python_files() -> dict[str, bytes]:
    """The package lake_spark, and the file by which Python activates it when LAKE_SPARK is 1."""
    folder = HERE.parents[1] / "python"
    paths = [folder / "lake_spark.pth", *(folder / "lake_spark").rglob("*")]
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in paths if path.is_file() and path.suffix != ".pyc"}


def platform_tag(release: Release) -> str:
    """The hosts that it runs on, by the oldest glibc that has what the program needs."""
    strange = sorted(set(release.needs.libraries) - EVERYWHERE)
    if strange:
        sys.exit(f"scripts/package: the program needs {', '.join(strange)}, which a wheel cannot count on: link it statically")
    for name in release.needs.versions.get("libgcc_s.so.1", ()):
        if tuple(map(int, name.removeprefix("GCC_").split(".")[:2])) > NEWEST_GCC:
            sys.exit(f"scripts/package: the program needs {name} of libgcc_s, which a wheel cannot count on")
    major, minor = max(release.needs.glibc(), OLDEST_GLIBC)
    return f"manylinux_{major}_{minor}_{release.needs.machine}"


def python_version(version: str) -> str:
    """1.2.0-beta.3 as Python writes it: 1.2.0b3."""
    found = re.fullmatch(r"(\d+\.\d+\.\d+)(?:-(alpha|beta|rc)\.?(\d+))?", version)
    if found is None:
        sys.exit(f"scripts/package: version {version} has no spelling for a wheel: expected 1.2.3 or 1.2.3-beta.4 (alpha, beta, rc)")
    release, kind, number = found.groups()
    return release if kind is None else release + PRERELEASES[kind] + number


def metadata(version: str) -> str:
    return (f"Metadata-Version: 2.1\nName: lake\nVersion: {version}\nSummary: {SUMMARY}\nLicense: {LICENSE}\n"
            "Classifier: Environment :: Console\nClassifier: Operating System :: POSIX :: Linux\n"
            "Classifier: Programming Language :: Rust\nClassifier: Topic :: Database\nRequires-Python: >=3.8\n")
