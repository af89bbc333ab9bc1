use super::{check, check_errors, check_expressions};

const KEY: &str = "'abcdefghijklmnop12345678ABCDEFGH'";

#[tokio::test]
async fn values_are_encrypted_as_in_spark() {
    let aad = "'This is an AAD mixed into the input'";
    let expressions = [
        (
            format!("base64(aes_encrypt('Spark', {KEY}, 'GCM', 'DEFAULT', X'000000000000000000000000', {aad}))"),
            "AAAAAAAAAAAAAAAAQiYi+sTLm7KD9UcZ2nlRdYDe/PX4",
        ),
        (
            format!("base64(aes_encrypt('Spark', {KEY}, 'cbc', 'pkcs', X'00000000000000000000000000000000'))"),
            "AAAAAAAAAAAAAAAAAAAAAPSd4mWyMZ5mhvjiAPQJnfg=",
        ),
        (format!("aes_decrypt(aes_encrypt('Spark', {KEY}, 'ECB'), {KEY}, 'ECB')"), "537061726b"),
        // With a random vector before it and a tag after it.
        (format!("length(aes_encrypt('a', {KEY}))"), "29"),
    ];
    let expressions: Vec<(&str, &str)> = expressions.iter().map(|(call, answer)| (call.as_str(), *answer)).collect();
    check_expressions(&expressions).await;
}

#[tokio::test]
async fn encrypted_values_are_read_with_their_key() {
    check(
        "UTC",
        &[
            (
                "aes_decrypt",
                &["unhex('83F16B2AA704794132802D248E6BFD4E380078182D1544813898AC97E709B28A94')", "'0000111122223333'"],
                "537061726b",
            ),
            ("aes_decrypt", &["unbase64('AAAAAAAAAAAAAAAAAAAAAPSd4mWyMZ5mhvjiAPQJnfg=')", KEY, "'CBC'"], "537061726b"),
            ("try_aes_decrypt", &["unbase64('AAAAAAAAAAAAAAAAQiYi+sTLm7KD9UcZ2nlRdYDe/PX4')", KEY], "NULL"),
            ("try_aes_decrypt", &["X'00'", KEY], "NULL"),
            ("hmac", &["'key'", "'message'"], "6e9ef29b75fffc5b7abae527d58fdadb2fe42e7219011976917343065f58ed4a"),
            ("hmac", &["'key'", "'message'", "'sha-1'"], "2088df74d5f2146b48146caf4965377e9d0be3a4"),
            ("hmac", &["'key'", "NULL"], "NULL"),
        ],
    )
    .await;
    check_errors(&[
        ("aes_encrypt('a', 'short')", "16, 24 or 32 bytes, not 5"),
        ("aes_encrypt('a', '0000111122223333', 'CTR')", "write 'GCM', 'CBC' or 'ECB'"),
        ("aes_decrypt(X'00', '0000111122223333')", "try_aes_decrypt"),
        ("hmac('key', 'message', 'MD5')", "does not know 'MD5'"),
    ])
    .await;
}
