"""What the servers of the three clouds share: objects in memory, pages of listings, ranges, and faults that a test injects."""
import contextlib
import dataclasses
import datetime
import email.message
import email.utils
import http.server
import threading
import urllib.parse
import uuid
from collections.abc import Callable, Iterable
from typing import Self
from xml.sax.saxutils import escape

BUCKETS = ("lake", "landing")
# So small that most listings have several pages.
PAGE_SIZE = 7


@dataclasses.dataclass
class Request:
    method: str
    target: str
    headers: email.message.Message
    body: bytes

    @property
    def path(self) -> str:
        return urllib.parse.unquote(self.target.partition("?")[0])

    @property
    def query(self) -> dict[str, str]:
        return dict(urllib.parse.parse_qsl(self.target.partition("?")[2], keep_blank_values=True))


@dataclasses.dataclass
class Answer:
    status: int
    body: bytes = b""
    headers: dict[str, str] = dataclasses.field(default_factory=dict)


@dataclasses.dataclass
class Blob:
    content: bytes
    written: datetime.datetime = dataclasses.field(default_factory=lambda: datetime.datetime.now(datetime.UTC))
    etag: str = dataclasses.field(default_factory=lambda: f'"{uuid.uuid4().hex}"')

    @property
    def headers(self) -> dict[str, str]:
        return {"ETag": self.etag, "Last-Modified": email.utils.format_datetime(self.written, usegmt=True)}

    def read(self, wanted: str | None, headers: dict[str, str]) -> Answer:
        """`wanted` is the value of a header Range."""
        size, headers = len(self.content), self.headers | headers
        if not wanted:
            return Answer(200, self.content, headers)
        first, last = wanted.removeprefix("bytes=").split("-")
        start, end = (int(first), min(int(last or size) + 1, size)) if first else (max(size - int(last), 0), size)
        if start >= size:
            return Answer(416, headers={"Content-Range": f"bytes */{size}"})
        return Answer(206, self.content[start:end], headers | {"Content-Range": f"bytes {start}-{end - 1}/{size}"})


class Server(http.server.ThreadingHTTPServer):
    """Refuses every request, and keeps it."""

    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.url = f"http://{self.address}"
        self.lock = threading.Lock()
        self.requests: list[Request] = []
        # Sees each request first, outside the lock. Its answer, if it has one, is sent.
        self.fault: Callable[[Request], Answer | None] = lambda request: None

    def answer(self, request: Request) -> Answer:
        return Answer(403)

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class StoreServer(Server):
    def __init__(self) -> None:
        super().__init__()
        self.buckets: dict[str, dict[str, Blob]] = {name: {} for name in BUCKETS}
        self.has_conditions = True

    def put(self, bucket: str, key: str, content: str | bytes) -> Blob:
        blob = self.buckets[bucket][key] = Blob(content.encode() if isinstance(content, str) else content)
        return blob

    def get(self, bucket: str, key: str) -> bytes:
        return self.buckets[bucket][key].content

    def keys(self, bucket: str, part: str = "") -> list[str]:
        with self.lock:
            return sorted(key for key in self.buckets[bucket] if part in key)


def page(keys: Iterable[str], prefix: str, delimiter: str, after: str) -> tuple[list[str], list[str], str]:
    """The keys and the folders behind `after`, and what the next page begins after: nothing on the last page."""
    entries: dict[str, bool] = {}
    for key in sorted(key for key in keys if key.startswith(prefix)):
        end = key.find(delimiter, len(prefix)) if delimiter else -1
        entries[key if end < 0 else key[:end + 1]] = end >= 0
    left = [name for name in entries if name > after]
    names = left[:PAGE_SIZE]
    return [name for name in names if not entries[name]], [name for name in names if entries[name]], names[-1] if left[PAGE_SIZE:] else ""


def elements(values: dict[str, object]) -> str:
    return "".join(f"<{name}>{escape(str(value))}</{name}>" for name, value in values.items())


def xml(status: int, root: str, content: str, headers: dict[str, str] | None = None) -> Answer:
    text = f'<?xml version="1.0" encoding="utf-8"?><{root}>{content}</{root.split()[0]}>'
    return Answer(status, text.encode(), {"Content-Type": "application/xml", **(headers or {})})


class Handler(http.server.BaseHTTPRequestHandler):
    server: Server
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self) -> None:
        request = Request(self.command, self.path, self.headers, self.rfile.read(int(self.headers.get("Content-Length", 0))))
        self.server.requests.append(request)
        if not (answer := self.server.fault(request)):
            with self.server.lock:
                answer = self.server.answer(request)
        self.send_response(answer.status)
        for name, value in {**answer.headers, "Content-Length": str(len(answer.body))}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(answer.body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = do_CONNECT = serve

    def handle_expect_100(self) -> bool:
        # Without a body to wait for, the final answer would follow at once, and Microsoft's SDK misreads the two.
        return self.headers.get("Content-Length", "0") == "0" or super().handle_expect_100()

    def handle(self) -> None:
        # Readers of a log drop the requests that they have sent ahead.
        with contextlib.suppress(ConnectionError):
            super().handle()

    def log_message(self, format: str, *args: object) -> None:
        pass
