"""Runs each line of its input, a statement of SQL or `py:` and an expression, and answers with a line of JSON."""
import json
import sys

from pyspark.sql import SparkSession

spark = SparkSession.builder.config(map=json.loads(sys.argv[1])).enableHiveSupport().getOrCreate()
for line in sys.stdin:
    try:
        rows = eval(line[3:]) if line.startswith("py:") else sorted((list(row) for row in spark.sql(line).collect()), key=repr)
        answer = {"rows": rows}
    except Exception as error:
        answer = {"error": str(error)}
    print("answer", json.dumps(answer, default=str), flush=True)
