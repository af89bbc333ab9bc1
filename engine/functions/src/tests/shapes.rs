use super::{check_errors, check_expressions};

/// POINT (1 2)
const POINT: &str = "0101000000000000000000F03F0000000000000040";
const BIG_POINT: &str = "00000000013FF00000000000004000000000000000";

#[tokio::test]
async fn shapes_keep_their_points_in_either_order_of_bytes() {
    // A MULTIPOINT whose parts have different orders, a POLYGON with an empty ring, and a LINESTRING Z of one point.
    let several = format!("010400000002000000{POINT}{BIG_POINT}");
    let line = "01EA03000001000000000000000000F03F00000000000000400000000000000840";
    for (wkb, order, expected) in [
        (POINT, "NDR", POINT.to_owned()),
        (POINT, "xdr", BIG_POINT.to_owned()),
        (BIG_POINT, "NDR", POINT.to_owned()),
        (several.as_str(), "XDR", format!("000000000400000002{BIG_POINT}{BIG_POINT}")),
        ("01030000000100000000000000", "XDR", "00000000030000000100000000".to_owned()),
        (line, "XDR", "00000003EA000000013FF000000000000040000000000000004008000000000000".to_owned()),
    ] {
        let call = format!("hex(st_asbinary(st_geomfromwkb(X'{wkb}'), '{order}'))");
        check_expressions(&[(call.as_str(), expected.as_str())]).await;
    }
}

#[tokio::test]
async fn shapes_have_a_reference_system() {
    for (shape, expected) in [
        (format!("st_geomfromwkb(X'{POINT}')"), "0"),
        (format!("st_geomfromwkb(X'{POINT}', 3857)"), "3857"),
        (format!("st_geogfromwkb(X'{POINT}')"), "4326"),
        (format!("st_setsrid(st_geomfromwkb(X'{POINT}'), 4326)"), "4326"),
        (format!("st_setsrid(st_geomfromwkb(X'{POINT}'), NULL)"), "NULL"),
        ("st_geomfromwkb(NULL)".to_owned(), "NULL"),
    ] {
        let call = format!("st_srid({shape})");
        check_expressions(&[(call.as_str(), expected)]).await;
    }
}

#[tokio::test]
async fn what_is_no_shape_is_refused() {
    for (call, says) in [
        ("st_geomfromwkb(X'0102000000FFFFFFFF')".to_owned(), "end within a shape"),
        (format!("st_geomfromwkb(X'{POINT}00')"), "bytes after the shape"),
        ("st_geomfromwkb(X'0108000000')".to_owned(), "8 is no type"),
        (format!("st_geomfromwkb(X'010500000001000000{POINT}')"), "a part of type 1"),
        (format!("st_geomfromwkb(X'{}')", "010700000001000000".repeat(200)), "within each other"),
        // POINT (1 100)
        ("st_geogfromwkb(X'0101000000000000000000F03F0000000000005940')".to_owned(), "no place on the earth"),
        (format!("st_setsrid(st_geogfromwkb(X'{POINT}'), 0)"), "0 is no SRID"),
        (format!("st_asbinary(st_geomfromwkb(X'{POINT}'), 'up')"), "no order of bytes"),
        (format!("st_srid(X'{POINT}')"), "a geometry or geography"),
    ] {
        check_errors(&[(call.as_str(), says)]).await;
    }
}
