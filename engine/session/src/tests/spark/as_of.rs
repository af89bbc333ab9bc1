//! Joins with the last row before a time, of which Spark has none.

use super::*;

/// Some rows, each with what was known of its key then.
fn joined(items: &str, conditions: &str) -> String {
    format!(
        "SELECT {items} FROM VALUES (1, 10), (1, 25), (2, 5), (NULL, 9) AS l(id, day)
         ASOF JOIN VALUES (1, 30, 'c'), (1, 10, 'a'), (1, 20, 'b'), (2, 6, 'd'), (NULL, 1, 'x'), (1, NULL, 'y')
         AS f(id, day, what) {conditions} ORDER BY l.day"
    )
}

#[tokio::test]
async fn each_row_gets_the_closest_one_of_its_key_in_whatever_order_they_came() {
    let spark = Spark::new(None).await;
    for (matched, expected) in [
        ("l.day >= f.day", "5 NULL, 9 NULL, 10 a, 25 b"),
        ("f.day <= L.day", "5 NULL, 9 NULL, 10 a, 25 b"),
        ("l.day > f.day", "5 NULL, 9 NULL, 10 NULL, 25 b"),
        ("l.day <= f.day", "5 d, 9 NULL, 10 a, 25 c"),
        ("l.day < f.day", "5 d, 9 NULL, 10 b, 25 c"),
        ("l.day - 5 >= f.day", "5 NULL, 9 NULL, 10 NULL, 25 b"),
    ] {
        let query = joined("l.day, what", &format!("MATCH_CONDITION ({matched}) ON l.id = f.id"));
        assert_eq!(spark.answer(&query).await.unwrap(), expected, "{matched}");
    }
    let without_keys = joined("l.day, what", "MATCH_CONDITION (l.day >= f.day)");
    assert_eq!(spark.answer(&without_keys).await.unwrap(), "5 x, 9 d, 10 a, 25 b");
}

#[tokio::test]
async fn rows_with_one_time_match_once_and_a_star_has_the_columns_of_the_tables() {
    let spark = Spark::new(None).await;
    let twice = "SELECT count(*) AS n FROM VALUES (1, 10) AS l(id, day) ASOF JOIN VALUES (1, 9), (1, 9) AS f(id, day) \
                 MATCH_CONDITION (l.day >= f.day) ON l.id = f.id";
    assert_eq!(spark.answer(twice).await.unwrap(), "1");
    let conditions = "MATCH_CONDITION (l.day >= f.day) ON l.id = f.id WHERE l.day = 25";
    for (star, expected) in [("*", "1 25 1 20 b"), ("f.*", "1 20 b"), ("l.*", "1 25"), ("f.* EXCEPT (day)", "1 b")] {
        assert_eq!(spark.answer(&joined(star, conditions)).await.unwrap(), expected, "{star}");
    }
}

#[tokio::test]
async fn conditions_that_would_choose_other_rows_are_refused() {
    let spark = Spark::new(None).await;
    for (conditions, expected) in [
        ("MATCH_CONDITION (l.day = f.day) ON l.id = f.id", "write MATCH_CONDITION (a.time >= b.time)"),
        ("MATCH_CONDITION (l.day >= l.id) ON l.id = f.id", "write MATCH_CONDITION (a.time >= b.time)"),
        ("MATCH_CONDITION (l.day >= f.day) ON l.id = f.id AND f.what <> 'a'", "are equal columns"),
        ("MATCH_CONDITION (l.day >= f.day) USING (id)", "are equal columns"),
        ("MATCH_CONDITION (l.day >= day) ON l.id = f.id", "write f.day"),
    ] {
        let error = spark.answer(&joined("what", conditions)).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (lake_proto::ErrorClass::InvalidJob, "sql-unsupported"), "{error}");
        assert!(error.to_string().contains(expected), "{conditions}: {error}");
    }
}
