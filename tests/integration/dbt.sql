-- What dbt-spark 1.11 sends with the method "session" for a seed, four models, their tests, a snapshot and the docs, without
-- what is sent twice. Statements end with two semicolons.
-- dbt seed
show databases
;;
create table shop.orders (`id` bigint,`customer` string,`amount` double,`day` date)
;;
insert into shop.orders values (cast(1.0 as bigint),cast('Ann' as string),cast(1.5 as double),cast('2026-03-01' as
date)),(cast(2.0 as bigint),cast('Bob' as string),cast('None' as double),cast('2026-03-02' as date))
;;
-- dbt run
set spark.sql.sources.partitionOverwriteMode = DYNAMIC
;;
create or replace table shop.daily using delta partitioned by (day) comment '' as select count(*) as orders, day from
shop.orders group by day
;;
select * from (select distinct customer from shop.orders) as __dbt_sbq where false limit 0
;;
create or replace view shop.names (`customer` comment 'it\'s a name') comment 'all of them' as select distinct
customer from shop.orders
;;
create or replace table shop.recent using delta tblproperties ('owner.team' = 'shop') comment '' as select id,
customer, amount, day from shop.orders
;;
describe extended shop.recent
;;
alter table shop.recent change column customer comment ''
;;
drop table if exists shop.totals
;;
select * from (select customer, sum(amount) as amount from shop.orders group by customer) as __dbt_sbq where false
limit 0
;;
select * from (select cast(null as string) as customer, cast(null as double) as amount) as __dbt_sbq where false limit
0
;;
create or replace table shop.totals using delta comment 'What each customer\'s orders are worth' as select customer,
amount from (select customer, sum(amount) as amount from shop.orders group by customer) as model_subq
;;
describe extended shop.totals
;;
alter table shop.totals change column customer comment 'who'
;;
alter table shop.totals change column amount comment ''
;;
alter table shop.totals change column customer set not null
;;
-- dbt run again
create or replace temporary view daily__dbt_tmp as select count(*) as orders, day from shop.orders group by day
;;
describe extended shop.daily
;;
insert overwrite table shop.daily partition (day) select `orders`, `day` from daily__dbt_tmp
;;
create or replace temporary view recent__dbt_tmp as select id, customer, amount, day from shop.orders where day >=
(select max(day) from shop.recent)
;;
describe extended shop.recent
;;
merge into shop.recent as DBT_INTERNAL_DEST using recent__dbt_tmp as DBT_INTERNAL_SOURCE on DBT_INTERNAL_SOURCE.id =
DBT_INTERNAL_DEST.id when matched then update set * when not matched then insert *
;;
-- dbt test
select count(*) as failures, count(*) != 0 as should_warn, count(*) != 0 as should_error from (with all_values as
(select customer as value_field, count(*) as n_records from shop.names group by customer) select * from all_values
where value_field not in ('Ann','Bob')) dbt_internal_test
;;
select count(*) as failures, count(*) != 0 as should_warn, count(*) != 0 as should_error from (select customer from
shop.totals where customer is null) dbt_internal_test
;;
select count(*) as failures, count(*) != 0 as should_warn, count(*) != 0 as should_error from (with child as (select
customer as from_field from shop.recent where customer is not null), parent as (select customer as to_field from
shop.names) select from_field from child left join parent on child.from_field = parent.to_field where parent.to_field
is null) dbt_internal_test
;;
select count(*) as failures, count(*) != 0 as should_warn, count(*) != 0 as should_error from (select customer as
unique_field, count(*) as n_records from shop.totals where customer is not null group by customer having count(*) > 1)
dbt_internal_test
;;
-- dbt snapshot
create or replace table shop.orders_snapshot using delta as select *, md5(coalesce(cast(id as string), '') || '|' ||
coalesce(cast(current_timestamp() as string), '')) as dbt_scd_id, current_timestamp() as dbt_updated_at,
current_timestamp() as dbt_valid_from, coalesce(nullif(current_timestamp(), current_timestamp()), null) as
dbt_valid_to from (select * from shop.orders) sbq
;;
select * from (select * from shop.orders) as __dbt_sbq where false limit 0
;;
describe extended shop.orders_snapshot
;;
-- the orders change before dbt snapshot runs again
update shop.orders set amount = 9 where id = 1
;;
create or replace view shop.orders_snapshot__dbt_tmp as with snapshot_query as (select * from shop.orders),
snapshotted_data as (select *, id as dbt_unique_key from shop.orders_snapshot where dbt_valid_to is null),
insertions_source_data as (select *, id as dbt_unique_key, current_timestamp() as dbt_updated_at, current_timestamp()
as dbt_valid_from, coalesce(nullif(current_timestamp(), current_timestamp()), null) as dbt_valid_to,
md5(coalesce(cast(id as string), '') || '|' || coalesce(cast(current_timestamp() as string), '')) as dbt_scd_id from
snapshot_query), updates_source_data as (select *, id as dbt_unique_key, current_timestamp() as dbt_updated_at,
current_timestamp() as dbt_valid_from, current_timestamp() as dbt_valid_to from snapshot_query), insertions as (select
'insert' as dbt_change_type, source_data.* from insertions_source_data as source_data left outer join snapshotted_data
on snapshotted_data.dbt_unique_key = source_data.dbt_unique_key where snapshotted_data.dbt_unique_key is null or
(snapshotted_data.dbt_unique_key is not null and ((snapshotted_data.`customer` != source_data.`customer` or
(((snapshotted_data.`customer` is null) and not (source_data.`customer` is null)) or ((not snapshotted_data.`customer`
is null) and (source_data.`customer` is null))) or snapshotted_data.`amount` != source_data.`amount` or
(((snapshotted_data.`amount` is null) and not (source_data.`amount` is null)) or ((not snapshotted_data.`amount` is
null) and (source_data.`amount` is null))))))), updates as (select 'update' as dbt_change_type, source_data.*,
snapshotted_data.dbt_scd_id from updates_source_data as source_data join snapshotted_data on
snapshotted_data.dbt_unique_key = source_data.dbt_unique_key where ((snapshotted_data.`customer` !=
source_data.`customer` or (((snapshotted_data.`customer` is null) and not (source_data.`customer` is null)) or ((not
snapshotted_data.`customer` is null) and (source_data.`customer` is null))) or snapshotted_data.`amount` !=
source_data.`amount` or (((snapshotted_data.`amount` is null) and not (source_data.`amount` is null)) or ((not
snapshotted_data.`amount` is null) and (source_data.`amount` is null)))))) select * from insertions union all select *
from updates
;;
describe extended shop.orders_snapshot__dbt_tmp
;;
merge into shop.orders_snapshot as DBT_INTERNAL_DEST using shop.orders_snapshot__dbt_tmp as DBT_INTERNAL_SOURCE on
DBT_INTERNAL_SOURCE.dbt_scd_id = DBT_INTERNAL_DEST.dbt_scd_id when matched and DBT_INTERNAL_DEST.dbt_valid_to is null
and DBT_INTERNAL_SOURCE.dbt_change_type in ('update', 'delete') then update set dbt_valid_to =
DBT_INTERNAL_SOURCE.dbt_valid_to when not matched and DBT_INTERNAL_SOURCE.dbt_change_type = 'insert' then insert *
;;
drop view if exists shop.orders_snapshot__dbt_tmp
;;
-- dbt docs generate
show table extended in shop like '*'
;;
