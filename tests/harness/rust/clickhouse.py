"""ClickHouse's own engine behind its HTTP interface, as far as exports use it: statements that come by POST.

python clickhouse.py FOLDER prints the port. The engine is chdb, which has no server.
"""

import re
import sys
import tempfile
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from chdb.session import Session

folder = Path(sys.argv[1])
engine = Session(str(folder / "engine"))
engine.query("CREATE DATABASE IF NOT EXISTS shop")


def answer(statement: str, body: bytes) -> bytes:
    """The rows of a statement. Those that come with it are in a file for the engine."""
    if statement.startswith("SELECT engine_full") and engine.query("EXISTS shop.as_replicated").bytes().strip() == b"1":
        # Replicated tables are read-only without a server, so a plain one passes for one.
        return engine.query(statement).bytes().replace(b'"MergeTree ', b"\"ReplicatedMergeTree('/t', 'a') ")
    if not body:
        return engine.query(statement).bytes()
    with tempfile.NamedTemporaryFile(dir=folder, suffix=".parquet") as file:
        file.write(body)
        file.flush()
        engine.query(statement.replace(" SETTINGS ", f" FROM INFILE '{file.name}' SETTINGS ", 1))
    return b""


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        [statement] = parse_qs(urlsplit(self.path).query)["query"]
        try:
            status, code, text = 200, None, answer(statement, body)
        except Exception as error:
            found = re.search(r"Code: (\d+)", str(error))
            status, code, text = 500, found and found[1], str(error).encode()
        if self.headers.get("X-ClickHouse-Key") != "right":
            status, code, text = 403, "516", b"Code: 516. DB::Exception: lake: Authentication failed"
        self.send_response(status)
        if code:
            self.send_header("X-ClickHouse-Exception-Code", code)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_: object) -> None:
        pass


server = HTTPServer(("127.0.0.1", 0), Handler)
print(f"listening clickhouse 127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()
