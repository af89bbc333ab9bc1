"""A short program that every client of Spark from 3.5 on can run. It writes the table that its argument names."""
import sys
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F


def main() -> None:
    spark = SparkSession.builder.getOrCreate()
    assert spark.sql("SELECT 1 AS a").collect()[0].a == 1
    people = spark.createDataFrame([(1, "Ana"), (2, "Bo")], ["id", "name"])
    orders = spark.createDataFrame([(1, 10), (1, 5), (2, 7)], "person long, amount long")
    orders.createOrReplaceTempView("amounts")
    assert spark.sql("SELECT sum(amount) FROM amounts").collect()[0][0] == 22

    totals = people.join(orders, people.id == orders.person).groupBy("name").agg(F.sum("amount").alias("amount"))
    totals.write.mode("overwrite").saveAsTable(sys.argv[1])
    written = spark.table(sys.argv[1]).where(F.col("amount") > 0).orderBy("name")
    assert written.columns == ["name", "amount"], written.columns
    frame: Any = written.toPandas()
    assert frame.values.tolist() == [["Ana", 15], ["Bo", 7]]
    written.show()
    assert spark.catalog.tableExists(sys.argv[1])
    try:
        spark.sql("SELECT * FROM nowhere.nothing")
    except AnalysisException as error:
        assert "TABLE_OR_VIEW_NOT_FOUND" in str(error), error
    else:
        sys.exit("a table that is not there was found")
    spark.stop()


if __name__ == "__main__":
    main()
