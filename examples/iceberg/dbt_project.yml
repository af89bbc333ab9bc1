name: iceberg_sales
version: "1.0"
config-version: 2
profile: lake
model-paths: [models]
snapshot-paths: [snapshots]
models:
  +file_format: iceberg
snapshots:
  +file_format: iceberg
flags:
  send_anonymous_usage_stats: false
