"""A bucket of S3 through `lake gateway files`, so that a program's files go through the same client as its queries."""
from __future__ import annotations

import contextlib
import functools
import io
import json
import os
import subprocess
import tempfile
import threading
from typing import Any

import pyarrow
from pyarrow import fs

from lake_spark.gateway import find_executable

READ_BYTES = 8 << 20


def connect(settings: dict[str, str], bucket: str) -> Bucket:
    own = tuple(sorted((key, value) for key, value in settings.items() if key.startswith("spark.hadoop.fs.s3a.")))
    return cached_bucket(bucket, own, tuple(sorted(os.environ.items())))


@functools.lru_cache(maxsize=8)
def cached_bucket(name: str, settings: tuple[tuple[str, str], ...], variables: tuple[tuple[str, str], ...]) -> Bucket:
    return Bucket(name, dict(settings), dict(variables))


class Bucket:
    """Has those calls of a file system of pyarrow that `hadoop` makes. Paths begin with the bucket, and failures are `OSError`s."""

    def __init__(self, name: str, settings: dict[str, str], variables: dict[str, str]) -> None:
        self._name, self._settings, self._variables = name, settings, variables
        self._lock = threading.Lock()
        self._process: subprocess.Popen[bytes] | None = None
        self._owner = 0

    def get_file_info(self, wanted: Any) -> Any:
        if isinstance(wanted, str):
            entry = self.call("status", wanted)
            return self._file_info(entry) if entry else fs.FileInfo(wanted, fs.FileType.NotFound)
        return [self._file_info(entry) for entry in self.call("list", wanted.base_dir, recursive=wanted.recursive)]

    def create_dir(self, path: str) -> None:
        self.call("create_folder", path)

    def delete_file(self, path: str) -> None:
        self.call("delete_file", path)

    def delete_dir(self, path: str) -> None:
        self.call("delete_folder", path)

    def open_input_file(self, path: str) -> io.BufferedReader[Any]:
        entry = self.call("status", path)
        if not entry or "size" not in entry:
            raise FileNotFoundError(f"File {path} does not exist")
        return io.BufferedReader(Download(self, path, entry), READ_BYTES)

    def open_input_stream(self, path: str, compression: str | None) -> Any:
        codec = None
        if compression == "detect":
            with contextlib.suppress(TypeError, ValueError):
                codec = pyarrow.Codec.detect(path).name
        return pyarrow.input_stream(self.open_input_file(path), compression=codec)

    def open_output_stream(self, path: str, compression: None) -> Upload:
        return Upload(self, path)

    def call(self, call: str, path: str, **arguments: Any) -> Any:
        with self._lock:
            try:
                answer = self._exchange({"call": call, "key": path.partition("/")[2], **arguments})
            except BaseException:
                # After Ctrl-C the next call would get the answer to this one.
                self._stop()
                raise
        if "error" in answer:
            raise OSError(answer["error"])
        return answer["value"]

    def _exchange(self, request: dict[str, Any]) -> Any:
        lines = [request]
        # A forked process must not share the pipes.
        if self._process is None or self._owner != os.getpid():
            self._process = subprocess.Popen([find_executable(), "gateway", "files"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                             env=self._variables, start_new_session=True)
            self._owner = os.getpid()
            lines.insert(0, {"bucket": self._name, "settings": self._settings})
        assert self._process.stdin and self._process.stdout
        self._process.stdin.write("".join(json.dumps(line) + "\n" for line in lines).encode())
        self._process.stdin.flush()
        answer = json.loads(self._process.stdout.readline() or "null")
        if answer and request["call"] == "read" and "value" in answer:
            content = self._process.stdout.read(answer["value"])
            answer = {"value": content} if len(content) == answer["value"] else None
        if answer is None:
            raise OSError("`lake gateway files` has ended: check that `lake` is of this release")
        return answer

    def _stop(self) -> None:
        if self._process and self._owner == os.getpid():
            with contextlib.suppress(BrokenPipeError), self._process as process:
                process.kill()
        self._process = None

    def _file_info(self, entry: dict[str, Any]) -> Any:
        path = f"{self._name}/{entry['key']}"
        if "size" not in entry:
            return fs.FileInfo(path, fs.FileType.Directory)
        return fs.FileInfo(path, fs.FileType.File, size=entry["size"], mtime_ns=entry["modified_ms"] * 1_000_000)


class Download(io.RawIOBase):
    """Fails when the object is replaced meanwhile."""

    def __init__(self, bucket: Bucket, path: str, entry: dict[str, Any]) -> None:
        self._bucket, self._path, self._size, self._etag, self._position = bucket, path, int(entry["size"]), entry["etag"], 0

    def readable(self) -> bool:
        return True

    seekable = readable

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        self._position = max(0, offset + (0, self._position, self._size)[whence])
        return self._position

    def readinto(self, buffer: Any) -> int:
        end = min(self._position + min(len(buffer), READ_BYTES), self._size)
        if end <= self._position:
            return 0
        content = self._bucket.call("read", self._path, start=self._position, end=end, etag=self._etag)
        buffer[:len(content)] = content
        self._position += len(content)
        return len(content)

    def readall(self) -> bytes:
        return b"".join(iter(lambda: self.read(READ_BYTES) or b"", b""))


class Upload(io.RawIOBase):
    """As in Hadoop, the bytes wait on the local disk until it is closed."""

    def __init__(self, bucket: Bucket, path: str) -> None:
        self._bucket, self._path, self._file = bucket, path, tempfile.NamedTemporaryFile(prefix="lake-upload-")

    def writable(self) -> bool:
        return True

    def write(self, content: Any) -> int:
        return self._file.write(content)

    def close(self) -> None:
        if not self.closed:
            super().close()
            with self._file:
                self._file.flush()
                self._bucket.call("upload", self._path, file=self._file.name)
