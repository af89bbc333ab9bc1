"""Commits delete files to a table of pyiceberg, which writes none by itself."""
import pathlib
import uuid
from typing import Any

import fastavro
import pyarrow
import pyarrow.parquet
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.typedef import Record

POSITION_IDS = {"file_path": 2147483546, "pos": 2147483545}


def commit_deletes(table: Any, columns: dict[str, list[Any]], partition: tuple[Any, ...] = ()) -> None:
    """Deletes positions if the columns are `file_path` and `pos`, and else equal rows."""
    is_positional = "pos" in columns
    ids = POSITION_IDS if is_positional else {name: table.schema().find_field(name).field_id for name in columns}
    rows = pyarrow.table(columns)
    rows = rows.cast(pyarrow.schema(field.with_metadata({"PARQUET:field_id": str(ids[field.name])}) for field in rows.schema))
    path = local(table.location()) / f"data/deletes-{uuid.uuid4()}.parquet"
    pyarrow.parquet.write_table(rows, path, store_schema=False)
    file = DataFile.from_args(content=DataFileContent.POSITION_DELETES if is_positional else DataFileContent.EQUALITY_DELETES,
                              file_path=f"file://{path}", file_format=FileFormat.PARQUET, partition=Record(*partition), record_count=len(rows),
                              file_size_in_bytes=path.stat().st_size, equality_ids=None if is_positional else list(ids.values()))
    file.spec_id = table.spec().spec_id
    with table.transaction() as transaction, transaction.update_snapshot().fast_append() as append:
        append.append_data_file(file)
    mark_as_deletes(table.current_snapshot())


def mark_as_deletes(snapshot: Any) -> None:
    """pyiceberg has written the newest manifest as one of data files."""
    def rewrite(path: pathlib.Path, header: dict[str, str], change: Any) -> None:
        with path.open("rb") as file:
            reader = fastavro.reader(file)
            schema, records = reader.writer_schema, list(reader)
            kept = {key: value for key, value in reader.metadata.items() if not key.startswith("avro.")}
        with path.open("wb") as file:
            fastavro.writer(file, schema, [change(record) for record in records], metadata={**kept, **header})

    def listed(manifest: dict[str, Any]) -> dict[str, Any]:
        if manifest["added_snapshot_id"] != snapshot.snapshot_id:
            return manifest
        path = local(manifest["manifest_path"])
        rewrite(path, {"content": "deletes"}, lambda entry: entry)
        return {**manifest, "content": 1, "manifest_length": path.stat().st_size}

    rewrite(local(snapshot.manifest_list), {}, listed)


def local(url: str) -> pathlib.Path:
    return pathlib.Path(url.removeprefix("file://"))
