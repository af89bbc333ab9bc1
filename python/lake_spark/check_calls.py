"""Follows constants and Spark's objects through the syntax tree of one file. What it cannot know gives no fact.

Facts with a `message` are findings, and those with a `warning` concern runs that publish together. The gateway's rules judge
the other kinds: `setting`, `call`, `words` (of statements), and for readers and writers `format`, `table`, `option`, `path` and `url`.
"""
from __future__ import annotations

import ast
from typing import Any, NamedTuple

from lake_spark.check_java import NO_JVM, foreign_classes, java_statements, package_remedy
from lake_spark.check_members import Members, assignments, type_name
from lake_spark.check_publication import call_warning, writer_warning
from lake_spark.ml import support

# Stands in a string for a part that is computed.
UNKNOWN = "\0"
BUILDERS = {"read": "spark.read", "write": "df.write", "writeTo": "df.write", "readStream": "spark.readStream",
            "writeStream": "df.writeStream"}
FORMAT_CALLS = ("csv", "json", "parquet", "text", "orc", "xml", "jdbc")
TABLE_CALLS = ("table", "toTable", "saveAsTable", "insertInto", "create", "replace", "createOrReplace", "append", "overwrite",
               "overwritePartitions")
# Parameters of readers and writers that are no options.
PARAMETERS = ("path", "format", "schema", "mode", "partitionBy", "name", "tableName", "table", "column", "predicates", "properties",
              "outputMode", "queryName", "overwrite", "condition")
ATTRIBUTE_TYPES = {"rdd": "RDD", "sparkContext": "SparkContext", "_jsc": "JavaSparkContext", "_jsparkSession": "JavaSparkSession",
                   "_jdf": "JavaDataFrame", "dbutils": "DBUtils"}
PUBLIC_TYPES = ("SparkContext", "RDD", "DBUtils")
FRAME_CALLS = ("sql", "table", "range", "createDataFrame")
# The gateway refuses the calls of these three tables by what they send. `scripts/test reference` compares them with its answers.
STATE_REMEDY = "use udf, pandas_udf, arrow_udf, mapInPandas or applyInPandas"
REFUSED_CALLS = {"copyFromLocalToFs": "only functions of a DataFrame are run here", "registerJavaFunction": "write it in Python",
                 "registerJavaUDAF": "write it in Python", "transformWithState": STATE_REMEDY, "transformWithStateInPandas": STATE_REMEDY}
LACKING_FUNCTIONS = ("counter_diff", "current_path", "from_protobuf", "input_file_block_length", "input_file_block_start",
                     "timestamp_nanos", "to_protobuf", "try_variant_array_append", "try_variant_insert", "try_variant_set", "unix_nanos",
                     "variant_array_append", "variant_delete", "variant_insert", "variant_set", "variant_strip_nulls")
LACKING_TABLE_FUNCTIONS = ("collations", "python_worker_logs", "sql_keywords")


class Instance(NamedTuple):
    """An object of one of this package's classes, or the method that gives it."""
    kind: str


class JavaName(NamedTuple):
    name: str


class MlName(NamedTuple):
    """A module or class of pyspark.ml, or an object of that class."""
    name: str


class SqlName(NamedTuple):
    """The module pyspark.sql or a name in it, or `tvf` of a session or a name in that."""
    name: str

    def is_lacking(self) -> bool:
        owner, _, name = self.name.rpartition(".")
        return name in LACKING_TABLE_FUNCTIONS if owner == "tvf" else owner.endswith(".functions") and name in LACKING_FUNCTIONS


class Frame:
    """A data frame, or what one of its methods gives."""


class Builder(NamedTuple):
    """A reader or writer. Each option has its value and its line."""
    call: str
    options: dict[str, tuple[Any, int]]
    format: str = ""
    format_line: int = 0


class Scanner(ast.NodeVisitor):
    """Visiting an expression gives its value, or None."""

    def __init__(self, members: Members) -> None:
        self.members = members
        self.facts: list[dict[str, Any]] = []
        self.cell: int | None = None
        # Notebooks and shells define these.
        self.names: dict[str, Any] = {"sc": Instance("SparkContext"), "dbutils": Instance("DBUtils")}

    def add(self, line: int, kind: str, **fields: str | None) -> None:
        self.facts.append({"cell": self.cell, "line": line, "kind": kind, **fields})

    def refuse(self, line: int, what: str, remedy: str) -> None:
        self.add(line, "refused", message=f"{what} is not supported by Lake: {remedy}")

    def warn(self, line: int, warning: str | None) -> None:
        if warning:
            self.add(line, "publication", warning=warning)

    def visit_Import(self, node: ast.Import | ast.ImportFrom) -> None:
        for alias in node.names:
            parts = (f"{node.module}.{alias.name}" if isinstance(node, ast.ImportFrom) else alias.name).split(".")
            is_spark = parts[0] == "pyspark"
            if not getattr(node, "level", 0) and (remedy := package_remedy(parts[0])):
                self.refuse(node.lineno, parts[0], remedy)
            self.bind(alias.asname or alias.name, Instance(alias.name) if is_spark and alias.name in PUBLIC_TYPES else None)
            if parts[:2] in (["pyspark", "ml"], ["pyspark", "mllib"]):
                self.bind(alias.asname or alias.name, MlName(".".join(parts)))
                if alias.name == "*":
                    self.names.update({name: MlName(".".join([*parts[:-1], name])) for name in support.exported(parts[-2])})
            elif is_spark:
                for name in (".".join(parts[:2]), ".".join(parts[:3]), parts[-1]):
                    self.add(node.lineno, "call", name=name)
                if parts[1:2] == ["sql"]:
                    self.bind(alias.asname or alias.name, SqlName(".".join(parts)))
                if parts[-2:] == ["functions", "*"]:
                    self.names.update({name: SqlName(".".join([*parts[:-1], name])) for name in LACKING_FUNCTIONS})

    visit_ImportFrom = visit_Import

    def bind(self, name: str, value: Any) -> None:
        self.names[name] = Instance("DBUtils") if name == "dbutils" else value

    def visit_FunctionDef(self, node: ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda) -> None:
        outer = dict(self.names)
        self.generic_visit(node)
        self.names = {**outer, **{name: value for name, value in self.names.items() if name.startswith("self.")}}

    visit_AsyncFunctionDef = visit_Lambda = visit_FunctionDef

    def visit_ClassDef(self, node: ast.ClassDef) -> None:
        outer = dict(self.names)
        self.generic_visit(node)
        self.names = outer

    def visit_ListComp(self, node: ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp) -> None:
        outer = dict(self.names)
        for child in sorted(ast.iter_child_nodes(node), key=lambda child: not isinstance(child, ast.comprehension)):
            self.visit(child)
        self.names = outer

    visit_SetComp = visit_DictComp = visit_GeneratorExp = visit_ListComp

    def visit_arg(self, node: ast.arg) -> None:
        kind = type_name(node.annotation)
        self.bind(node.arg, Instance(kind) if kind in PUBLIC_TYPES else Frame() if kind == "DataFrame" else None)

    def visit_Assign(self, node: ast.Assign | ast.AnnAssign) -> None:
        whole = self.visit(node.value) if node.value else None
        for name, value in assignments(node):
            self.bind(name, whole if value is node.value else None)

    visit_AnnAssign = visit_Assign

    def visit_Name(self, node: ast.Name) -> Any:
        if not isinstance(node.ctx, ast.Load):
            self.bind(node.id, None)
        value = self.names.get(node.id)
        return Frame() if value is None and node.id == "df" else value

    def visit_Constant(self, node: ast.Constant) -> str | None:
        return None if node.value is None else str(node.value)

    def visit_JoinedStr(self, node: ast.JoinedStr) -> str:
        return "".join(text(self.visit(part.value if isinstance(part, ast.FormattedValue) else part)) for part in node.values)

    def visit_BinOp(self, node: ast.BinOp) -> str:
        left, right = text(self.visit(node.left)), text(self.visit(node.right))
        return left + (right if isinstance(node.op, ast.Add) else UNKNOWN)

    def visit_List(self, node: ast.List | ast.Tuple) -> list[Any]:
        items = [self.visit(item) for item in node.elts]
        if len(items) == 2 and not text(items[1]).startswith("spark."):
            self.setting(node.lineno, items[0], items[1])
        return items

    visit_Tuple = visit_List

    def visit_Dict(self, node: ast.Dict) -> dict[str, Any]:
        entries = {}
        for key, value in zip(node.keys, node.values):
            name = text(key and self.visit(key))
            entries[name] = self.visit(value)
            self.setting(value.lineno, name, entries[name])
        return entries

    def setting(self, line: int, key: Any, value: Any) -> None:
        if known(key) and key.startswith("spark."):
            self.add(line, "setting", name=key, value=known(value))
            for name in foreign_classes(key, known(value) or ""):
                self.refuse(line, f"the class {name}", f"{NO_JVM}, so Lake runs without it")

    def statement(self, line: int, sql: str) -> None:
        self.add(line, "words", name=sql)
        for what in java_statements(sql):
            self.refuse(line, what, f"{NO_JVM}; write the function in Python or SQL")

    def visit_Attribute(self, node: ast.Attribute) -> Any:
        return self.attribute(self.visit(node.value), node)

    def attribute(self, owner: Any, node: ast.Attribute) -> Any:
        name, variable = node.attr, node.value.id if isinstance(node.value, ast.Name) else ""
        if isinstance(owner, JavaName):
            return JavaName(f"{owner.name}.{name}".lstrip("."))
        if isinstance(owner, MlName) or (variable == "pyspark" and name in ("ml", "mllib")):
            return MlName(f"{owner.name if isinstance(owner, MlName) else variable}.{name}")
        if isinstance(owner, SqlName):
            return SqlName(f"{owner.name}.{name}")
        if name == "tvf" or (variable, name) == ("pyspark", "sql"):
            return SqlName(name if name == "tvf" else "pyspark.sql")
        if name == "dataSource" and is_session(node.value):
            self.add(node.end_lineno or node.lineno, "call", name="SparkSession.dataSource")
        if name == "_jvm" or (name == "jvm" and type_name(node.value) == "_gateway"):
            return JavaName("")
        if isinstance(owner, Instance):
            if remedy := self.members.remedy(owner.kind, name):
                self.refuse(node.end_lineno or node.lineno, f"{owner.kind}.{name}", remedy)
            return self.member(owner.kind, name)
        if variable == "pyspark":
            return Instance(name) if name in PUBLIC_TYPES else None
        if name in ATTRIBUTE_TYPES:
            return Instance(ATTRIBUTE_TYPES[name])
        return Builder(BUILDERS[name], {}) if name in BUILDERS else self.names.get(f"{variable}.{name}")

    def member(self, kind: str, name: str) -> Instance | None:
        result = self.members.classes[kind].get(name, "")
        return Instance(result) if result in self.members.classes else None

    def visit_Call(self, node: ast.Call) -> Any:
        function, line = node.func, node.func.end_lineno or node.lineno
        if isinstance(function, ast.Attribute):
            owner, name = self.visit(function.value), function.attr
            callee = self.attribute(owner, function)
        else:
            owner, name, callee = None, type_name(function), self.visit(function)
        arguments = [self.visit(argument) for argument in node.args]
        keywords: dict[str, Any] = {}
        for keyword in node.keywords:
            value = self.visit(keyword.value)
            keywords.update({keyword.arg: value} if keyword.arg else value if isinstance(value, dict) else {})
        first, second, *_ = *arguments, *keywords.values(), None, None
        if isinstance(owner, Builder):
            return self.build(owner, name, line, arguments, keywords)
        if isinstance(callee, JavaName):
            return self.call_java(callee.name, line)
        if isinstance(callee, MlName):
            return self.call_ml(callee.name, line, {name[3:4].lower() + name[4:]: first} if is_setter(name) else keywords)
        self.judge_call(line, owner, name, callee)
        variable = type_name(function.value) if isinstance(function, ast.Attribute) else ""
        self.warn(line, call_warning(variable, name, owner.kind if isinstance(owner, Instance) else "", text(keywords.get("mode", second))))
        if name in ("config", "set", "setConf", "setIfMissing"):
            self.setting(line, first, second)
        elif name in ("sql", "expr", "selectExpr", "table", "writeTo"):
            self.statement(line, text(first))
            key, _, value = text(first).strip(" \n;").partition("=")
            if key.lower().startswith("set ") and value:
                self.setting(line, key[4:].strip(), value)
        elif name in ("forPath", "isDeltaTable"):
            self.path(line, f"DeltaTable.{name}", second)
        elif isinstance(owner, Instance):
            if name == "textFile" or (owner.kind == "Files" and name in self.members.classes["Files"]):
                self.path(line, f"{name}()", first)
        elif name == "format" and isinstance(owner, str):
            return owner.partition("{")[0] + UNKNOWN
        else:
            self.add(line, "call", name=name)
            self.add(line, "words", name=name.removesuffix("By"))
        if isinstance(callee, Instance) or name == "writeTo":
            return callee
        makes_frame = name in FRAME_CALLS and isinstance(function, ast.Attribute) and is_session(function.value)
        return Frame() if makes_frame or isinstance(owner, Frame) or name == "toDF" else None

    def judge_call(self, line: int, owner: Any, name: str, callee: Any) -> None:
        if name in REFUSED_CALLS:
            self.refuse(line, f"{name}()", REFUSED_CALLS[name])
        elif isinstance(callee, SqlName) and callee.is_lacking():
            self.refuse(line, f"{callee.name}()", "there is no such SQL function")
        elif isinstance(owner, Frame):
            self.add(line, "call", name=f"DataFrame.{name}")

    def call_ml(self, name: str, line: int, params: dict[str, Any]) -> MlName | None:
        parts = name.split(".")
        if len(parts) < 4:
            return None
        if refusal := support.class_refusal(".".join(parts[:3]), parts[3]):
            self.refuse(line, *refusal)
        if parts[3] not in support.HONOURED or not all(member.startswith("set") for member in parts[4:]):
            return None
        for key, value in params.items():
            if known(key) and (refusal := support.param_refusal(parts[3], key, known(value))):
                self.refuse(line, *refusal)
        return MlName(".".join(parts[:4]))

    def call_java(self, name: str, line: int) -> Instance | None:
        for qualified, kind in self.members.java_classes.items():
            # java_import() gives a class its short name.
            for spelling in (qualified, qualified.rpartition(".")[2]):
                if name == spelling:
                    return Instance(kind)
                member = name.removeprefix(f"{spelling}.")
                if member != name and member.partition(".")[0] in self.members.classes[kind]:
                    return self.member(kind, member)
        self.refuse(line, f"_jvm.{name}", next(remedy for start, remedy in self.members.java_remedies.items() if name.startswith(start)))
        return None

    def build(self, builder: Builder, name: str, line: int, arguments: list[Any], keywords: dict[str, Any]) -> Builder | Frame | None:
        first, second, *_ = *arguments, *keywords.values(), None, None
        if name in ("format", "using"):
            return builder._replace(format=text(first).lower(), format_line=line)
        if name in ("option", "options"):
            given = keywords if name == "options" else {text(first): second}
            return builder._replace(options={**builder.options, **{key: (value, line) for key, value in given.items()}})
        if name in ("foreachBatch", "foreach"):
            return builder._replace(format=name.lower(), format_line=line)
        if name == "changes":
            self.add(line, "call", name="DataFrameReader.changes")
            return Frame()
        if name not in (*FORMAT_CALLS, *TABLE_CALLS, "load", "save", "start"):
            return builder
        if name in FORMAT_CALLS or "format" in keywords or (len(arguments) > 1 and name != "insertInto"):
            chosen = name if name in FORMAT_CALLS else text(keywords.get("format", second))
            builder = builder._replace(format=chosen.lower(), format_line=line)
        given = {key: value for key, value in keywords.items() if key not in PARAMETERS}
        if isinstance(keywords.get("properties"), dict):
            given.update(keywords["properties"])
        if name == "jdbc":
            given.setdefault("url", first)
        elif name in TABLE_CALLS:
            self.add(line, "words", name=text(first))
        else:
            self.path(line, builder.call, arguments[0] if arguments else keywords.get("path"))
        options = {**builder.options, **{key: (value, line) for key, value in given.items()}}
        self.warn(line, writer_warning(builder.call, known(builder.format) or ""))
        self.finish(builder._replace(options=options), is_table=name in TABLE_CALLS)
        return Frame() if builder.call.startswith("spark.read") else None

    def finish(self, builder: Builder, is_table: bool) -> None:
        call, chosen = builder.call, known(builder.format)
        if chosen and (not is_table or call == "df.write"):
            self.add(builder.format_line, "table" if is_table else "format", call=call, format=chosen)
        for key, (value, line) in builder.options.items():
            if key.lower() == "path":
                self.path(line, call, value)
            elif key.lower() == "url" and chosen == "jdbc":
                self.add(line, "url", name=text(value))
            elif known(key) and (chosen or is_table):
                self.add(line, "option", call=call, format="delta" if is_table else chosen, name=key, value=known(value))

    def path(self, line: int, call: str, value: Any) -> None:
        for path in value if isinstance(value, list) else [value]:
            if start := text(path).partition(UNKNOWN)[0]:
                self.add(line, "path", call=call, name=start)


def is_session(node: ast.expr) -> bool:
    """By its name, because most programs get their session from another file."""
    return type_name(node).lower().endswith(("spark", "session"))


def is_setter(name: str) -> bool:
    return name.startswith("set") and name not in ("set", "setParams")


def text(value: Any) -> str:
    return value if isinstance(value, str) else UNKNOWN


def known(value: Any) -> str | None:
    return None if UNKNOWN in text(value) else text(value)
