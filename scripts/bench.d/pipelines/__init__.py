"""The section pipelines: the steps that pipelines are made of, in Lake and beside DuckDB, Polars and Sail.

A workload reads Delta tables and writes its answer as Parquet files with Snappy. Lake runs it as the one step of a job, in one
process and on a master with two one-core workers. The peers have two threads.

Start-up is in no time. Every run gets new processes, also a new cluster, so nothing is in an engine's cache, and the peak of memory
is that of one workload. The clock starts when the engine is up and knows its tables, and stops when the answer is on the disk:

- For Lake that is the time which the step reports. It has the planning of the query and the Delta commit.
- DuckDB, Polars and Sail time the same span in their own program, after their imports and connections.
- Over S3 it costs requests to open a table, so there both clocks start with the first request. That of Lake stops with the job.
- A function in Python first runs over a few rows, which starts the engine's Pythons. Then a client times one query.

`section` is the entry. `tables`, `answers` and the modules `run_…` are programs, each for an environment that has its imports.
"""
