"""Chooses the messages that the gateway reads and writes, and takes the cycles out of them.

Spark's messages contain each other in many ways, and the compiler needs minutes to find out whether a value with one of them can
go to another thread. So a field has the bytes of its message when that is in APART or not in READ: both are the same on the
wire."""
from collections.abc import Iterable, Iterator, MutableSequence
from fnmatch import fnmatchcase

from google.protobuf.descriptor_pb2 import DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto

PREFIX = ".spark.connect."
# Messages that can be within others of their kind. Each is decoded on its own.
APART = ["Command", "DataType", "Expression", "Expression.Literal", "Plan", "Relation"]
# Other messages that the gateway reads or writes.
READ = [
    # The service.
    "*Request", "*Response", "AddArtifactsRequest.*", "AddArtifactsResponse.*", "AnalyzePlanRequest.*", "AnalyzePlanResponse.*",
    "ArtifactStatusesResponse.*", "ConfigRequest.*", "ExecutePlanRequest.*", "ExecutePlanResponse.ArrowBatch",
    "ExecutePlanResponse.ObservedMetrics", "ExecutePlanResponse.ResultComplete", "ExecutePlanResponse.SqlCommandResult",
    "KeyValue", "ReattachOptions", "ReleaseExecuteRequest.*", "UserContext",
    # Commands and data frames.
    "Aggregate", "Aggregate.GroupingSets", "Aggregate.Pivot", "CachedRemoteRelation", "CheckpointCommand",
    "CheckpointCommandResult", "ChunkedCachedLocalRelation", "CollectMetrics", "CreateDataFrameViewCommand", "Deduplicate", "Drop",
    "Filter", "Hint", "HtmlString", "Join", "LateralJoin", "Limit", "LocalRelation", "MergeAction", "MergeAction.Assignment",
    "MergeIntoTableCommand", "NADrop", "NAFill", "NAReplace", "NAReplace.Replacement", "Offset", "Project", "Range", "Read",
    "Read.DataSource", "Read.NamedTable", "RelationCommon", "RemoveCachedRemoteRelationCommand", "Repartition",
    "GroupMap", "MapPartitions", "RepartitionByExpression", "SQL", "Sample",
    "SetOperation", "ShowString", "Sort", "SqlCommand", "StatApproxQuantile", "StatCorr", "StatCov", "StatCrosstab", "StatDescribe",
    "StatFreqItems", "StatSampleBy", "StatSampleBy.Fraction", "StatSummary", "SubqueryAlias", "Tail", "ToDF", "ToSchema",
    "Transpose", "UnresolvedTableValuedFunction", "Unpivot", "Unpivot.Values", "WithColumns", "WithColumnsRenamed",
    "WithColumnsRenamed.Rename", "WithRelations", "WithWatermark", "WriteOperation", "WriteOperation.SaveTable",
    "WriteOperationV2",
    # Expressions and types.
    "Bools", "CallFunction", "CommonInlineUserDefinedFunction", "DataType.*", "Doubles", "Expression.Alias", "Expression.Cast",
    "Expression.ExpressionString", "Expression.LambdaFunction", "Expression.Literal.Array", "Expression.Literal.CalendarInterval",
    "Expression.Literal.Decimal", "Expression.Literal.Map", "Expression.Literal.SpecializedArray", "Expression.Literal.Struct",
    "Expression.Literal.Time", "Expression.SortOrder", "Expression.UnresolvedAttribute", "Expression.UnresolvedExtractValue",
    "Expression.UnresolvedFunction", "Expression.UnresolvedNamedLambdaVariable", "Expression.UnresolvedRegex",
    "Expression.UnresolvedStar", "Expression.UpdateFields", "Expression.Window", "Expression.Window.*", "Floats", "Ints", "Longs",
    "NamedArgumentExpression", "PythonUDF", "Strings", "SubqueryExpression", "SubqueryExpression.*",
    # Pipelines.
    "PipelineCommand", "PipelineCommand.CreateDataflowGraph", "PipelineCommand.DefineFlow",
    "PipelineCommand.DefineFlow.AutoCdcFlowDetails", "PipelineCommand.DefineFlow.WriteRelationFlowDetails",
    "PipelineCommand.DefineOutput",
    "PipelineCommand.DefineOutput.TableDetails", "PipelineCommand.DefineSqlGraphElements", "PipelineCommand.StartRun",
    "PipelineCommandResult", "PipelineCommandResult.CreateDataflowGraphResult", "PipelineEvent", "PipelineEventResult",
    # Queries that go on with what is new.
    "StreamingQueryCommand", "StreamingQueryCommand.AwaitTerminationCommand", "StreamingQueryCommandResult",
    "StreamingQueryCommandResult.*", "StreamingQueryInstanceId", "StreamingQueryManagerCommand",
    "StreamingQueryManagerCommand.AwaitAnyTerminationCommand", "StreamingQueryManagerCommandResult",
    "StreamingQueryManagerCommandResult.ActiveResult", "StreamingQueryManagerCommandResult.AwaitAnyTerminationResult",
    "StreamingQueryManagerCommandResult.StreamingQueryInstance", "WriteStreamOperationStart", "WriteStreamOperationStartResult",
    # The catalogue.
    "CacheTable", "Catalog", "CreateDatabase", "CreateTable", "DatabaseExists", "DropDatabase", "DropGlobalTempView",
    "DropTable", "DropTempView", "DropView", "FunctionExists", "GetCreateTableString", "GetDatabase", "GetFunction",
    "GetTable", "GetTableProperties", "IsCached", "ListCatalogs", "ListColumns", "ListDatabases", "ListFunctions",
    "ListPartitions", "ListTables", "ListViews", "SetCurrentCatalog", "SetCurrentDatabase", "TableExists", "TruncateTable",
    "UncacheTable",
]


def cut(file: FileDescriptorProto) -> None:
    """Leaves in `file` what is needed. A field that became bytes keeps the name of its message."""
    messages = dict(named(PREFIX, file.message_type))
    maps = {name for name, message in messages.items() if message.options.map_entry}
    for name, message in messages.items():
        for field in message.field:
            if field.type == FieldDescriptorProto.TYPE_MESSAGE and field.type_name not in maps and is_cut(field.type_name):
                field.type = FieldDescriptorProto.TYPE_BYTES
                # A message may be missing; so may its bytes.
                is_alone = field.label != FieldDescriptorProto.LABEL_REPEATED and not field.HasField("oneof_index")
                field.proto3_optional = field.proto3_optional or (is_alone and name not in maps)
    roots = [name for method in file.service[0].method for name in (method.input_type, method.output_type)]
    needed = reached([*roots, *(PREFIX + name for name in APART)], messages)
    refuse_cycles({name: set(parts(message)) & messages.keys() for name, message in messages.items() if name in needed})
    keep(file.message_type, PREFIX, needed)
    keep(file.enum_type, PREFIX, needed)


def is_cut(name: str) -> bool:
    short = name.removeprefix(PREFIX)
    return short in APART or not any(fnmatchcase(short, pattern) for pattern in READ)


def named(prefix: str, messages: Iterable[DescriptorProto]) -> Iterator[tuple[str, DescriptorProto]]:
    """All messages by their whole names, with those that are defined within others."""
    for message in messages:
        yield prefix + message.name, message
        yield from named(f"{prefix}{message.name}.", message.nested_type)


def parts(message: DescriptorProto) -> Iterator[str]:
    """The messages and enumerations that its fields have."""
    return (field.type_name for field in message.field if field.type_name and field.type != FieldDescriptorProto.TYPE_BYTES)


def reached(roots: list[str], messages: dict[str, DescriptorProto]) -> set[str]:
    found: set[str] = set()
    while roots:
        name = roots.pop()
        if name not in found:
            found.add(name)
            roots.extend(parts(messages[name]) if name in messages else [])
    return found


def keep(
    definitions: MutableSequence[DescriptorProto] | MutableSequence[EnumDescriptorProto], prefix: str, needed: set[str]
) -> None:
    """Removes what is not needed, but for what has something in it that is."""
    for at in reversed(range(len(definitions))):
        name = prefix + definitions[at].name
        if isinstance(definitions[at], DescriptorProto):
            keep(definitions[at].nested_type, f"{name}.", needed)
            keep(definitions[at].enum_type, f"{name}.", needed)
        if not any((other + ".").startswith(name + ".") for other in needed):
            del definitions[at]


def refuse_cycles(left: dict[str, set[str]]) -> None:
    """A message without others in it is in no cycle. Without such messages, only those remain that have or reach a cycle."""
    while leaves := {name for name, used in left.items() if not used & left.keys()}:
        left = {name: used for name, used in left.items() if name not in leaves}
    if left:
        raise SystemExit(f"these messages have cycles, or lead into one; add one of each cycle to APART: {sorted(left)}")
