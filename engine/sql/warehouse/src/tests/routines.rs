//! Who sees the variables of a script, and what a stored function may read.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_function_reads_only_what_its_caller_and_its_owner_may() {
    let client = client(Language::Spark).await.with_sales().await;
    let bob = client.warehouse.session_of(caller(User::Named("bob".to_owned())), Language::Spark).unwrap();
    for text in [
        "GRANT CREATE ON SCHEMA gold TO bob",
        "GRANT SELECT ON gold.sales TO bob",
        "CREATE FUNCTION gold.sold() RETURN SELECT count(*) FROM gold.sales",
    ] {
        client.run(text).await;
    }
    run(&bob, "CREATE FUNCTION gold.his() RETURN gold.sold() + 1").await.unwrap();
    assert_eq!(client.run("SELECT gold.his()").await, ["3"]);
    client.run("REVOKE SELECT ON gold.sales FROM bob").await;
    assert_eq!(client.error("SELECT gold.his()").await.code(), "no-right");
    for text in [
        "SELECT gold.sold()",
        "DROP FUNCTION gold.sold",
        "CREATE OR REPLACE FUNCTION gold.sold() RETURN 0",
        "CREATE FUNCTION elsewhere() RETURN 0",
    ] {
        assert_eq!(run(&bob, text).await.unwrap_err().code(), "no-right", "{text}");
    }
    run(&bob, "DROP FUNCTION gold.his").await.unwrap();
    client.run("DROP SCHEMA gold CASCADE").await;
    assert!(client.run("SHOW USER FUNCTIONS IN gold").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn two_scripts_of_one_session_have_their_own_variables() {
    let client = client(Language::Spark).await;
    let [one, other] = [1, 10].map(|start| format!("BEGIN DECLARE n = {start}; SET n = n + 1; SELECT n; END"));
    let (one, other) = tokio::join!(client.session.run_script(&one), client.session.run_script(&other));
    assert_eq!(answer(one.unwrap()).await.unwrap(), ["2"]);
    assert_eq!(answer(other.unwrap()).await.unwrap(), ["11"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn functions_that_users_call_are_listed_and_described_and_internal_ones_are_not() {
    let client = client(Language::Spark).await;
    let listed = client.run("SHOW FUNCTIONS").await;
    for name in ["abs", "cast", "current_user", "from_avro", "grouping_id", "reflect", "try_divide", "variant_explode"]
    {
        assert!(listed.iter().any(|own| own == name), "{name}");
        assert_eq!(client.run(&format!("DESCRIBE FUNCTION `{name}`")).await, [format!("Function: {name}")]);
    }
    for name in ["spark_concat", "with_field"] {
        assert!(!listed.iter().any(|own| own == name), "{name}");
        assert!(client.error(&format!("DESCRIBE FUNCTION {name}")).await.to_string().contains("ROUTINE_NOT_FOUND"));
    }
    for name in ["is_member", "with_field"] {
        let error = client.error(&format!("CREATE TEMPORARY FUNCTION {name}(a INT) RETURN a")).await;
        assert!(error.to_string().contains("ROUTINE_ALREADY_EXISTS"), "{error}");
    }
    assert!(client.run("SHOW USER FUNCTIONS").await.is_empty());
    assert_eq!(client.run("SELECT from_avro(X'0e', '\"int\"')").await, ["7"]);
}
