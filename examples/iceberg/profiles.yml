lake:
  target: lake
  outputs:
    lake:
      type: spark
      method: session
      host: unused
      schema: reports
      server_side_parameters:
        spark.remote: "{{ env_var('SPARK_REMOTE', 'sc://localhost:15002') }}"
