"""Hadoop's `Configuration` and `FileSystem` for local files and object stores, over `pyarrow.fs`."""
from __future__ import annotations

import contextlib
import fnmatch
import io
import os
import re
import shutil
from collections.abc import Iterator
from typing import Any, ClassVar

from pyarrow import fs
from pyspark.errors import IllegalArgumentException
from pyspark.sql.connect.conf import RuntimeConf

from lake_spark import run
from lake_spark.client import Client
from lake_spark.errors import JavaError, Substitute, unsupported
from lake_spark.hadoop_files import ContentSummary, FileStatus, InputStream, OutputStream, RemoteIterator, java_errors
from lake_spark.hadoop_path import URI, Path, expand_braces, has_wildcards
from lake_spark.settings import BRANCH, launch_settings
from lake_spark.stores import PREFIX, connect


class Configuration(Substitute):
    _remedy = "use get() and set()"

    def __init__(self, other: Configuration | bool = True) -> None:
        self._settings: dict[str, str] = dict(other._settings) if isinstance(other, Configuration) else {}

    def get(self, key: str, default: str | None = None) -> str | None:
        return self._settings.get(PREFIX + key, "file:///" if key == "fs.defaultFS" else default)

    def set(self, key: str, value: object) -> None:
        if value is None:
            raise IllegalArgumentException(f"The value of property {key} must not be null")
        self._store(PREFIX + key, str(value).lower() if isinstance(value, bool) else str(value))

    setBoolean = setInt = setLong = set

    def _store(self, key: str, value: str) -> None:
        self._settings[key] = value

    def unset(self, key: str) -> None:
        self._settings.pop(PREFIX + key, None)

    def file_system(self, path: Path) -> FileSystem:
        root = Path(path if path.scheme else str(self.get("fs.defaultFS")), "/")
        if root.scheme == "file":
            return FileSystem.getLocal(self)
        return FileSystem(root, connect(self._settings, root.scheme, root.authority))


class SessionConfiguration(Configuration):
    """`hadoopConfiguration()`: the `spark.hadoop.*` among the settings of a context. Changes reach all its sessions."""

    def __init__(self, settings: dict[str, str], clients: list[Client]) -> None:
        self._settings, self._clients = settings, clients

    def _store(self, key: str, value: str) -> None:
        for client in self._clients:
            client.set_all({key: value})
        super()._store(key, value)

    def unset(self, key: str) -> None:
        for client in self._clients:
            RuntimeConf(client).unset(PREFIX + key)
        super().unset(key)


class FileSystem(Substitute):
    """The files of this host, or those of one bucket. Failures are `Py4JJavaError`s."""

    _remedy = "use os, shutil or pyarrow.fs"
    # The program's. Files have no branches, so it changes only those that its job allows.
    branch: ClassVar[str | None] = launch_settings().get(BRANCH)

    def __init__(self, root: Path, store: Any) -> None:
        self._root, self._store = root, store
        # The authority of a container also has its account.
        self._bucket = root.authority.partition("@")[0]
        self._is_local = root.scheme == "file"

    @staticmethod
    def get(*arguments: Any) -> FileSystem:
        """Takes a configuration, or a URI and a configuration."""
        location, configuration = ("/", arguments[0]) if len(arguments) == 1 else arguments[:2]
        return configuration.file_system(Path(location))

    newInstance = get

    @staticmethod
    def getLocal(configuration: Configuration | None = None) -> FileSystem:
        return FileSystem(Path("file:/"), fs.LocalFileSystem())

    def getUri(self) -> URI:
        return URI("file:///" if self._is_local else str(self._root).rstrip("/"))

    def getScheme(self) -> str:
        return self._root.scheme

    def makeQualified(self, path: Path) -> Path:
        if path.scheme and Path(path, "/") != self._root:
            raise IllegalArgumentException(f"Wrong FS: {path}, expected: {self.getUri()}: use path.getFileSystem(configuration)")
        return Path(self._root, os.path.abspath(path.path) if self._is_local else path.path)

    def exists(self, path: Path) -> bool:
        return self._status(path)._entry.type != fs.FileType.NotFound

    def isDirectory(self, path: Path) -> bool:
        return self._status(path).isDirectory()

    def isFile(self, path: Path) -> bool:
        return self._status(path).isFile()

    def getFileStatus(self, path: Path) -> FileStatus:
        status = self._status(path)
        if status._entry.type == fs.FileType.NotFound:
            raise not_found(path)
        return status

    def listStatus(self, path: Path) -> list[FileStatus]:
        return self._list(path, recursive=False)

    def listStatusIterator(self, path: Path) -> RemoteIterator:
        return RemoteIterator(self.listStatus(path))

    def listFiles(self, path: Path, recursive: bool) -> RemoteIterator:
        return RemoteIterator(entry for entry in self._list(path, recursive) if entry.isFile())

    def getContentSummary(self, path: Path) -> ContentSummary:
        status = self.getFileStatus(path)
        return ContentSummary([status, *(self._list(path, recursive=True) if status.isDirectory() else [])])

    def globStatus(self, pattern: Path) -> list[FileStatus] | None:
        """None for a missing path without wildcards, as in Hadoop."""
        paths = {path for choice in expand_braces(self.makeQualified(pattern).path) for path in self._match(choice)}
        found = [status for status in map(self._status, sorted(paths, key=str)) if status.isFile() or status.isDirectory()]
        return found if found or has_wildcards(pattern.path) else None

    @java_errors()
    def mkdirs(self, path: Path) -> bool:
        if not self.exists(path):
            self._check_write(path)
        self._store.create_dir(self._key(path))
        return True

    @java_errors()
    def delete(self, path: Path, recursive: bool = True) -> bool:
        if not self.exists(path) or self.makeQualified(path) == self._root:
            return False
        self._check_write(path)
        if self._is_local and os.path.islink(self._key(path)):
            os.unlink(self._key(path))
        elif self.isFile(path):
            self._store.delete_file(self._key(path))
        elif recursive or not self.listStatus(path):
            self._store.delete_dir(self._key(path))
        else:
            raise OSError(f"Directory {path} is not empty")
        return True

    @java_errors()
    def rename(self, source: Path, target: Path) -> bool:
        """Moves into `target` when that is a folder, except that a folder takes the place of an empty one."""
        self._check_write(source)
        self._check_write(target)
        is_file = self.getFileStatus(source).isFile()
        if self.isDirectory(target) and self._key(source) != self._key(target) and (is_file or self.listStatus(target)):
            if not (is_file or self._is_local):
                return False
            target = Path(target, f"./{source.getName()}")
        if self._key(source) == self._key(target):
            return True
        if self._is_local:
            self.mkdirs(Path(target, ".."))
            if self.isDirectory(target):
                os.rmdir(self._key(target))
            shutil.move(self._key(source), self._key(target))
            return True
        if self.isFile(target):
            return False
        self._copy(source, self, target, overwrite=False)
        return self.delete(source)

    @java_errors()
    def open(self, path: Path) -> InputStream:
        return InputStream(self._read(path, None))

    @java_errors()
    def create(self, path: Path, overwrite: bool = True) -> OutputStream:
        self._check_write(path)
        if not overwrite and self.exists(path):
            raise JavaError("org.apache.hadoop.fs.FileAlreadyExistsException", f"File already exists: {path}")
        if self._is_local:
            self.mkdirs(Path(path, ".."))
            return OutputStream(open(self._key(path), "wb" if overwrite else "xb"))
        return OutputStream(self._store.open_output_stream(self._key(path), compression=None))

    def createNewFile(self, path: Path) -> bool:
        if self.exists(path):
            return False
        self.create(path, False).close()
        return True

    def copyFromLocalFile(self, *arguments: Any) -> None:
        """Takes [delete the source, [overwrite,]] source, target."""
        *flags, source, target = arguments
        FileUtil.copy(self.getLocal(), source, self, target, *(flags or [False]))

    def copyToLocalFile(self, *arguments: Any) -> None:
        """Takes [delete the source,] source, target."""
        source, target = (argument for argument in arguments if isinstance(argument, Path))
        FileUtil.copy(self, source, self.getLocal(), target, arguments[0] is True)

    def close(self) -> None:
        """Nothing is held open."""

    def _check_write(self, path: Path) -> None:
        if run.is_staged():
            if not run.allows_write(self._root.scheme, self._root.authority, self.makeQualified(path).path):
                raise unsupported(f"a change of {path} in a run that publishes together",
                                  "it is not taken back when the run fails; to accept that, name its folder in program.allow_writes "
                                  "of the job, or in spark.lake.allowWrites")
        elif self.branch:
            raise unsupported(f"a change of {path} on branch '{self.branch}'", "leave it out, because it would change production")
        run.announce_write()

    def _key(self, path: Path) -> str:
        return (self._bucket + self.makeQualified(path).path).rstrip("/") or "/"

    @java_errors()
    def _status(self, path: Path) -> FileStatus:
        return FileStatus(self.makeQualified(path), self._store.get_file_info(self._key(path)))

    @java_errors()
    def _read(self, path: Path, compression: str | None) -> Any:
        return io.BufferedReader(self._store.open_input_stream(self._key(path), compression=compression))

    @java_errors()
    def _list(self, path: Path, recursive: bool) -> list[FileStatus]:
        if (status := self.getFileStatus(path)).isFile():
            return [status]
        entries = sorted(self._store.get_file_info(fs.FileSelector(self._key(path), recursive=recursive)), key=lambda entry: entry.path)
        # Hadoop hides the checksums that it has written beside local files.
        return [FileStatus(Path(self._root, entry.path.removeprefix(self._bucket)), entry) for entry in entries
                if not (self._is_local and fnmatch.fnmatchcase(entry.base_name, ".*.crc"))]

    def _match(self, pattern: str) -> list[Path]:
        paths = [self._root]
        for part in filter(None, pattern.split("/")):
            if has_wildcards(part):
                children = (entry.getPath() for path in paths if self.isDirectory(path) for entry in self.listStatus(path))
                paths = [child for child in children if fnmatch.fnmatchcase(child.getName(), part.replace("[^", "[!"))]
            else:
                paths = [Path(path, f"./{part}") for path in paths]
        return paths

    @java_errors()
    def _copy(self, source: Path, system: FileSystem, target: Path, overwrite: bool) -> None:
        # Two clouds, or two accounts, may have buckets of one name.
        if system._store is self._store or self._is_local:
            is_inside = f"{system._key(target)}/".startswith(f"{self._key(source)}/")
        else:
            is_inside = f"{system.makeQualified(target)}/".startswith(f"{self.makeQualified(source)}/")
        if is_inside:
            raise OSError(f"Cannot copy {source} to itself or to its subdirectory {target}")
        if self.getFileStatus(source).isFile():
            with self._read(source, None) as content, contextlib.closing(system.create(target, overwrite)) as copy:
                shutil.copyfileobj(content, copy)
            return
        system.mkdirs(target)
        for entry in self.listStatus(source):
            self._copy(entry.getPath(), system, Path(target, f"./{entry.getPath().getName()}"), overwrite)


class FileUtil:
    @staticmethod
    def copy(source_system: FileSystem, source: Path, target_system: FileSystem, target: Path, delete_source: bool, *rest: Any) -> bool:
        """`rest` is [overwrite,] configuration."""
        if target_system.isDirectory(target):
            target = Path(target, f"./{source.getName()}")
        source_system._copy(source, target_system, target, overwrite=False not in rest)
        return source_system.delete(source) if delete_source else True


def input_files(patterns: str, configuration: Configuration) -> list[FileStatus]:
    """The files that `textFile` reads for patterns that are separated by commas."""
    files: list[FileStatus] = []
    for pattern in map(Path, re.split(r",(?![^{]*\})", patterns)):
        system = configuration.file_system(pattern)
        if not (matches := system.globStatus(pattern)):
            raise JavaError("org.apache.hadoop.mapred.InvalidInputException", f"Input path does not exist: {pattern}")
        visible = (match.getPath() for match in matches if not match.getPath().getName().startswith(("_", ".")))
        files += (entry for path in visible for entry in system.listStatus(path))
    return [file for file in files if not file.getPath().getName().startswith(("_", "."))]


def read_bytes(location: str, configuration: Configuration, compression: str | None) -> bytes:
    with java_errors(), configuration.file_system(Path(location))._read(Path(location), compression) as stream:
        return stream.read()


def read_lines(location: str, configuration: Configuration) -> Iterator[str]:
    stream = configuration.file_system(Path(location))._read(Path(location), "detect")
    with java_errors(), io.TextIOWrapper(stream, encoding="utf-8-sig", errors="replace") as lines:
        yield from (line.removesuffix("\n") for line in lines)


def open_url(location: str, configuration: Configuration) -> Any:
    if location.startswith(("http://", "https://")):
        import urllib.request
        return urllib.request.urlopen(location, timeout=60)
    return configuration.file_system(Path(location))._read(Path(location), None)


def not_found(path: Path | str) -> JavaError:
    return JavaError("java.io.FileNotFoundException", f"File {path} does not exist")
