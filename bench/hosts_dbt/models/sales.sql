select l.*, o_custkey, o_orderdate, l_extendedprice * (1 - l_discount) as revenue
from raw.lineitem l join raw.orders on o_orderkey = l_orderkey
