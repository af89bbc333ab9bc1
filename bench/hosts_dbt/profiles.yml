hosts:
  target: lake
  outputs:
    lake:
      type: postgres
      host: 127.0.0.1
      port: "{{ env_var('LAKE_PORT') | as_number }}"
      user: bench
      password: ""
      dbname: lake
      schema: marts
      threads: 4
