"""The section pipelines: the steps that pipelines are made of, in Lake and beside DuckDB, Polars and Sail.

A workload reads Delta tables and writes its answer as Parquet files with Snappy. Lake runs it as the one step of a job, in one
process and on a master with two one-core workers. All engines share two CPUs.

Start-up is in no time. Every run gets new processes, also a new cluster, so nothing is in an engine's cache, and the peak of memory
is that of one workload. The clock starts when the engine is up, before it opens its tables, and stops when the answer is written:

- For Lake that is the time which the step reports. It has the planning of the query, the Delta commit and a sync of each file.
- DuckDB, Polars and Sail time the same span in their own program, after their imports and connections. They sync nothing.
- Over S3 it costs requests to open a table, so there all clocks start with the first request. That of Lake stops with its process.
- A workload of PySpark first runs over a few rows, which starts the engine's Pythons. Then the client times it.

`section` is the entry. `tables`, `answers`, `limits` and the modules `run_…` are programs, each for an environment that has its imports.
"""
