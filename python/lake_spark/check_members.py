"""The members and remedies of this package's classes. They are read from its source, because importing them needs PySpark."""
from __future__ import annotations

import ast
import pathlib
from types import SimpleNamespace
from typing import Any

MODULES = ("errors", "rdd", "context", "dbutils", "hadoop", "hadoop_files", "hadoop_path", "log4j", "jvm")


class Members:
    """`classes` has the members of each class, with the name of the type that they give, if the source says it."""

    def __init__(self) -> None:
        self.classes: dict[str, dict[str, str]] = {}
        self.remedies: dict[str, SimpleNamespace] = {}
        self.java_classes: dict[str, str] = {}
        self.java_remedies: dict[str, str] = {}
        for module in MODULES:
            for node in ast.parse(pathlib.Path(__file__).with_name(f"{module}.py").read_bytes()).body:
                if isinstance(node, ast.ClassDef):
                    self.add_class(node)
                for name, value in assignments(node):
                    if name == "CLASSES" and isinstance(value, ast.Dict):
                        self.java_classes = {ast.literal_eval(key): type_name(kind) for key, kind in zip(value.keys, value.values) if key}
                    elif type_name(value) == "SimpleNamespace" and isinstance(value, ast.Call):
                        self.classes[name] = {keyword.arg: "" for keyword in value.keywords if keyword.arg}
                    elif name == "ALTERNATIVES":
                        self.java_remedies = self.evaluate(value)

    def add_class(self, node: ast.ClassDef) -> None:
        base = type_name(node.bases[0]) if node.bases else ""
        members = self.classes[node.name] = dict(self.classes.get(base, {}))
        remedies = dict(vars(self.remedies[base])) if base in self.remedies else {}
        for statement in node.body:
            if isinstance(statement, ast.FunctionDef):
                members[statement.name] = type_name(statement.returns)
            for name, value in assignments(statement):
                members[name] = members.get(type_name(value), "")
                if name in ("_remedy", "_alternatives"):
                    remedies[name] = self.evaluate(value)
        for inner in ast.walk(node):
            members.update({name.removeprefix("self."): type_name(value) for name, value in assignments(inner) if name.startswith("self.")})
        if remedies:
            self.remedies[node.name] = SimpleNamespace(**remedies)

    def evaluate(self, table: ast.expr) -> Any:
        """Only for this package's own tables."""
        return eval(ast.unparse(table), dict(self.remedies))

    def remedy(self, kind: str, name: str) -> str | None:
        """None unless the class refuses the attribute."""
        if kind not in self.remedies or name in self.classes[kind] or name.startswith("__"):
            return None
        return str(self.remedies[kind]._alternatives.get(name, self.remedies[kind]._remedy))


def assignments(node: ast.AST) -> list[tuple[str, ast.expr]]:
    """The targets of a statement, each with its value."""
    if not isinstance(node, (ast.Assign, ast.AnnAssign)) or node.value is None:
        return []
    pairs: list[tuple[str, ast.expr]] = []
    for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
        if isinstance(target, ast.Tuple):
            values = node.value.elts if isinstance(node.value, ast.Tuple) else [ast.Constant(None) for _ in target.elts]
            pairs.extend(zip(map(ast.unparse, target.elts), values))
        else:
            pairs.append((ast.unparse(target), node.value))
    return pairs


def type_name(node: ast.expr | None) -> str:
    """`RDD` for `rdd.RDD[int]` and for `RDD(…)`."""
    return ast.unparse(node).partition("(")[0].partition("[")[0].rpartition(".")[2].strip("'") if node else ""
