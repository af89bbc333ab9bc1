{{ config(materialized='table') }}

select customer_id, count(*) as orders, sum(amount) as amount, max(ordered_at) as last_ordered_at
from {{ ref('orders') }}
group by customer_id
