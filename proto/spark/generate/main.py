"""Prints the descriptors in Spark's Python client as one .proto file, into the folder that is the argument. With it goes the
notice that Spark's licence asks for."""
import importlib
import importlib.metadata
import pathlib
import sys
from collections.abc import Iterator

from google.protobuf.descriptor_pb2 import (
    DescriptorProto,
    EnumDescriptorProto,
    FieldDescriptorProto,
    FileDescriptorProto,
    ServiceDescriptorProto,
)

from cut import PREFIX, cut

PACKAGE = "pyspark-client"
# The service, and all that its messages have.
FILES = ["base", "catalog", "commands", "common", "expressions", "ml", "ml_common", "pipelines", "relations", "types"]
HEADER = """\
// Licensed to the Apache Software Foundation (ASF) under the Apache License, Version 2.0; NOTICE is beside this file.
// Written by proto/spark/generate/run from {client}: do not edit.
"""
SCALARS = {number: name.removeprefix("TYPE_").lower() for name, number in FieldDescriptorProto.Type.items()}


def main(folder: pathlib.Path) -> None:
    distribution = importlib.metadata.distribution(PACKAGE)
    header = HEADER.format(client=f"{PACKAGE} {distribution.version}")
    whole = FileDescriptorProto()
    for name in FILES:
        module = importlib.import_module(f"pyspark.sql.connect.proto.{name}_pb2")
        whole.MergeFromString(module.DESCRIPTOR.serialized_pb)
    cut(whole)
    (folder / "connect.proto").write_text(header + "\n".join(printed_file(whole)) + "\n")
    notice = next(file for file in distribution.files or [] if file.name == "NOTICE")
    (folder / "NOTICE").write_text(notice.read_text())


def printed_file(file: FileDescriptorProto) -> Iterator[str]:
    yield 'syntax = "proto3";'
    yield ""
    yield f"package {file.package};"
    for enum in file.enum_type:
        yield ""
        yield from printed_enum(enum)
    for message in file.message_type:
        yield ""
        yield from printed_message(message)
    for service in file.service:
        yield ""
        yield from printed_service(service)


def printed_message(message: DescriptorProto) -> Iterator[str]:
    yield f"message {message.name} {{"
    for enum in message.enum_type:
        yield from indented(printed_enum(enum))
    maps = {nested.name: nested for nested in message.nested_type if nested.options.map_entry}
    for nested in message.nested_type:
        if nested.name not in maps:
            yield from indented(printed_message(nested))
    for span in message.reserved_range:
        yield f"  reserved {span.start} to {span.end - 1};"
    printed = set()
    for field in message.field:
        if not field.HasField("oneof_index") or field.proto3_optional:
            yield f"  {printed_field(field, maps)}"
        elif field.oneof_index not in printed:
            printed.add(field.oneof_index)
            yield f"  oneof {message.oneof_decl[field.oneof_index].name} {{"
            for other in message.field:
                if other.HasField("oneof_index") and other.oneof_index == field.oneof_index:
                    yield f"    {printed_field(other, maps)}"
            yield "  }"
    yield "}"


def printed_field(field: FieldDescriptorProto, maps: dict[str, DescriptorProto]) -> str:
    entry = maps.get(field.type_name.rpartition(".")[2])
    if entry is not None and field.label == FieldDescriptorProto.LABEL_REPEATED:
        key, value = entry.field
        kind = f"map<{type_of(key)}, {type_of(value)}>"
    elif field.label == FieldDescriptorProto.LABEL_REPEATED:
        kind = f"repeated {type_of(field)}"
    elif field.proto3_optional:
        kind = f"optional {type_of(field)}"
    else:
        kind = type_of(field)
    of_bytes = next((part.type_name for part in (entry.field if entry else [field]) if has_bytes(part)), "")
    comment = f" // {of_bytes.removeprefix(PREFIX)}" if of_bytes else ""
    return f"{kind} {field.name} = {field.number};{comment}"


def has_bytes(field: FieldDescriptorProto) -> bool:
    return field.type == FieldDescriptorProto.TYPE_BYTES


def type_of(field: FieldDescriptorProto) -> str:
    return SCALARS[field.type] if has_bytes(field) else field.type_name or SCALARS[field.type]


def printed_enum(enum: EnumDescriptorProto) -> Iterator[str]:
    yield f"enum {enum.name} {{"
    for value in enum.value:
        yield f"  {value.name} = {value.number};"
    yield "}"


def printed_service(service: ServiceDescriptorProto) -> Iterator[str]:
    yield f"service {service.name} {{"
    for method in service.method:
        asked = ("stream " if method.client_streaming else "") + method.input_type
        answered = ("stream " if method.server_streaming else "") + method.output_type
        yield f"  rpc {method.name}({asked}) returns ({answered});"
    yield "}"


def indented(lines: Iterator[str]) -> Iterator[str]:
    return (f"  {line}" for line in lines)


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
