version: 2

sources:
  - name: staging
    tables:
      - name: priced_orders

models:
  - name: orders
    columns:
      - name: order_id
        data_tests: [unique, not_null]
