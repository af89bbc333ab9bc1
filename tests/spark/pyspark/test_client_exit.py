"""A plain Connect client ends without `spark.stop()`."""
import sys

import pytest
from pyspark.errors import UnsupportedOperationException
from pyspark.sql.connect import proto

# The deadlock is a race, so it takes many exits. Forks save the imports.
EXITS = """
import gc, os, signal, sys
from pyspark.sql.connect.client import SparkConnectClient

gc.freeze()
for _ in range(30):
    if not (child := os.fork()):
        signal.alarm(60)
        client = SparkConnectClient(sys.argv[1])
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0
"""


def test_the_command_that_a_client_sends_at_exit_is_refused(shared_spark):
    command = proto.Command()
    command.ml_command.clean_cache.SetInParent()
    with pytest.raises(UnsupportedOperationException, match="lake submit"):
        shared_spark.client.execute_command(command)


def test_clients_exit_without_a_deadlock_or_a_traceback(shared_spark, run, tmp_path):
    (tmp_path / "exits.py").write_text(EXITS)
    done = run(sys.executable, "exits.py", f"sc://{shared_spark.client._builder.endpoint}")
    assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr
