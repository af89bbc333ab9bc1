"""The options of Java's client in PySpark programs. librdkafka is the other side."""
import json
import subprocess
import sys
import textwrap

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition
from topics import TIMEOUT_SECONDS, Record, numbered, producer, send

START = """
import json, sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
given = json.loads(sys.argv[1])

def read(**options):
    frame = spark.read.format("kafka").options(**{"subscribe": "records", **options}).load()
    return sorted(row[0] for row in frame.selectExpr("int(string(value))").collect())

def outcome(function, **options):
    try:
        return function(**options)
    except Exception as error:
        return str(error)
"""


def run(project, program, given):
    """The program has `given`, and prints its result as JSON."""
    project.environment["PYSPARK_PYTHON"] = sys.executable
    done = project.lake("submit", project.write("job.py", START + textwrap.dedent(program)), json.dumps(given))
    assert done.returncode == 0, done.stdout + done.stderr
    return json.loads(done.stdout)


def consume(kafka, topic, partitions):
    consumer = Consumer({"bootstrap.servers": kafka.address, "group.id": "g", "enable.partition.eof": True, "check.crcs": True})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(partitions)])
    records = []
    while partitions:
        record = consumer.poll(TIMEOUT_SECONDS)
        partitions -= bool(record.error())
        records += [] if record.error() else [record]
    consumer.close()
    return records


def test_key_stores_of_each_kind(project, kafka):
    kafka.send(2, 1)
    chain, key = (kafka.folder / f"client.{ending}" for ending in ("crt", "key"))
    for command in [
        f"openssl pkcs12 -export -in {chain} -inkey {key} -name client -passout pass:store-word -out key.p12",
        f"openssl pkcs8 -topk8 -in {key} -passout pass:key-word -out encrypted.key",
        "keytool -importkeystore -srckeystore key.p12 -srcstorepass store-word -srcalias client -destkeystore key.jks -deststoretype JKS "
        "-deststorepass store-word -destkeypass key-word",
        *(f"keytool -importcert -noprompt -file {kafka.authority} -storetype {kind} -storepass store-word -keystore trust.{kind}"
          for kind in ("jks", "pkcs12")),
    ]:
        subprocess.run(command.split(), cwd=project.folder, check=True, capture_output=True)

    def stores(trust, own, **more):
        options = {"truststore.location": trust, "truststore.password": "store-word", "keystore.location": own, "keystore.password": "store-word"}
        return options | {name.replace("_", "."): value for name, value in more.items()}

    inline = {"truststore.certificates": kafka.authority.read_text().replace("\n", " "), "keystore.certificate.chain": chain.read_text(),
              "keystore.key": (project.folder / "encrypted.key").read_text(), "key.password": "key-word"}
    cases = [stores("trust.pkcs12", "key.p12"), stores("trust.jks", "key.jks", key_password="key-word"), inline,
             stores("trust.jks", "key.jks"), stores("trust.jks", "key.p12", truststore_password="other-word"), stores("missing", "key.p12")]
    common = {"kafka.bootstrap.servers": kafka.addresses["MUTUAL"], "kafka.security.protocol": "SSL"}
    cases = [common | {f"kafka.ssl.{name}": value for name, value in case.items()} for case in cases]
    *found, key_refusal, store_refusal, missing = run(project, "print(json.dumps([outcome(read, **case) for case in given]))", cases)
    assert found == [[0, 1]] * 3
    assert "password of its key is wrong" in key_refusal and "'missing'" in missing
    assert "'trust.jks'" in store_refusal and "password is wrong" in store_refusal and "-word" not in store_refusal


def test_reads_follow_their_isolation_level_and_bounds(project, kafka):
    writer = producer(kafka, transactional_id="t")
    writer.init_transactions(TIMEOUT_SECONDS)
    send(producer(kafka), numbered(0, 1))
    for number in (1, 2):
        writer.begin_transaction()
        send(writer, numbered(number, number + 1))
        if number == 1:
            writer.abort_transaction()
    committed, all_records, past_the_end, clamped, late_start, pattern, headers = run(project, """
        bound = json.dumps({"records": {"0": 100, "1": 0, "2": 0}})
        uncommitted = given | {"kafka.isolation.level": "read_uncommitted"}
        matching = spark.read.format("kafka").options(**given, subscribePattern="(?!dlq).*", includeHeaders=True).load()
        print(json.dumps([read(**given), read(**uncommitted), outcome(read, **uncommitted, endingOffsets=bound),
                          read(**uncommitted, endingOffsets=bound, failOnDataLoss=False), outcome(read, **given, startingOffsets=bound),
                          matching.count(), matching.first().headers]))
    """, kafka.options)
    writer.abort_transaction()
    assert (committed, all_records, clamped, pattern, headers) == ([0], [0, 1, 2], [0, 1, 2], 1, None)
    assert "failOnDataLoss" in past_the_end and "failOnDataLoss" in late_start


def test_writes_are_compressed_partitioned_as_by_java_and_make_their_topic(project, kafka):
    codecs, keys = ["gzip", "snappy", "lz4", "zstd"], ["k" * length + str(length) for length in range(40)]
    kafka.create_topic("small", max_message_bytes=2000)
    kafka.create_topic("theirs", 3)
    send(producer(kafka, partitioner="murmur2"), [Record(b"", key.encode(), partition=-1) for key in keys], "theirs")
    refusal = run(project, """
        options, codecs, keys = given
        def write(query, topic, **more):
            spark.sql(query).write.format("kafka").options(**options, **more, topic=topic).save()
        large = "SELECT repeat('x', 2000000) AS value"
        for codec in codecs:
            write(large, "new", **{"kafka.compression.type": codec})
        write("SELECT string(id) AS value FROM range(0, 3000, 1, 1)", "small")
        write(f"SELECT explode(split('{','.join(keys)}', ',')) AS key, '' AS value", "records")
        print(json.dumps(outcome(write, query=large, topic="new")))
    """, [kafka.options, codecs, keys])
    assert "too large for topic 'new'" in refusal
    assert [record.value() for record in consume(kafka, "new", 1)] == [b"x" * 2_000_000] * len(codecs)
    assert [int(record.value()) for record in consume(kafka, "small", 1)] == list(range(3000))
    ours, theirs = ({record.key(): record.partition() for record in consume(kafka, topic, 3)} for topic in ("records", "theirs"))
    assert ours == theirs and len(ours) == len(keys)
