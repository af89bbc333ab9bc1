"""Queries by Flight SQL, with PyArrow alone."""
import pyarrow
import pyarrow.flight

QUERY_TYPE = b"type.googleapis.com/arrow.flight.protocol.sql.CommandStatementQuery"


def query(client: pyarrow.flight.FlightClient, sql: str, options: pyarrow.flight.FlightCallOptions) -> pyarrow.Table:
    command = field(1, QUERY_TYPE) + field(2, field(1, sql.encode()))
    endpoints = client.get_flight_info(pyarrow.flight.FlightDescriptor.for_command(command), options).endpoints
    return pyarrow.concat_tables([client.do_get(endpoint.ticket, options).read_all() for endpoint in endpoints] or [pyarrow.table({})])


def field(number: int, content: bytes) -> bytes:
    """A field of Protocol Buffers with less than 16 KB."""
    return bytes([number << 3 | 2, len(content) & 0x7f | 0x80, len(content) >> 7]) + content
