"""The tar archive: one folder that runs from anywhere, with links for the program's other names and a first job."""
import gzip
import io
import pathlib
import tarfile

from release import NAMES, ROOT, Release, notices

EXAMPLE = ROOT / "examples/retail"


def make(release: Release, folder: pathlib.Path) -> pathlib.Path:
    """Writes the archive into `folder`."""
    top = f"lake-{release.version}-linux-{release.needs.machine}"
    path = folder / f"{top}.tar.gz"
    entries: dict[str, pathlib.Path | bytes | str] = {
        f"{top}/bin/lake": release.program,
        **{f"{top}/bin/{name}": "lake" for name in NAMES},
        f"{top}/sbom.spdx.json": release.bill,
        **notices(top),
        **release.manual_files(top),
        **{f"{top}/examples/retail/{name}": content for name, content in example()},
    }
    folders = {str(parent) for name in entries for parent in pathlib.PurePath(name).parents if parent.name}
    with path.open("wb") as file, gzip.GzipFile("", "wb", mtime=release.moment, fileobj=file) as packed, \
            tarfile.open(fileobj=packed, mode="w", format=tarfile.GNU_FORMAT) as archive:
        for name in sorted([*entries, *folders]):
            _add(archive, name, entries.get(name), release.moment)
    return path


def example() -> list[tuple[str, bytes]]:
    """The files of the retail example, by their names in it, without what a run has written beside them."""
    paths = sorted(path for path in EXAMPLE.rglob("*") if path.is_file())
    names = [(path.relative_to(EXAMPLE), path) for path in paths]
    return [(str(name), path.read_bytes()) for name, path in names if name.parts[0] != "warehouse"]


def _add(archive: tarfile.TarFile, name: str, content: pathlib.Path | bytes | str | None, moment: int) -> None:
    """A file of the disk, a file with these bytes, a link to this name, or a folder."""
    entry = tarfile.TarInfo(name)
    entry.mtime = moment
    if isinstance(content, pathlib.Path):
        entry.mode, entry.size = 0o755, content.stat().st_size
        with content.open("rb") as source:
            archive.addfile(entry, source)
    elif isinstance(content, bytes):
        entry.mode, entry.size = 0o644, len(content)
        archive.addfile(entry, io.BytesIO(content))
    else:
        entry.type, entry.mode = (tarfile.DIRTYPE, 0o755) if content is None else (tarfile.SYMTYPE, 0o777)
        entry.linkname = content or ""
        archive.addfile(entry)
