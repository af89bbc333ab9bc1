"""What `lake check --publish together` warns of: calls that such a run refuses, and effects that it cannot take back. Pure."""
from __future__ import annotations

import re

FILE_CHANGES = re.compile(r"(os|shutil)\.(rename|renames|replace|remove|unlink|move|rmtree)|\w*\.(unlink|delete_objects?|remove_objects?)")
OWN_WRITES = ("write_text", "write_bytes", "to_csv", "to_parquet", "to_sql", "put_object", "fput_object", "upload_file", "copy_object",
              "commit")
HADOOP_WRITES = ("mv", "rm", "cp", "put", "rename", "delete", "create", "copyFromLocalFile")
ALLOW = "is refused unless program.allow_writes names its target, and is then not taken back when the run fails"


def writer_warning(call: str, format_name: str) -> str | None:
    """For the last call of a reader or writer. An empty format is the session's default, or one that is computed."""
    if call == "df.writeStream":
        return "a stream is refused, because its checkpoint would get ahead of the published rows: run it in a job of its own"
    if call == "df.write" and format_name not in ("", "delta", "noop"):
        return f"a write in the format {format_name} {ALLOW}"
    return None


def call_warning(variable: str, name: str, kind: str, mode: str) -> str | None:
    """For `variable.name(…)`. `kind` is the class of the object if it is one of ours, and `mode` is that of `open()`."""
    if kind in ("Files", "FileSystem") and name in HADOOP_WRITES:
        return f"{name}() {ALLOW}"
    if FILE_CHANGES.fullmatch(f"{variable}.{name}"):
        return f"{name}() is not taken back when the run fails, so the next run may miss its input: do it in a job that runs afterwards"
    if name in OWN_WRITES or (name == "open" and re.fullmatch("[bt+]*[wax][bt+]*", mode)):
        return f"what {name}() stores is not taken back when the run fails: keep a watermark in a Delta table"
    return None
