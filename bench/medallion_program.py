"""The job medallion.toml as a PySpark program.

    spark-submit medallion_program.py JOB.toml CSV_FOLDER OUT_FOLDER
"""
import pathlib
import sys
import tomllib

from pyspark.sql import SparkSession
from sail import medallion

job, csv, out = sys.argv[1:]
medallion(SparkSession.builder.getOrCreate(), tomllib.loads(pathlib.Path(job).read_text()), csv, out)
