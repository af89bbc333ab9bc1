//! What tools read in PostgreSQL's catalogue: connections, owners, sizes and types.

use super::*;

/// A gateway with the administrator `root` and the users `ann` and `bob`.
fn with_users() -> Result<Gateway> {
    let workspace = Workspace::new()?;
    fs::create_dir_all(workspace.path().join("warehouse"))?;
    let lines = [user(&["root", "--admin"])?, user(&["ann"])?, user(&["bob"])?].concat();
    let users = workspace.file("users", lines)?.display().to_string();
    Gateway::over(workspace, &["--users", &users])
}

#[test]
fn a_statement_is_seen_and_cancelled_only_by_its_user_and_by_administrators() -> Result<()> {
    let gateway = with_users()?;
    let endless =
        "select count(*) from generate_series(1, 900000) a(x), generate_series(1, 900000) b(y) where (x + y) % 7 = 9";
    let mut running = gateway.psql_command("ann", "right", &[endless]);
    let running = running.env("PGAPPNAME", "report").stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
    let ask = |user: &str, items: &str| {
        gateway.psql_as(
            user,
            "right",
            &[&format!("select {items} from pg_stat_activity where application_name = 'report'")],
        )
    };
    let seen = format!("ann|active|{endless}\n");
    wait_for("the statement", DEADLINE, || {
        ask("root", "usename, state, query").ok().filter(|(rows, _)| *rows == seen)
    })?;
    assert_eq!(ask("bob", "usename, state, query, client_port")?.0, "ann||<insufficient privilege>|\n");
    for function in ["pg_cancel_backend(pid)", "pg_terminate_backend(pid)"] {
        let (rows, message) = ask("bob", function)?;
        assert!(rows.is_empty() && message.contains("another user's"), "{rows}{message}");
    }
    assert_eq!(ask("ann", "pg_cancel_backend(pid), pg_cancel_backend(-1)")?.0, "t|f\n");
    let message = String::from_utf8(running.wait_with_output()?.stderr)?;
    assert!(message.contains("canceling statement due to user request"), "{message}");
    Ok(())
}

#[test]
fn a_connection_that_waits_in_a_transaction_can_be_terminated() -> Result<()> {
    let gateway = Gateway::start(&[])?;
    Runtime::new()?.block_on(async {
        let mut tasks = JoinSet::new();
        let (idle, other) = (gateway.connect(&mut tasks).await?, gateway.connect(&mut tasks).await?);
        idle.batch_execute("begin").await?;
        let process: i32 = idle.query_one("select pg_backend_pid()", &[]).await?.get(0);
        let activity = "select state || ': ' || query from pg_stat_activity where pid = $1";
        let shown: String = other.query_one(activity, &[&process]).await?.get(0);
        assert_eq!(shown, "idle in transaction: select pg_backend_pid()");
        assert!(other.query_one("select pg_terminate_backend($1::int)", &[&process]).await?.get::<_, bool>(0));
        tokio::time::timeout(DEADLINE, tasks.join_next()).await?;
        assert!(idle.batch_execute("select 1").await.is_err());
        anyhow::Ok(())
    })
}

#[test]
fn a_table_belongs_to_its_creator_and_has_no_size_for_a_user_who_may_not_read_it() -> Result<()> {
    let gateway = with_users()?;
    gateway.psql_as("root", "right", &["create schema own", "grant create on schema own to ann"])?;
    gateway.psql_as("ann", "right", &["create table own.t as select 1 as id"])?;
    let facts = "select relowner::regrole, pg_relation_size(oid) > 0 from pg_class where relname = 't'";
    assert_eq!(gateway.psql_as("ann", "right", &[facts])?, ("ann|t\n".into(), String::new()));
    assert_eq!(gateway.psql_as("bob", "right", &[facts])?, ("ann|\n".into(), String::new()));
    Ok(())
}

#[test]
fn the_catalogue_has_the_types_and_the_answers_of_postgresql() -> Result<()> {
    let gateway = Gateway::start(&[])?;
    gateway.psql(&[
        "create table gold.typed (id uuid, body jsonb, amount numeric, tags text[])",
        "create view gold.ids as select id from gold.typed",
    ])?;
    for (query, expected) in [
        (
            "select format_type(atttypid, atttypmod) from pg_attribute where attrelid = 'gold.typed'::regclass \
             and attnum > 0 order by attnum",
            "uuid\njsonb\nnumeric\ntext[]\n",
        ),
        ("select tableowner from pg_tables where tablename = 'buckets'", "ann\n"),
        ("select oid::regclass from pg_class where relname = 'typed'", "gold.typed\n"),
        ("select typinput, typreceive <> 0 from pg_type where oid = 'int[]'::regtype", "array_in|t\n"),
        ("select table_name from information_schema.view_table_usage where view_name = 'ids'", "typed\n"),
        ("select abbrev, utc_offset, is_dst from pg_timezone_names where name = 'Asia/Tokyo'", "JST|09:00:00|f\n"),
        ("select privilege_type from aclexplode(acldefault('n', 10)) order by 1", "CREATE\nUSAGE\n"),
        ("select count(*) from pg_indexes where schemaname = 'gold'", "0\n"),
        ("set time zone interval '-08:00' hour to minute; select to_timestamp(0)", "1969-12-31 16:00:00-08\n"),
    ] {
        assert_eq!(gateway.psql(&[query])?, (expected.into(), String::new()), "{query}");
    }
    Ok(())
}
