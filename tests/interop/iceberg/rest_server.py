"""A REST catalogue over one of pyiceberg. It demands OAuth2, a prefix and paging, as the published protocol has them."""
import contextlib
import http.server
import json
import threading
import urllib.parse
from collections.abc import Iterator
from typing import Any

from pyiceberg.exceptions import NoSuchTableError

CREDENTIAL = ("reader", "open sesame")
TOKEN = "token-of-the-test"


def answer(catalog: Any, path: list[str], query: dict[str, list[str]]) -> Any:
    match path:
        case ["config"] if query.get("warehouse") == ["main"]:
            return {"defaults": {}, "overrides": {"prefix": "ws/main"}}
        case ["ws", "main", "namespaces"]:
            return {"namespaces": catalog.list_namespaces()}
        case ["ws", "main", "namespaces", namespace, "tables"]:
            tables, page = sorted(catalog.list_tables(namespace)), int(query.get("pageToken", ["0"])[0])
            return {"identifiers": [{"namespace": name[:-1], "name": name[-1]} for name in tables[page:page + 1]],
                    "next-page-token": str(page + 1) if page + 1 < len(tables) else None}
        case ["ws", "main", "namespaces", namespace, "tables", name]:
            with contextlib.suppress(NoSuchTableError):
                table = catalog.load_table((*namespace.split("\x1f"), name))
                return {"metadata-location": table.metadata_location, "metadata": json.loads(table.metadata.model_dump_json())}
    return None


@contextlib.contextmanager
def serving(catalog: Any) -> Iterator[str]:
    """Gives its URL."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def reply(self, status: int, body: Any) -> None:
            encoded = json.dumps(body).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(encoded)))
            self.end_headers()
            self.wfile.write(encoded)

        def do_POST(self) -> None:
            form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
            is_known = self.path == "/v1/oauth/tokens" and (form.get("client_id"), form.get("client_secret")) == CREDENTIAL
            self.reply(*((200, {"access_token": TOKEN, "token_type": "bearer"}) if is_known else (401, form)))

        def do_GET(self) -> None:
            if self.headers["Authorization"] != f"Bearer {TOKEN}":
                return self.reply(401, {"error": {"message": "log in", "code": 401}})
            url = urllib.parse.urlsplit(self.path)
            found = answer(catalog, [urllib.parse.unquote(part) for part in url.path.split("/")[2:]], urllib.parse.parse_qs(url.query))
            return self.reply(*((200, found) if found else (404, {"error": {"message": "not there", "code": 404}})))

        def log_message(self, format: str, *arguments: Any) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
