select l_orderkey, o_custkey, o_orderdate, count(*) as lines, sum(revenue) as revenue
from {{ ref('sales') }} group by 1, 2, 3
