"""Records of Debezium under several settings, from the folder of --debezium."""
import datetime
import json

from deltalake import DeltaTable
from topics import Record, producer, send, write_job

# The keys of a source for records without schemas, by the settings of Debezium.
TIMES = {"connect": "millis", "microseconds": "micros", "nanoseconds": "nanos"}
DECIMALS = {"string": "string", "precise": "base64"}
# Types of Delta that job.toml calls otherwise.
TYPES = {"byte": "tinyint", "short": "smallint", "integer": "int", "long": "bigint"}
# Ends of the names of Debezium's types that only a schema explains: times of day, intervals and bits.
EXPLAINED_BY_SCHEMAS = ("Time", "Duration", "Interval", "Bits")


def test_all_settings_give_the_rows_of_the_envelopes_with_schemas(project, kafka, request):
    folder = request.config.getoption("--debezium")
    files = {file.stem: [json.loads(line) for line in file.read_text().splitlines()] for file in sorted(folder.glob("*.jsonl"))}
    whole = next(name for name, lines in files.items() if "schema" in lines[0]["value"])
    table, expected = load(project, kafka, whole, files[whole])
    envelopes = [line["value"]["payload"] for line in files[whole] if line["value"]]
    # An update that has the older row gives a delete of it, too.
    assert len(expected) == sum(2 if one["op"] == "u" and one["before"] else 1 for one in envelopes)
    columns = declared(table, files.pop(whole)[0]["value"]["schema"])
    compared = [*columns, "_op", "_unchanged"]
    for name, lines in files.items():
        times, _, decimals = name.partition("-")
        keys = ["schema = { " + ", ".join(f'"{column}" = "{kind}"' for column, kind in columns.items()) + " }"]
        keys += [f'times = "{TIMES[times]}"'] if times in TIMES else []
        keys += [f'decimals = "{DECIMALS[decimals]}"'] if decimals in DECIMALS else []
        is_flat = "__deleted" in lines[0]["value"].get("payload", lines[0]["value"])
        wanted = [row for row in expected if not (is_flat and row["_op"] == "truncate")]
        if times == "connect":
            wanted = [{column: in_millis(value) for column, value in row.items()} for row in wanted]
        assert texts(load(project, kafka, name, lines, *keys)[1], compared) == texts(wanted, compared), name


def load(project, kafka, name, lines, *keys):
    """The table with the changes of a file, and its rows. None was rescued."""
    def encoded(value):
        return None if value is None else json.dumps(value, separators=(",", ":")).encode()

    kafka.reset()
    send(producer(kafka), [Record(encoded(line["value"]), encoded(line["key"])) for line in lines])
    name = f"b.{name.replace('-', '_')}"
    write_job(project, kafka.url, "\n".join(['format = "debezium"', *keys]), table=name)
    project.run()
    table = DeltaTable(project.path(name))
    rows = table.to_pyarrow_table().to_pylist()
    assert [row["_rescued"] for row in rows if row.get("_rescued")] == []
    return table, rows


def declared(table, envelope):
    """The columns that records without schemas can fill, with their types as job.toml has them."""
    after = next(field for field in envelope["fields"] if field["field"] == "after")
    plain = [field["field"] for field in after["fields"] if not field.get("name", "").endswith(EXPLAINED_BY_SCHEMAS)]
    fields = json.loads(table.schema().to_json())["fields"]
    # Lists cannot be declared.
    return {field["name"]: TYPES.get(field["type"], field["type"])
            for field in fields if field["name"] in plain and isinstance(field["type"], str)}


def in_millis(value):
    """Kafka Connect has no finer unit for timestamps without a zone."""
    if isinstance(value, datetime.datetime) and value.tzinfo is None:
        return value.replace(microsecond=value.microsecond // 1000 * 1000)
    return value


def texts(rows, columns):
    return sorted(json.dumps({column: row[column] for column in columns}, default=str) for row in rows)
