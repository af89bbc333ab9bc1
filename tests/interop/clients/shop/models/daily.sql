{{ config(materialized='incremental', incremental_strategy='merge', unique_key='day') }}
select day, count(*) as orders from {{ ref('orders') }} group by day
