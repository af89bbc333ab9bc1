"""A session that goes on over two restarts of its gateway. It prints `restart` for each, and waits for a line."""
import sys

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession


def main() -> None:
    spark = SparkSession.builder.getOrCreate()
    spark.conf.set("my.day", "monday")
    spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    spark.createDataFrame([(1,), (2,), (4,)], ["id"]).createOrReplaceTempView("ids")
    spark.sql("CREATE TEMPORARY VIEW few AS SELECT id FROM ids WHERE id > 1")
    few = spark.table("few")
    restart()
    assert few.count() == 2
    assert spark.conf.get("my.day") == "monday"
    assert spark.sql("SELECT hour(timestamp_seconds(0))").collect()[0][0] == 9

    spark.sql("CREATE TEMPORARY TABLE scratch AS SELECT 1 AS a")
    spark.catalog.setCurrentDatabase("bronze")
    restart()
    try:
        spark.table("orders").count()
    except PySparkException as error:
        assert "without the temporary table scratch" in str(error), error
    else:
        sys.exit("the client did not learn that its temporary table is lost")
    assert spark.catalog.currentDatabase() == "bronze"
    assert spark.table("orders").count() > 0
    spark.stop()


def restart() -> None:
    print("restart", flush=True)
    sys.stdin.readline()


if __name__ == "__main__":
    main()
