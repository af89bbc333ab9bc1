{% snapshot customer_history %}
{{ config(target_schema='archive', unique_key='customer_id', strategy='timestamp', updated_at='last_ordered_at') }}

select * from {{ ref('customer_sales') }}

{% endsnapshot %}
