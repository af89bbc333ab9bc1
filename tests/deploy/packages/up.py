"""`lake up` from the wheel, on this host: in a new virtual environment and home, with nothing of the checkout."""
import contextlib
import http.cookiejar
import os
import pathlib
import re
import signal
import subprocess
import sys
import time
import urllib.parse
import urllib.request

from places import run

import processes
from waiting import expect

STOP_SECONDS = 60


def prove(package: pathlib.Path, folder: pathlib.Path) -> list[str]:
    folder.mkdir()
    environment = {"HOME": str(folder), "PATH": f"{folder}/venv/bin:/usr/bin:/bin"}
    run(sys.executable, "-m", "venv", folder / "venv")
    run("pip", "install", "--quiet", "--no-index", package, env=environment)
    run("lake", "init", "shop", cwd=folder, env=environment)
    shop, output, begun = folder / "shop", folder / "up.out", time.monotonic()
    with output.open("w") as file:
        # On free ports, so that a cluster of the user's is not in the way.
        up = subprocess.Popen(["lake", "up", "--port", "0"], cwd=shop, env=environment, stdout=file, stderr=file, start_new_session=True)
    try:
        processes.wait_for("the link", lambda: "Ctrl-C" in output.read_text() or up.poll() is not None)
        printed, seconds = output.read_text(), time.monotonic() - begun
        links = re.findall(r"https?://\S+", printed)
        expect(f"links in {printed}", len(links), 1)
        run(*re.findall(r"lake submit .*", printed)[0].split(), cwd=shop, env=environment)
        check_pages(links[0])
        started = list(processes.descendants(up.pid))
        logs = {pathlib.Path(link(pid, "fd/2")).stem for pid in started if link(pid, "exe") == f"{folder.resolve()}/venv/bin/lake"}
        expect(f"daemons of the wheel without a process among {logs}", {"gateway", "master", "worker"} - logs, set())
        # As a terminal sends Ctrl-C.
        os.killpg(up.pid, signal.SIGINT)
        expect("exit code after Ctrl-C", up.wait(STOP_SECONDS), 0)
        processes.wait_for("the end of all that it has started", lambda: not any(link(pid, "exe") for pid in started))
    finally:
        up.kill()
        up.wait()
    return [f"the link after {seconds:.1f} s; a job ran, and Ctrl-C ended {len(started)} processes"]


def check_pages(url: str) -> None:
    """The link signs in. The master then has the run, and passes on the gateway's rows."""
    root, _, secret = url.partition("/sign-in#")
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
    browser.open(urllib.request.Request(f"{root}/sign-in", urllib.parse.urlencode({"link": secret}).encode(), {"Origin": root})).close()
    for path, words in {"/jobs": "FINISHED", "/tables/gold/orders_by_day": 'id="rows"', "/sql": "editor.js", "/editor.js": "import "}.items():
        with browser.open(root + path) as page:
            expect(f"'{words}' in {path}", words in page.read().decode(), True)


def link(pid: int, name: str) -> str:
    """Where this link of a process leads; empty for one that has ended."""
    with contextlib.suppress(OSError):
        return os.readlink(f"/proc/{pid}/{name}")
    return ""
