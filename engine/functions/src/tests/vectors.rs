use super::{answer, check, check_errors, session};

#[tokio::test]
async fn vectors_are_compared_and_measured() {
    check(
        "UTC",
        &[
            ("vector_inner_product", &["[1, 2, 3]", "[4, 5, 6]"], "32.0"),
            ("vector_l2_distance", &["[1, 2]", "[4, 6]"], "5.0"),
            ("vector_cosine_similarity", &["[1, 0]", "[2, 0]"], "1.0"),
            ("vector_cosine_similarity", &["[1, 0]", "[0, 0]"], "NULL"),
            ("vector_inner_product", &["[1, NULL]", "[4, 5]"], "NULL"),
            ("vector_norm", &["[3, 4]"], "5.0"),
            ("vector_norm", &["[3, -4]", "1"], "7.0"),
            ("vector_normalize", &["[3, 4]"], "[0.6, 0.8]"),
            ("vector_normalize", &["[0, 0]"], "NULL"),
        ],
    )
    .await;
    check_errors(&[
        ("vector_inner_product([1], [1, 2])", "1 and 2 numbers"),
        ("vector_norm([1], 3)", "1, 2 or infinity"),
        ("vector_norm(['a'])", "an array of numbers"),
    ])
    .await;
}

#[tokio::test]
async fn vectors_are_added_up_number_by_number() {
    let session = session("UTC");
    for (call, expected) in [("vector_sum(v)", "[4.0, 6.0]"), ("vector_avg(v)", "[2.0, 3.0]")] {
        let query = format!("SELECT {call} AS v FROM (VALUES ([1.0, 2.0]), ([3.0, 4.0]), (NULL)) AS t(v)");
        assert_eq!(answer(&session, &query).await, expected, "{call}");
    }
    assert_eq!(answer(&session, "SELECT vector_sum(v) AS v FROM (VALUES ([1.0])) AS t(v) WHERE false").await, "NULL");
}
