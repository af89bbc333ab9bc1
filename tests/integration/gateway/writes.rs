//! Upserts, temporary tables, changed columns, CASCADE and materialized views on PostgreSQL's port. The expected rows and states are
//! those of PostgreSQL 15, where the table of an upsert has a unique index.

use super::*;

const SETUP: &str = "create schema s; create table s.t (id int, n int); insert into s.t values (1, 10), (2, 20)";

/// Runs the lines of a script on one connection. A statement that gives rows or fails has them, or its state, after ` => `.
fn run(script: &str) -> Result<Gateway> {
    let workspace = Workspace::new()?;
    fs::create_dir_all(workspace.path().join("warehouse"))?;
    let gateway = Gateway::over(workspace, &[])?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let client = gateway.connect(&mut tasks).await?;
        client.batch_execute(SETUP).await?;
        client.batch_execute("set search_path = s").await?;
        for line in script.trim().lines() {
            let (sql, expected) = line.split_once(" => ").unwrap_or((line, ""));
            let (found, message) = match client.simple_query(sql).await {
                Ok(messages) => (messages.iter().filter_map(row_text).collect::<Vec<_>>().join(" "), String::new()),
                Err(error) => (error.code().map_or("", SqlState::code).to_owned(), format!("{error:?}")),
            };
            assert_eq!(found, expected, "{sql} {message}");
        }
        anyhow::Ok(())
    })?;
    Ok(gateway)
}

fn row_text(message: &tokio_postgres::SimpleQueryMessage) -> Option<String> {
    let tokio_postgres::SimpleQueryMessage::Row(row) = message else { return None };
    Some((0..row.len()).map(|column| row.get(column).unwrap_or_default()).collect::<Vec<_>>().join("|"))
}

#[test]
fn an_upsert_updates_the_rows_with_its_keys_and_inserts_the_others() -> Result<()> {
    let gateway = run("
        insert into t values (2, 5), (3, 30) on conflict (id) do update set n = t.n + excluded.n
        insert into t as x (n, id) values (1, 1), (99, 2), (4, 4) on conflict (id) do update set n = excluded.n where excluded.n > x.n
        with v as (select 4.4 as i) insert into t select i from v on conflict (id) do update set (id, n) = (excluded.id, 0)
        select * from t order by 1 => 1|10 2|99 3|30 4|0
        insert into t (id) select id, n from t on conflict (id) do nothing => 42601")?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let client = gateway.connect(&mut tasks).await?;
        let upsert = "insert into s.t values ($1, $2) on conflict (id) do update set n = t.n + $2";
        assert_eq!(client.execute(upsert, &[&1_i32, &7_i32]).await?, 1);
        assert_eq!(client.query_one("select n from s.t where id = 1", &[]).await?.get::<_, i32>(0), 17);
        anyhow::Ok(())
    })?;
    let (_, messages) =
        gateway.psql(&["insert into s.t values (1) on conflict do nothing", "alter table s.t add primary key (id)"])?;
    assert!(messages.contains("ON CONFLICT (id)") && messages.contains("only in CREATE TABLE"), "{messages}");
    Ok(())
}

#[test]
fn an_upsert_changes_no_row_twice() -> Result<()> {
    run("
        insert into t values (3, 1), (3, 2), (null, 3), (null, 4), (1, 5), (1, 6) on conflict (id) do nothing
        insert into t values (5, 1), (5, 2) on conflict (id) do update set n = excluded.n => 21000
        insert into t values (1, 1), (1, 2) on conflict (id) do update set n = excluded.n => 21000
        insert into t values (1, 1), (1, 11) on conflict (id) do update set n = excluded.n where excluded.n > t.n
        insert into t values (2, 21), (2, 1) on conflict (id) do update set n = excluded.n where excluded.n > t.n => 21000
        insert into t values (null, 5), (null, 6) on conflict (id) do update set n = 0
        select * from t order by 1, 2 => 1|11 2|20 3|1 |3 |4 |5 |6")
    .map(drop)
}

#[test]
fn a_temporary_table_is_written_as_any_other_and_its_files_go_with_it() -> Result<()> {
    let gateway = run("
        create temp table m (id int not null, v varchar(3), j jsonb)
        insert into m values (1, 'a', '{}'), (2, 'b', null), (3, 'c', null)
        update m set v = 'x' where id = 2
        delete from m where id = 3
        create view v as select * from t; select count(*) from v => 2
        merge into m using t on m.id = t.id when matched and t.n = 10 then update set v = t.n
        alter table m add column z int, drop column j
        select * from m order by 1 => 1|10| 2|x|
        alter table m rename to m2
        truncate m2
        select count(*) from m2 => 0")?;
    let folder = gateway.workspace.path().join("warehouse/.lake/temporary");
    wait_for("the folder to be empty", DEADLINE, || fs::read_dir(&folder).ok()?.next().is_none().then_some(()))
}

#[test]
fn temporary_tables_follow_the_transaction() -> Result<()> {
    run("
        create temp table m as select 1 as i
        begin; insert into m values (2); insert into t values (3, 30)
        savepoint a; delete from m; create temp table o (i int)
        rollback to a
        select count(*) from m => 2
        select count(*) from o => 42P01
        rollback
        select count(*) from m => 1
        begin; create temp table d on commit drop as select 1 as i; insert into t select i, i from d; commit
        select * from d => 42P01
        select count(*) from t => 3")
    .map(drop)
}

#[test]
fn a_temporary_table_hides_a_table_only_from_names_without_a_schema() -> Result<()> {
    run("
        create view v as select * from t
        create temp table t (like s.t)
        insert into t values (7, 70)
        insert into s.t select * from t
        update t set n = (select count(*) from v)
        select * from t => 7|3
        drop table t
        select count(*) from t => 3
        create temp table w as select 1 as i
        create table w as select 2 as i
        select w.i, x.i from w, s.w x => 1|2")
    .map(drop)
}

#[test]
fn tables_are_made_by_into_and_like() -> Result<()> {
    run("
        select id, n * 2 as m into u from t where id = 1
        select * into temp x from u
        insert into x default values
        select * from x order by 1 => 1|20 |
        create table a (id int not null, v varchar(2) default null, x numeric(4, 1) default null::numeric)
        comment on column a.id is 'key'
        create table b (like a including all)
        insert into b values (1, 'abc') => 22001
        insert into b values (null) => 23502
        insert into b values (1, 'ab', 1.25)
        select *, col_description('b'::regclass, 1) from b => 1|ab|1.3|key
        create table c as select * from t with no data
        select count(*) from c => 0
        update t set (id, n) = (select m, id from u where u.id = t.id) where id = 1
        select * from t order by 1 => 2|20 20|1
        analyze; analyze verbose t (id), u
        analyze nope => 42P01")
    .map(drop)
}

#[test]
fn columns_are_dropped_renamed_and_converted() -> Result<()> {
    run("
        alter table t add column a text, add column b varchar(3), drop column n
        alter table t add column if not exists n int, add column if not exists a date
        update t set a = id || '0', b = 'abc'
        alter table t rename column a to z
        alter table t alter column id type numeric(5, 1), alter z set data type int using z::int + id
        alter table t alter column b type varchar(2) => 22001
        select * from t order by 1 => 1.0|11|abc| 2.0|22|abc|
        begin; alter table t add wide bigint; update t set wide = z; alter table t drop z cascade; alter table t rename wide to z
        commit
        begin; alter table t drop column z
        rollback
        select z * 1000000000 from t order by 1 => 11000000000 22000000000")
    .map(drop)
}

#[test]
fn cascade_drops_the_views_that_depend_on_a_table() -> Result<()> {
    run("
        create table u (i int)
        create view v1 as select * from t
        create materialized view m as select * from s.v1
        create view v2 as select * from m
        create view other as with t as (select 1 as i) select * from t
        create temp view own as select * from v1
        drop table t, nope => 42P01
        drop view t => 42809
        drop table if exists t, nope, u cascade
        select relname from pg_class c join pg_namespace n on n.oid = relnamespace where nspname = 's' => other
        select * from own => 42P01")
    .map(drop)
}

#[test]
fn a_materialized_view_keeps_its_rows_until_it_is_refreshed() -> Result<()> {
    run("
        create materialized view m (k) as select id, sum(n) as total from t group by id
        insert into t values (1, 5)
        select k, total from m order by 1 => 1|10 2|20
        alter materialized view m rename to m2
        comment on materialized view m2 is 'sums'
        refresh materialized view m2
        select * from m2 order by 1 => 1|15 2|20
        select relkind, obj_description(oid, 'pg_class') from pg_class where relname = 'm2' => m|sums
        select matviewname, ispopulated from pg_matviews => m2|t
        select tablename from pg_tables where schemaname = 's' => t
        delete from m2 => 42809
        drop table m2 => 42809
        refresh materialized view m2 with no data
        select * from m2 => 55000
        drop materialized view m2
        create table m2 (i int); insert into m2 values (1)")
    .map(drop)
}
