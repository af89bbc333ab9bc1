"""The format of the notebooks that Databricks exports. Nothing here imports PySpark."""
import re

CELL_SEPARATOR = re.compile(r"^# COMMAND -{10}[ \t]*$", re.MULTILINE)
MAGIC_LINE = re.compile(r"^# MAGIC ?(.*)$", re.MULTILINE)
MAGIC_COMMANDS = ("python", "sql", "run", "sh", "fs", "pip", "md", "md-sandbox", "skip", "restart_python")
LANGUAGE_REMEDY = "write it in Python or SQL"
