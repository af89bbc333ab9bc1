"""A web server on loopback whose answers a test decides."""
import http.server
import json
import threading
from collections.abc import Callable
from typing import Any

# Status, headers, and a body that is bytes or becomes JSON.
Reply = tuple[int, dict[str, Any], Any]


class WebServer(http.server.ThreadingHTTPServer):
    def __init__(self, reply: Callable[[str], Reply]) -> None:
        """`reply` gets path and query."""
        super().__init__(("127.0.0.1", 0), Handler)
        self.reply = reply
        self.requests: list[tuple[str, str | None, bytes]] = []
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    server: WebServer

    def do_GET(self) -> None:
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.path, self.headers["Idempotency-Key"], sent))
        status, headers, content = self.server.reply(self.path)
        body = content if isinstance(content, bytes) else json.dumps(content).encode()
        self.send_response(status)
        for name, value in [*headers.items(), ("Content-Length", len(body))]:
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        self.do_GET()

    def log_message(self, *_: object) -> None:
        pass
