"""What the tests of streams share."""
import os
import pathlib
import time

DEADLINE_SECONDS = 60


def put(path, text):
    """Makes a file appear at once."""
    path = pathlib.Path(path)
    path.parent.mkdir(parents=True, exist_ok=True)
    (path.parent / "_new").write_text(text)
    os.rename(path.parent / "_new", path)


def rows(frame):
    return sorted((tuple(row) for row in frame.collect()), key=repr)


def drain(frame, checkpoint="checkpoint", mode="append", **trigger):
    """The number and the rows of each batch up to what there is now."""
    seen = []
    writer = frame.writeStream.outputMode(mode).option("checkpointLocation", checkpoint)
    query = writer.foreachBatch(lambda batch, number: seen.append((number, rows(batch)))).trigger(**trigger or {"availableNow": True}).start()
    assert query.awaitTermination(DEADLINE_SECONDS)
    return seen


def wait_until(condition):
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)
