"""A bucket of S3 in memory, in which a test can act between two requests."""
import contextlib
import datetime
import email.utils
import http.server
import re
import threading
import urllib.parse
from collections.abc import Callable


class Bucket(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        self.objects: dict[str, tuple[bytes, datetime.datetime]] = {}
        self.lock = threading.Lock()
        self.has_conditions = True
        # Runs once, before the next entry of the log of b.t is stored.
        self.before_commit: list[Callable[[], object]] = []

    def put(self, key: str, body: bytes) -> None:
        self.objects[key] = (body, datetime.datetime.now(datetime.UTC).replace(microsecond=0))


class Request(http.server.BaseHTTPRequestHandler):
    server: Bucket

    @property
    def key(self) -> str:
        return urllib.parse.unquote(self.path.partition("?")[0]).removeprefix("/bucket").lstrip("/")

    def do_PUT(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if "b/t/_delta_log/" in self.key and self.server.before_commit:
            self.server.before_commit.pop()()
        with self.server.lock:
            is_refused = self.server.has_conditions and "If-None-Match" in self.headers and self.key in self.server.objects
            if not is_refused:
                self.server.put(self.key, body)
        self.reply(412 if is_refused else 200)

    def do_POST(self) -> None:
        answer = ""
        for element in re.finditer("<Key>([^<]*)</Key>", self.rfile.read(int(self.headers["Content-Length"])).decode()):
            self.server.objects.pop(element[1], None)
            answer += f"<Deleted>{element[0]}</Deleted>"
        self.reply(200, f"<DeleteResult>{answer}</DeleteResult>".encode())

    def do_GET(self) -> None:
        if not self.key:
            return self.list_objects(dict(urllib.parse.parse_qsl(self.path.partition("?")[2])))
        if self.key not in self.server.objects:
            return self.reply(404)
        body, written = self.server.objects[self.key]
        date = ("Last-Modified", email.utils.format_datetime(written, usegmt=True))
        if "Range" not in self.headers:
            return self.reply(200, body, date)
        start, end = self.headers["Range"].removeprefix("bytes=").split("-")
        part = range(len(body))[slice(int(start), int(end or len(body)) + 1) if start else slice(-int(end), None)]
        self.reply(206, body[part.start:part.stop], date, ("Content-Range", f"bytes {part[0]}-{part[-1]}/{len(body)}"))

    def do_HEAD(self) -> None:
        self.do_GET()

    def list_objects(self, query: dict[str, str]) -> None:
        prefix, files, folders = query.get("prefix", ""), [], set()
        for key, (body, written) in sorted(self.server.objects.copy().items()):
            if not key.startswith(prefix) or key <= query.get("start-after", ""):
                continue
            if "delimiter" in query and (end := key.find("/", len(prefix))) >= 0:
                folders.add(f"<CommonPrefixes><Prefix>{key[:end]}/</Prefix></CommonPrefixes>")
            else:
                files.append(f"<Contents><Key>{key}</Key><LastModified>{written.isoformat()}</LastModified>"
                             f"<Size>{len(body)}</Size></Contents>")
        self.reply(200, f"<ListBucketResult>{''.join(files + sorted(folders))}</ListBucketResult>".encode())

    def reply(self, status: int, body: bytes = b"", *headers: tuple[str, str]) -> None:
        self.send_response(status)
        for name, value in [*headers, ("ETag", '"1"'), ("Content-Length", str(len(body)))]:
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def handle(self) -> None:
        # Readers of a log drop the requests that they have sent ahead.
        with contextlib.suppress(ConnectionError):
            super().handle()

    def log_message(self, format: str, *args: object) -> None:
        pass
