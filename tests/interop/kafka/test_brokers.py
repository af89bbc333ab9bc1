"""Three brokers, of which one is killed and one falls silent while a program reads and writes."""
import json
import signal
import subprocess
import sys

from confluent_kafka.admin import NewTopic
from project import PROGRAMS
from servers.kafka import Follower, Kafka
from test_programs import consume
from topics import admin, wait_for_all

import processes

PROGRAM = """
import os, sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
options = {"kafka.bootstrap.servers": sys.argv[1]}
records = spark.readStream.format("kafka").options(**options, subscribe="numbers", startingOffsets="earliest").load()
query = records.selectExpr("int(string(value)) AS n").writeStream.format("delta").option("checkpointLocation", "checkpoint").start("warehouse/b/t")
count = 0
while not os.path.exists("enough"):
    rows = spark.range(count, count + 3000, 1, 1).selectExpr("string(id) AS value", "int(id % 3) AS partition")
    rows.write.format("kafka").options(**options, topic="numbers").save()
    count += 3000
    with open("progress", "a") as file:
        file.write(".")
query.processAllAvailable()
print(count)
"""


def test_no_record_is_lost_doubled_or_out_of_order_when_leaders_change(project, tmp_path):
    def wait_for_writes():
        progress = project.folder / "progress"
        before = progress.stat().st_size
        processes.wait_for("three more writes", lambda: program.poll() is not None or progress.stat().st_size >= before + 3, 180)

    with Kafka(tmp_path / "1") as first, Follower(tmp_path / "2", first, 2) as second, Follower(tmp_path / "3", first, 3) as third:
        client, replicas = admin(first), [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
        wait_for_all(client.create_topics([NewTopic("numbers", 3, replica_assignment=replicas)]))
        project.write("progress", "")
        command = [PROGRAMS / "lake", "submit", project.write("job.py", PROGRAM), f"{third.address},{second.address},{first.address}"]
        environment = project.environment | {"PYSPARK_PYTHON": sys.executable}
        with subprocess.Popen(command, cwd=project.folder, env=environment, stdout=subprocess.PIPE, text=True) as program:
            try:
                for fault in (second.kill, second.start, lambda: third.process.send_signal(signal.SIGSTOP), third.kill):
                    wait_for_writes()
                    fault()
                wait_for_writes()
                project.write("enough", "")
                count = json.loads(program.communicate(timeout=180)[0])
            finally:
                program.terminate()
        stored = consume(first, "numbers", 3)
    for partition in range(3):
        assert [int(record.value()) for record in stored if record.partition() == partition] == list(range(partition, count, 3))
    assert project.rows("b.t", "count(*), count(DISTINCT n)") == [(count, count)]
