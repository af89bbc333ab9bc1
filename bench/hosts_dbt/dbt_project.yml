name: hosts
profile: hosts
flags:
  send_anonymous_usage_stats: false
models:
  +materialized: table
