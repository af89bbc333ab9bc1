//! TLS with certificates as people make them: by the manual of PostgreSQL, and with names as the web wants them.

use std::path::Path;
use std::process::Command;

use lake_proto::ErrorClass;

use super::faults::check;
use super::*;
use crate::wal::{self, Clock, Following};

const IS_ENCRYPTED: &str = "SELECT count(*) FILTER (WHERE ssl) AS ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()";

fn openssl(folder: &Path, arguments: &str) {
    let made = Command::new("openssl").current_dir(folder).args(arguments.split(' ')).output().expect("openssl starts");
    assert!(made.status.success(), "openssl {arguments}: {}", String::from_utf8_lossy(&made.stderr));
}

/// A certificate `name`.crt for the host or user `common`, signed by ca.crt.
fn signed(folder: &Path, name: &str, common: &str, more: &str) {
    openssl(folder, &format!("req -new -newkey rsa:2048 -nodes -keyout {name}.key -out {name}.csr -subj /CN={common}"));
    openssl(
        folder,
        &format!("x509 -req -in {name}.csr -days 2 -CA ca.crt -CAkey ca.key -CAcreateserial -out {name}.crt{more}"),
    );
}

/// A server that takes encrypted connections only, and of user `ada` only those with her certificate.
fn server(make: impl FnOnce(&Path)) -> Server {
    let server = Server::start_with(|data| {
        openssl(data, "req -new -x509 -days 2 -nodes -newkey rsa:2048 -keyout ca.key -out ca.crt -subj /CN=root");
        openssl(data, "req -new -x509 -days 2 -nodes -newkey rsa:2048 -keyout x.key -out other.crt -subj /CN=other");
        signed(data, "ada", "ada", "");
        make(data);
        let rules = "hostssl all ada 127.0.0.1/32 cert\nhostssl all all 127.0.0.1/32 scram-sha-256\n";
        std::fs::write(data.join("pg_hba.conf"), rules).expect("pg_hba.conf");
        vec!["ssl=on", "ssl_ca_file=ca.crt", "wal_level=logical"]
    });
    server.psql("postgres", "CREATE ROLE ada LOGIN");
    server
}

/// Whether the session of a read is encrypted.
async fn read(url: &str) -> Result<bool> {
    let stores = stores(url);
    let opened = provider(Arc::clone(&stores), "src_under_test", &query(IS_ENCRYPTED)).await?;
    let context = SessionContext::new_with_config(session::local_config(1).with_extension(stores));
    context.register_table("t", Arc::new(opened)).unwrap();
    Ok(integers(&context.sql("SELECT ssl FROM t").await?.collect().await?) == [1])
}

#[tokio::test]
async fn a_server_that_wants_tls_is_read_as_libpq_reads_it() {
    // The manual's own way: version 1, a common name only.
    let server = server(|data| signed(data, "server", "localhost", ""));
    let url = server.url("postgres").replace("127.0.0.1", "localhost");
    let file = |name: &str| server.data().join(name).display().to_string();
    let (root, other) = (file("ca.crt"), file("other.crt"));
    for options in [
        String::new(),
        "sslmode=allow".to_owned(),
        "sslmode=prefer".to_owned(),
        "sslmode=require&channel_binding=require".to_owned(),
        format!("sslmode=require&sslrootcert={root}"),
        format!("sslmode=verify-ca&sslrootcert={root}"),
        format!("sslmode=verify-full&sslrootcert={root}"),
    ] {
        assert_eq!(read(&format!("{url}?{options}")).await, Ok(true), "{options}");
    }
    let by_address = server.url("postgres");
    assert_eq!(read(&format!("{by_address}?sslmode=verify-ca&sslrootcert={root}")).await, Ok(true));
    let ada = format!(
        "postgres://ada@localhost:{}/postgres?sslcert={}&sslkey={}",
        server.port(),
        file("ada.crt"),
        file("ada.key")
    );
    assert_eq!(read(&ada).await, Ok(true));

    let refused = async |url: &str, options: &str| failure(read(&format!("{url}?{options}")).await);
    let plain = refused(&url, "sslmode=disable").await;
    check(&plain, ErrorClass::Denied, "source-denied", &["no encryption"]);
    let (invalid, code) = (ErrorClass::InvalidJob, "source-tls");
    let stranger = refused(&url, &format!("sslmode=verify-full&sslrootcert={other}")).await;
    check(&stranger, invalid, code, &["crm", "UnknownIssuer", "sslrootcert"]);
    check(&refused(&url, "sslmode=verify-full").await, invalid, code, &["UnknownIssuer"]);
    let name = refused(&by_address, &format!("sslmode=verify-full&sslrootcert={root}")).await;
    check(&name, invalid, code, &["sslmode=verify-ca"]);
    check(&refused(&url, "sslmode=verify-full&sslrootcert=/nowhere.pem").await, invalid, code, &["/nowhere.pem"]);
    let no_key = format!("sslcert={}&sslkey={root}", file("ada.crt"));
    check(&refused(&url, &no_key).await, invalid, code, &["private key"]);
    let strange_key = format!("sslcert={}&sslkey={}", file("ada.crt"), file("x.key"));
    check(&refused(&url, &strange_key).await, invalid, code, &["not the key"]);
}

#[tokio::test]
async fn certificates_of_the_web_and_self_signed_ones_are_verified() {
    let named = server(|data| {
        std::fs::write(data.join("names"), "subjectAltName=DNS:localhost,IP:127.0.0.1").expect("names");
        signed(data, "server", "something", " -extfile names");
    });
    let own = server(|data| {
        openssl(
            data,
            "req -new -x509 -days 2 -nodes -newkey rsa:2048 -keyout server.key -out server.crt -subj /CN=localhost",
        );
    });
    for (server, root) in [(&named, "ca.crt"), (&own, "server.crt")] {
        let options = format!("sslmode=verify-full&sslrootcert={}", server.data().join(root).display());
        let url = server.url("postgres").replace("127.0.0.1", "localhost");
        assert_eq!(read(&format!("{url}?{options}")).await, Ok(true), "{root}");
    }
    let options = format!("sslmode=verify-full&sslrootcert={}", named.data().join("ca.crt").display());
    assert_eq!(read(&format!("{}?{options}", named.url("postgres"))).await, Ok(true));
}

async fn following<'a>(source: &'a DatabaseSource, stores: &'a Arc<Stores>) -> Following<'a> {
    wal::follow(source, "orders", stores, "lake_x", None).await.unwrap()
}

#[tokio::test]
async fn a_log_comes_encrypted_where_the_table_does() {
    // It takes no other connections.
    let server = server(|data| signed(data, "server", "localhost", ""));
    server.psql("postgres", "CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1)");
    let source = DatabaseSource { changes: Some(Vec::new()), ..table("orders") };
    let root = server.data().join("ca.crt").display().to_string();
    for (id, options) in [(2, String::new()), (3, format!("sslmode=verify-full&sslrootcert={root}"))] {
        let url = server.url("postgres").replace("127.0.0.1", "localhost");
        let stores = stores(&format!("{url}?{options}"));
        let copied = following(&source, &stores).await.copy(Clock::default()).await.unwrap();
        server.psql("postgres", &format!("INSERT INTO orders VALUES ({id})"));
        let mut log = following(&source, &stores).await.log(copied.position, copied.clock, true).await.unwrap();
        assert_eq!(log.next().await.unwrap().unwrap().num_rows(), 1, "{options}");
        assert!(log.next().await.unwrap().is_none(), "{options}");
        log.close().await;
    }
}

#[tokio::test]
async fn a_log_that_cannot_come_as_it_is_wanted_is_refused_and_nothing_is_made_for_it() {
    let server = server(|data| signed(data, "server", "localhost", ""));
    server.psql("postgres", "CREATE TABLE orders (id int PRIMARY KEY)");
    let source = DatabaseSource { changes: Some(Vec::new()), ..table("orders") };
    let stores = stores(&format!("{}?sslmode=require&channel_binding=require", server.url("postgres")));
    for refused in [
        failure(following(&source, &stores).await.copy(Clock::default()).await),
        failure(following(&source, &stores).await.now().await),
        failure(following(&source, &stores).await.log(0, Clock::default(), true).await),
    ] {
        assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "source-tls"), "{refused}");
        assert!(refused.to_string().contains("sslmode=verify-full"), "{refused}");
    }
    let made = "SELECT (SELECT count(*) FROM pg_publication) + (SELECT count(*) FROM pg_replication_slots)";
    assert_eq!(server.value("postgres", made), "0");
}
