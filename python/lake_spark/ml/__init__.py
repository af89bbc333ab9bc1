"""`pyspark.ml` without a JVM. PySpark's classes keep their Params, this package has the fitted models, and the engine has the rows.

`lake help pyspark-ml` prints the manual. `lake check` imports `support` without PySpark, so nothing is imported here.
"""
