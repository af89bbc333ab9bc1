snapshots:
  - name: orders_snapshot
    relation: ref('orders')
    config: {unique_key: id, strategy: check, check_cols: [amount]}
