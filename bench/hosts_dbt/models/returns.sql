{{ config(materialized='incremental', incremental_strategy='merge', unique_key=['l_orderkey', 'l_linenumber']) }}
select * from {{ ref('sales') }} where l_returnflag = 'R'
{% if is_incremental() %} and o_orderdate >= date '1995-01-01' {% endif %}
