"""What Hadoop's `FileSystem` returns: states of files, listings, streams and errors."""
from __future__ import annotations

import collections
import contextlib
import re
from collections.abc import Iterable, Iterator
from typing import Any

from pyarrow import ArrowException, fs

from lake_spark.errors import JavaError, Substitute
from lake_spark.hadoop_path import Path

# pyarrow shows the URLs of Azure with their shared access signatures.
SIGNATURE = re.compile(r"\bsig=[^&\s'\"]+")


@contextlib.contextmanager
def java_errors() -> Iterator[None]:
    try:
        yield
    except (OSError, ArrowException) as error:
        kind = "FileNotFoundException" if isinstance(error, FileNotFoundError) else "IOException"
        raise JavaError(f"java.io.{kind}", SIGNATURE.sub("sig=…", str(error))) from None


class FileStatus(Substitute):
    _remedy = "use os.stat() or pyarrow.fs"

    def __init__(self, path: Path, entry: Any) -> None:
        self._path, self._entry = path, entry

    def getPath(self) -> Path:
        return self._path

    def isDirectory(self) -> bool:
        return self._entry.type == fs.FileType.Directory

    isDir = isDirectory

    def isFile(self) -> bool:
        return self._entry.type == fs.FileType.File

    def getLen(self) -> int:
        return self._entry.size or 0

    def getModificationTime(self) -> int:
        """Milliseconds since 1970."""
        return (self._entry.mtime_ns or 0) // 1_000_000


class ContentSummary(Substitute):
    def __init__(self, entries: list[FileStatus]) -> None:
        self._entries = entries

    def getLength(self) -> int:
        return sum(entry.getLen() for entry in self._entries)

    getSpaceConsumed = getLength

    def getFileCount(self) -> int:
        return sum(entry.isFile() for entry in self._entries)

    def getDirectoryCount(self) -> int:
        return sum(entry.isDirectory() for entry in self._entries)


class RemoteIterator(Substitute):
    def __init__(self, entries: Iterable[FileStatus]) -> None:
        self._entries = collections.deque(entries)

    def hasNext(self) -> bool:
        return bool(self._entries)

    def next(self) -> FileStatus:
        return self._entries.popleft()


class InputStream(Substitute):
    _remedy = "use readAllBytes() or readLine()"

    def __init__(self, stream: Any) -> None:
        self._stream = stream
        self.close = stream.close

    @java_errors()
    def read(self) -> int:
        return next(iter(self._stream.read(1)), -1)

    @java_errors()
    def readAllBytes(self) -> bytes:
        return self._stream.read()

    @java_errors()
    def readLine(self) -> str | None:
        line = self._stream.readline()
        return line.rstrip(b"\r\n").decode("latin-1") if line else None


class OutputStream(Substitute):
    _remedy = "use write() with bytes"

    def __init__(self, stream: Any) -> None:
        self._stream = stream
        self.close = java_errors()(stream.close)
        self.flush = self.hflush = java_errors()(stream.flush)

    @java_errors()
    def write(self, content: bytes | int, offset: int = 0, length: int | None = None) -> None:
        self._stream.write(bytes([content & 0xFF]) if isinstance(content, int) else content[offset:][:length])

    def writeBytes(self, text: str) -> None:
        """As in Java, only the low byte of each character is written."""
        self.write(text.encode("utf-16-le")[::2])
