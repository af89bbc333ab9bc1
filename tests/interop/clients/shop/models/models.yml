version: 2
models:
  - name: totals
    description: What each customer's orders are worth
    config: {contract: {enforced: true}}
    columns:
      - name: customer
        data_type: text
        description: who
        constraints: [{type: not_null}]
        data_tests: [unique, not_null]
      - name: amount
        data_type: double precision
  - name: recent
    columns:
      - name: id
        data_tests: [unique]
      - name: customer
        data_tests:
          - relationships: {arguments: {to: ref('names'), field: customer}}
          - accepted_values: {arguments: {values: [Ann, Bob]}}
