"""What the settings of Iceberg's catalogs say about the warehouse and its stores."""
from __future__ import annotations

import os
import re

CATALOG_KEY = re.compile(r"(spark\.sql\.catalog\.[^.]+)\.(.+)")
# The keys of Iceberg's S3FileIO, as Hadoop has them after fs.s3a.
S3_KEYS = {"s3.endpoint": "endpoint", "s3.access-key-id": "access.key", "s3.secret-access-key": "secret.key",
           "s3.session-token": "session.token", "s3.path-style-access": "path.style.access", "client.region": "endpoint.region"}


def implied_settings(settings: dict[str, str]) -> dict[str, str]:
    """The keys of a catalog's store as Hadoop's, the variables of `env:NAME`, and the folder of a default Hadoop catalog as the warehouse."""
    implied = {}
    for key, value in settings.items():
        if not (match := CATALOG_KEY.fullmatch(key)) or not settings.get(match[1], "").startswith("org.apache.iceberg."):
            continue
        if value.startswith("env:") and value[len("env:"):] in os.environ:
            value = implied[key] = os.environ[value[len("env:"):]]
        name = match[2][len("hadoop.fs.s3a."):] if match[2].startswith("hadoop.fs.s3a.") else S3_KEYS.get(match[2])
        bucket = re.match(r"s3a?://([^/]+)", settings.get(f"{match[1]}.warehouse", ""))
        if name and bucket and not name.startswith("bucket."):
            implied[f"spark.hadoop.fs.s3a.bucket.{bucket[1]}.{name}"] = value
        elif name and not name.startswith("bucket."):
            # The gateway gives these to the bucket of each table that it loads from the catalog.
            implied[f"{match[1]}.hadoop.fs.s3a.{name}"] = value
        elif name and f"spark.hadoop.fs.s3a.{name}" not in settings:
            implied[f"spark.hadoop.fs.s3a.{name}"] = value
    default = f"spark.sql.catalog.{settings.get('spark.sql.defaultCatalog', '')}"
    is_hadoop = settings.get(f"{default}.type", "").lower() == "hadoop" or settings.get(f"{default}.catalog-impl", "").endswith(".HadoopCatalog")
    if is_hadoop and default != "spark.sql.catalog.spark_catalog" and f"{default}.warehouse" in settings:
        implied["spark.sql.warehouse.dir"] = settings[f"{default}.warehouse"]
    return implied
