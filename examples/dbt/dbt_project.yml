name: sales
version: "1.0"
config-version: 2
profile: lake
model-paths: [models]
seed-paths: [seeds]
snapshot-paths: [snapshots]
models:
  +file_format: delta
seeds:
  +file_format: delta
snapshots:
  +file_format: delta
flags:
  send_anonymous_usage_stats: false
