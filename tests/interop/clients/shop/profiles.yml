shop:
  target: server
  outputs:
    server:
      type: postgres
      host: 127.0.0.1
      port: "{{ env_var('SHOP_PORT') | as_number }}"
      user: "{{ env_var('SHOP_USER') }}"
      password: ""
      dbname: "{{ env_var('SHOP_DATABASE') }}"
      schema: shop
      threads: 2
