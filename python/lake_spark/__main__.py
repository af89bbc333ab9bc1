"""`python -m lake_spark job.py args…`"""
from lake_spark.program import main

main()
