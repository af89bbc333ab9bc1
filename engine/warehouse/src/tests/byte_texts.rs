//! Texts that stand for bytes.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_text_is_decoded_where_bytes_are_wanted() {
    let client = client(Language::DataFusion).await;
    client.run("CREATE TABLE gold.blobs (n INT, v BYTEA)").await;
    client.run(r"INSERT INTO gold.blobs VALUES (1, '\x00ff'), (2, 'a\\\001'), (3, NULL)").await;
    client.run(r"INSERT INTO gold.blobs VALUES (4, '\x5c 78'::bytea)").await;
    client.run(r"UPDATE gold.blobs SET v = '\x03' WHERE n = 3").await;
    assert_eq!(client.run("SELECT v FROM gold.blobs ORDER BY n").await, ["00ff", "615c01", "03", "5c78"]);
    for condition in [r"v = '\x00ff'", r"'\000\377' = v", r"v IN ('\x00FF', '\x')", r"v BETWEEN '\x00' AND '\x01'"] {
        assert_eq!(client.run(&format!("SELECT n FROM gold.blobs WHERE {condition}")).await, ["1"], "{condition}");
    }
    assert_eq!(client.run(r"SELECT '\x00' AS a").await, [r"\x00"]);
    for wrong in [
        r"SELECT '\x0'::bytea AS a",
        r"SELECT n FROM gold.blobs WHERE v = 'a\b'",
        r"INSERT INTO gold.blobs VALUES (5, '\xzz')",
    ] {
        let error = client.error(wrong).await;
        assert!(error.to_string().contains("invalid input syntax for type bytea"), "{wrong}: {error}");
    }
}
