"""Stands for `lake submit` in tests: answers as that does, and writes down what it was asked."""

import json
import os
import signal
import sys

arguments = sys.argv[1:]
with open(os.environ["ASKED"], "a") as file:
    print(json.dumps(arguments), file=file)
if "--kill" in arguments:
    sys.exit()
if "STOP_WITH" in os.environ:
    # The run goes on until the caller, which gets this signal, has stopped its client.
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    os.kill(os.getppid(), int(os.environ["STOP_WITH"]))
    signal.sigtimedwait([signal.SIGTERM], 10)
    print(json.dumps({"state": "DETACHED", "driver_id": "driver-1", "steps": []}))
    sys.exit(130)
if "--dry-run" in arguments:
    steps = [
        {"table": "silver.orders", "mode": "append", "reads": ["source orders"], "tables_read": [], "columns": ["id bigint"]},
        {"table": "gold.sales", "mode": "overwrite", "reads": ["silver.orders", "gold.shops (existing)"],
         "tables_read": ["silver.orders", "gold.shops"], "columns": ["amount double"]},
    ]
    print(json.dumps({"job": "daily-sales", "steps": steps}))
    sys.exit()
chosen = arguments[arguments.index("--only") + 1].split(",") if "--only" in arguments else ["silver.orders", "gold.sales"]
is_broken = os.environ.get("BROKEN") == "1"
found = {"silver.orders": [{"name": "has id", "action": "drop", "violations": 2}], "gold.sales": []}
steps = [
    {"table": table, "outcome": "COMMITTED", "version": 7, "rows_out": 3, "bytes_out": 900, "elapsed_ms": 1500,
     "expectations": found[table]}
    for table in chosen
    if not (is_broken and table == "gold.sales")
]
failure = {"class": "unavailable", "code": "http-unavailable", "message": "no answer"} if is_broken else None
print(json.dumps({"steps": steps, "failure": failure}))
sys.exit(6 if is_broken else 0)
