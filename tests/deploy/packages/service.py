"""The Debian package on a host with systemd: quiet until it is configured, a job on master and worker, a drained stop, an
upgrade that keeps settings, and nothing left after a purge."""
import pathlib
import time

from places import Place, rows
from waiting import expect, waiter

UNITS = "lake-master.service lake-worker.service lake-gateway.service"
wait_for = waiter(60, 0.2)


def prove(package: pathlib.Path) -> list[str]:
    """What was seen, a line each. Ends the program at the first thing that does not hold."""
    with Place(package, systemd=True) as place:
        if not boots(place):
            return ["NOT TESTED: systemd does not start in a container here; its units were only verified"]
        return [proof(place) for proof in (quiet, works, drains, upgrades, purges)]


def boots(place: Place) -> bool:
    """Whether systemd is up within some seconds."""
    deadline = time.monotonic() + 20
    while time.monotonic() < deadline:
        if place.root("systemctl is-system-running --wait", check=False).stdout.strip() in ("running", "degraded"):
            return True
        time.sleep(0.2)
    return False


def state(place: Place, question: str) -> list[str]:
    return place.root(f"systemctl {question} {UNITS}", check=False).stdout.split()


def quiet(place: Place) -> str:
    place.root(f"dpkg --install {place.package}")
    expect("units after the installation", (state(place, "is-enabled"), state(place, "is-active")),
           (["disabled"] * 3, ["inactive"] * 3))
    # Asked to run without settings, a worker says what is missing, once.
    place.root("systemctl start lake-worker", check=False)
    wait_for("the worker without a master to have failed", lambda: state(place, "is-active")[1] == "failed")
    said = place.root("journalctl --quiet --unit lake-worker").stdout
    expect("the worker's journal names what is missing", "no master URL" in said, True)
    return "installed: nothing runs; a worker without a master in its settings says so and is not started again"


def works(place: Place) -> str:
    place.root("""sed -i 's/^#master = .*/master = "lake:\\/\\/127.0.0.1:7077"/; s/^#host = .*/host = "127.0.0.1"/' /etc/lake/worker.toml
        systemctl enable --now lake-master lake-worker""")
    first = "/var/lib/lake/master/security/admin.token"
    wait_for("the first token", lambda: place.root(f"test -s {first}", check=False).returncode == 0)
    said = place.root("journalctl --quiet --unit lake-master").stdout
    expect("the journal has a link that signs in", "/sign-in#" in said, False)
    refused = place.user("lake-submit --list", check=False)
    expect("a user without a token", "denied/plain-call" in refused.stderr, True)
    place.root(f"install -D --owner user --mode 0600 {first} /home/user/.config/lake/token")
    wait_for("a worker to be registered", lambda: " ALIVE " in place.user("lake-submit --list", check=False).stdout)
    pids = state(place, "show --value --property MainPID")
    owners = place.root(f"stat -c %U /proc/{pids[0]} /proc/{pids[1]}; stat -c %U:%a /var/lib/lake").stdout.split()
    expect("who runs the daemons and owns their data", owners, ["lake", "lake", "lake:750"])
    # Workers write the tables: the folder is theirs.
    place.root("cp -r /srv/retail /var/lib/lake/retail; chown -R lake: /var/lib/lake/retail; chmod 755 /var/lib/lake")
    shown = place.user("lake-submit --show gold.daily_revenue /var/lib/lake/retail/job.toml").stdout
    place.root("systemctl start lake-gateway", check=False)
    expect("a gateway without users", state(place, "is-active")[2], "inactive")
    place.root("""echo secret | lake gateway user ann >>/etc/lake/users
        sed -i 's/^#warehouse = .*/warehouse = "\\/var\\/lib\\/lake\\/retail\\/warehouse"/' /etc/lake/gateway.toml
        systemctl enable --now lake-gateway""")
    wait_for("the gateway to listen", lambda: place.root("exec 3<>/dev/tcp/127.0.0.1/5432", check=False).returncode == 0)
    return f"enabled: a job on master and worker shows {len(rows(shown))} rows, and the gateway listens once it has users"


def drains(place: Place) -> str:
    place.root("systemctl stop lake-worker")
    expect("how the worker ended", place.root("systemctl show --property Result,ExecMainStatus lake-worker").stdout.split(),
           ["Result=success", "ExecMainStatus=0"])
    expect("the master's word for it", "DECOMMISSIONED" in place.user("lake-submit --list").stdout, True)
    place.root("systemctl start lake-worker")
    return "stopped: the worker has drained"


def upgrades(place: Place) -> str:
    settings = place.root("cat /etc/lake/*").stdout
    before = state(place, "show --value --property MainPID")
    place.root(f"dpkg --install {place.package}")
    after = state(place, "show --value --property MainPID")
    expect("daemons after an upgrade", state(place, "is-active"), ["active"] * 3)
    expect("processes that went on with the replaced program", [pid for pid in before if pid in after], [])
    expect("settings after an upgrade", place.root("cat /etc/lake/*").stdout, settings)
    return "upgraded: both run anew, their settings are as they were"


def purges(place: Place) -> str:
    place.root("dpkg --purge lake")
    left = place.root("ls -d /etc/lake /var/lib/lake/* /etc/systemd/system/*/lake-* 2>/dev/null", check=False).stdout.split()
    expect("what a purge leaves beside tables", left, ["/var/lib/lake/retail"])
    place.root(f"rm -r /var/lib/lake/retail; dpkg --install {place.package}; dpkg --purge lake")
    left = place.root("ls -d /etc/lake /var/lib/lake; getent passwd lake", check=False).stdout.split()
    expect("what a purge leaves", left, [])
    return "purged: settings, data and the user are gone; a table under /var/lib/lake would have stayed"


def verify(package: pathlib.Path) -> None:
    """systemd's own judgement of the units."""
    with Place(package) as place:
        place.root(f"dpkg --install {place.package}")
        answer = place.root(f"cd /usr/lib/systemd/system && systemd-analyze verify {UNITS}")
        expect("what systemd-analyze says of the units", (answer.stdout + answer.stderr).strip(), "")

