"""What a user of Spark types into the search, and the page that must come first."""

QUESTIONS = {
    "time travel": "guides/older-versions",
    "schema evolution": "guides/columns",
    "upsert": "guides/merge",
    "SCD type 2": "guides/history",
    "CDC from postgres": "guides/postgres",
    "compaction of small files": "guides/tables",
    "how do I migrate from Spark": "tutorials/move-from-spark",
    "spark-submit options": "guides/pyspark",
    "out of memory": "guides/troubleshooting",
    "executor memory and cores": "guides/sizing",
    "structured streaming checkpoint": "guides/pyspark-streams",
    "read from kafka": "guides/kafka",
    "JDBC connection": "guides/clients",
    "spark connect": "guides/spark-connect",
    "Auto Loader": "guides/new-rows",
    "delta live tables expectations": "guides/quality",
    "backfill": "guides/load-by-day",
    "does it run on Windows or macOS": "platforms",
    "which SQL functions are supported": "reference/functions",
    "run a job every day with cron": "guides/schedule",
}
