"""What the settings of a catalogue say about its store."""
from lake_spark.iceberg import implied_settings

CATALOG = {"spark.sql.catalog.c": "org.apache.iceberg.spark.SparkCatalog", "spark.sql.catalog.c.s3.endpoint": "http://localhost:9000"}


def test_keys_of_a_catalogue_count_for_the_bucket_of_its_warehouse():
    settings = {**CATALOG, "spark.sql.catalog.c.warehouse": "s3://gold/tables"}
    assert implied_settings(settings) == {"spark.hadoop.fs.s3a.bucket.gold.endpoint": "http://localhost:9000"}


def test_without_a_bucket_they_stay_with_the_catalogue():
    assert implied_settings(CATALOG) == {"spark.sql.catalog.c.hadoop.fs.s3a.endpoint": "http://localhost:9000"}
