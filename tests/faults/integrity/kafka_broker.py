"""A broker with the topic `t` of one partition, for logs that no producer can write. By the protocol guide of Kafka."""
import dataclasses
import socketserver
import threading
import zlib
from struct import pack, unpack_from

FETCH, LIST_OFFSETS, METADATA, API_VERSIONS, END_OF_EPOCH = 1, 2, 3, 18, 23
VERSIONS = {FETCH: 4, LIST_OFFSETS: 2, METADATA: 7, API_VERSIONS: 0, END_OF_EPOCH: 2}
# No throttling, one topic, one partition.
PREFIX = pack(">iih1si", 0, 1, 1, b"t", 1)
PRODUCED_MS = 1_000_000_000_000


@dataclasses.dataclass
class Batch:
    offset: int
    end: int
    epoch: int
    time_ms: int
    content: bytes


class Broker(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        self.port = self.server_address[1]
        self.batches: list[Batch] = []
        # -1: the broker has no leader epochs.
        self.epoch = 0
        self.may_read = self.may_describe = True
        # Where an answer is cut, unless that is within its first batch.
        self.max_bytes = 2**30
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    @property
    def end(self) -> int:
        return self.batches[-1].end if self.batches else 0

    def append(self, *values: bytes, key: bytes = b"k", header: tuple[bytes, ...] = (), stored_ms: int = 0, compacted: int = 0) -> None:
        """`stored_ms` is the LogAppendTime. `compacted` offsets without records follow the values."""
        tail = zigzag(len(header) // 2) + b"".join(map(field, header))
        records = b"".join(field(b"\0\0" + zigzag(at) + field(key) + field(value) + tail) for at, value in enumerate(values))
        count, time_ms = len(values) + compacted, stored_ms or PRODUCED_MS
        checked = pack(">hiqqqhii", 8 * bool(stored_ms), count - 1, PRODUCED_MS, time_ms, -1, -1, -1, len(values)) + records
        content = pack(">ibI", self.epoch, 2, castagnoli(checked)) + checked
        self.batches.append(Batch(self.end, self.end + count, self.epoch, time_ms, content))

    def append_legacy(self, message: bytes, count: int = 1) -> None:
        """A compressed message has the offset of the last of its `count` records."""
        self.batches.append(Batch(self.end + count - 1, self.end + count, self.epoch, PRODUCED_MS, message))

    def respond(self, api: int, version: int, request: bytes) -> bytes:
        if api == API_VERSIONS:
            return pack(">hi", 35 * bool(version), len(VERSIONS)) + b"".join(pack(">3h", key, v, v) for key, v in VERSIONS.items())
        if api == METADATA:
            brokers = pack(">iiih9sihhi", 0, 1, 1, 9, b"127.0.0.1", self.port, -1, -1, 1)
            if not self.may_describe:
                return brokers + pack(">ihh1s?i", 1, 29, 1, b"t", False, 0)
            return brokers + pack(">ihh1s?ih8i", 1, 0, 1, b"t", False, 1, 0, 0, 1, self.epoch, 1, 1, 1, 1, 0)
        if api == END_OF_EPOCH:
            [epoch] = unpack_from(">i", request, -4)
            return PREFIX + pack(">hiiq", 0, 0, epoch, next((b.offset for b in self.batches if b.epoch > epoch), self.end))
        if api == LIST_OFFSETS:
            [time_ms] = unpack_from(">q", request, -8)
            found = next(((b.time_ms, b.offset) for b in self.batches if b.time_ms >= time_ms), (-1, -1))
            return PREFIX + pack(">ihqq", 0, 0, *{-1: (-1, self.end), -2: (-1, 0)}.get(time_ms, found))
        [offset] = unpack_from(">q", request, -12)
        log = b"".join(pack(">qi", b.offset, len(b.content)) + b.content for b in self.batches if b.end > offset and self.may_read)
        log = log[:max(self.max_bytes, 12 + int.from_bytes(log[8:12], "big"))]
        return PREFIX + pack(">ihqqii", 0, 0 if self.may_read else 29, self.end, self.end, 0, len(log)) + log


class Connection(socketserver.StreamRequestHandler):
    server: Broker

    def handle(self) -> None:
        while request := self.rfile.read(int.from_bytes(self.rfile.read(4), "big")):
            api, version = unpack_from(">hh", request)
            response = request[4:8] + self.server.respond(api, version, request)
            self.wfile.write(pack(">i", len(response)) + response)


def legacy(magic: int, value: bytes, codec: int = 0) -> bytes:
    """A message of format 0 or 1."""
    checked = bytes([magic, codec]) + pack(">q", PRODUCED_MS) * magic + pack(">ii", -1, len(value)) + value
    return pack(">I", zlib.crc32(checked)) + checked


def zigzag(number: int) -> bytes:
    """A number that is not negative, as records and Avro have it."""
    shifts = range(0, number.bit_length() + 1, 7)
    return bytes((2 * number >> shift) & 127 | 128 * (shift != shifts[-1]) for shift in shifts)


def field(content: bytes) -> bytes:
    return zigzag(len(content)) + content


def castagnoli(content: bytes) -> int:
    state = 2**32 - 1
    for byte in content:
        state ^= byte
        for _ in range(8):
            state = state >> 1 ^ 0x82F63B78 * (state & 1)
    return 2**32 - 1 - state
