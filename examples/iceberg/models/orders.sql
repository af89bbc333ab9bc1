{{ config(materialized='incremental', incremental_strategy='merge', unique_key='order_id', partition_by='days(ordered_at)') }}

select * from {{ source('staging', 'priced_orders') }}
{% if is_incremental() %}
where ordered_at > (select max(ordered_at) from {{ this }})
{% endif %}
