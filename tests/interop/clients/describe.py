"""Runs the commands of psql that describe a database, over the tables of rows.sql. Prints each one that fails.

    describe.py PORT
"""
import os
import subprocess
import sys

# Commands with a text that their rows have.
WITH_ROWS = {
    r"\d": "gold|sales|table|",
    r"\d+": "all shops",
    r"\d gold.sales": "amount|numeric(12,2)|",
    r"\d+ gold.sales": "in euros",
    r"\d gold.paid": "id|bigint|",
    r"\d+ gold.paid": "id|bigint|",
    r"\dt": "gold|customers|table|",
    r"\dt+": "all shops",
    r"\dt gold.s*": "gold|sales|table|",
    r"\dv": "gold|paid|view|",
    r"\dv+": "gold|paid|view|",
    r"\sv gold.paid": "FROM gold.sales",
    r"\dn": "gold|",
    r"\dn+": "gold|",
    r"\dn gold": "gold|",
    r"\l": "postgres|",
    r"\l+": "pg_default",
    r"\du": "lake|",
    r"\du+": "lake|",
    r"\dg": "lake|",
    r"\dp": "gold|sales|table|",
    r"\z gold.sales": "gold|sales|table|",
    r"\db": "pg_default|",
    r"\db+": "pg_default|",
    r"\dA": "heap|",
    r"\dTS": "pg_catalog|bigint|",
    r"\dOS": "pg_catalog|C|",
    r"\dC": "bigint|integer|",
    r"\dF": "pg_catalog|english|",
    r"\dconfig statement_timeout": "statement_timeout|",
}
# Commands for what a warehouse does not have. They must not fail.
OTHERS = r"""\di \di+ \ds \ds+ \dm \dm+ \dE \dE+ \dP \dT \dT+ \dD \dD+ \df \df+ \da \do \dx \dc \dc+ \dC+ \dO \dO+ \dy \dy+ \dFd \dFp \dFt
             \drds \ddp \dL \dl \des \det \deu \dew \dRp \dRs \dd \dX \dAc \dAf \dAp \des+ \det+ \deu+ \dew+ \dL+""".split()


def main() -> None:
    commands = {**WITH_ROWS, **dict.fromkeys(OTHERS, "")}
    wrong = [command for command, expected in commands.items() if not works(sys.argv[1], command, expected)]
    print(f"psql: {len(commands) - len(wrong)} of {len(commands)} commands work", flush=True)
    sys.exit(1 if wrong else 0)


def works(port: str, command: str, expected: str) -> bool:
    psql = ["psql", "-X", "-A", "-t", "-q", "-w", "-h", "127.0.0.1", "-p", port, "-U", "lake", "-d", "postgres", "-c", command]
    try:
        done = subprocess.run(psql, capture_output=True, text=True, timeout=60, env={**os.environ, "LC_ALL": "C.UTF-8"})
    except subprocess.TimeoutExpired:
        print(f"psql: {command} got no answer", flush=True)
        return False
    if done.returncode or "ERROR" in done.stderr:
        print(f"psql: {command} failed", *done.stderr.strip().splitlines()[:3], sep="\n  ", flush=True)
        return False
    if expected not in done.stdout:
        print(f"psql: {command} lacks '{expected}'", *done.stdout.strip().splitlines()[:3], sep="\n  ", flush=True)
        return False
    return True


if __name__ == "__main__":
    main()
