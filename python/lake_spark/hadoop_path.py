"""Hadoop's `Path`, its patterns, and Java's `URI`."""
from __future__ import annotations

import posixpath
import re
import urllib.parse
from typing import Any

from pyspark.errors import IllegalArgumentException

from lake_spark import mounts
from lake_spark.errors import Substitute

PARTS = re.compile(r"(?:([A-Za-z][A-Za-z0-9+.-]*):)?(?://([^/]*))?(.*)", re.DOTALL)


class URI(Substitute):
    _remedy = "use urllib.parse"

    def __init__(self, text: str) -> None:
        self._text = text
        self._parts = urllib.parse.urlsplit(text)

    @staticmethod
    def create(text: str) -> URI:
        return URI(text)

    def getScheme(self) -> str | None:
        return self._parts.scheme or None

    def getAuthority(self) -> str | None:
        return self._parts.netloc or None

    def getHost(self) -> str | None:
        return self._parts.hostname

    def getPath(self) -> str:
        return urllib.parse.unquote(self._parts.path)

    def toString(self) -> str:
        return self._text

    __str__ = toString


class Path(Substitute):
    """A normalized path with an optional scheme and authority. Unlike in a URI, nothing in it is escaped."""

    _remedy = "work with the string of toString()"

    def __init__(self, location: Path | URI | str, child: Path | str | None = None) -> None:
        if not location:
            raise IllegalArgumentException("Can not create a Path from an empty string")
        text = urllib.parse.unquote(str(location)) if isinstance(location, URI) else str(location)
        written = location._written if isinstance(location, Path) else text
        if child and written.startswith(("/", mounts.DBFS)) and not re.match(r"/|[A-Za-z][A-Za-z0-9+.-]*:", str(child)):
            # The child may lead into another mount.
            text = written = re.sub("^dbfs:$", "dbfs:/", posixpath.normpath(f"{written.rstrip('/')}/{child}"))
            child = None
        scheme, authority, path = PARTS.findall(mounts.resolve(text))[0]
        if child is not None:
            # An absolute child is in the file system of its parent, whatever is mounted there.
            below = None if str(child).startswith("/") else Path(child)
            scheme, authority = (below.scheme, below.authority) if below and below.scheme else (scheme, authority)
            path = posixpath.join(path or "/", below.path if below else str(child))
        self.scheme: str = scheme
        self.authority: str = authority
        self.path: str = posixpath.normpath(re.sub("/+", "/", path or "/"))
        # With its mount point, if it has one.
        self._written: str = written if child is None else str(self)

    def getName(self) -> str:
        return posixpath.basename(self.path)

    def getParent(self) -> Path | None:
        return None if self.path == "/" else Path(self, "..")

    def suffix(self, suffix: str) -> Path:
        return Path(f"{self}{suffix}")

    def isAbsolute(self) -> bool:
        return self.path.startswith("/")

    def getFileSystem(self, configuration: Any) -> Any:
        return configuration.file_system(self)

    def toUri(self) -> URI:
        return URI(urllib.parse.quote(str(self), safe="/:=@&+$,;!*'()"))

    def toString(self) -> str:
        return (self.scheme and f"{self.scheme}:") + (self.authority and f"//{self.authority}") + self.path

    def equals(self, other: object) -> bool:
        return isinstance(other, Path) and str(self) == str(other)

    def __hash__(self) -> int:
        return hash(str(self))

    __str__ = __repr__ = toString
    __eq__ = equals


def has_wildcards(pattern: str) -> bool:
    return any(character in pattern for character in "*?[{")


def expand_braces(pattern: str) -> list[str]:
    """`a{b,c}` as `ab` and `ac`."""
    group = re.search(r"\{([^{}]*)\}", pattern)
    if group is None:
        return [pattern]
    before, after = pattern[:group.start()], pattern[group.end():]
    return [expanded for choice in group[1].split(",") for expanded in expand_braces(before + choice + after)]
