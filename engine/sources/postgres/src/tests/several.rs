//! One name, several servers: each step reads the one that has its snapshot.

use std::sync::atomic::AtomicUsize;

use datafusion::common::runtime::SpawnedTask;
use tokio::net::{TcpListener, TcpStream};

use super::*;
use crate::connect;
use crate::snapshot::Held;

/// Two servers, whose table `t1` has 1000 and 2000 rows.
fn two() -> [Server; 2] {
    [1000, 2000].map(|rows| {
        let server = Server::start();
        server.psql("postgres", &format!("CREATE TABLE t1 AS SELECT i AS id FROM generate_series(1, {rows}) i"));
        server
    })
}

/// Reads the table until both servers were met; every answer is that of one of them.
async fn read_both(url: &str) {
    let source = by(table("t1"), "id", 4);
    let mut met = std::collections::BTreeSet::new();
    while met.len() < 2 {
        let stores = stores(url);
        let opened = provider(Arc::clone(&stores), "src_under_test", &source).await.unwrap();
        let context = SessionContext::new_with_config(session::local_config(4).with_extension(stores));
        context.register_table("t", Arc::new(opened)).unwrap();
        let read = context.sql("SELECT count(*), max(id) FROM t").await.unwrap().collect().await.unwrap();
        let [rows, last] = integers(&read).try_into().unwrap();
        assert_eq!(rows, last);
        met.insert(rows);
    }
    assert_eq!(met.into_iter().collect::<Vec<_>>(), [1000, 2000]);
}

#[tokio::test]
async fn tasks_go_where_the_snapshot_is() {
    let [first, second] = two();
    let (url, port) = (first.url("postgres"), first.port());
    let both = url.replace(&format!(":{port}/"), &format!(":{port},127.0.0.1:{}/", second.port()));
    read_both(&format!("{both}?load_balance_hosts=random")).await;

    // A balancer that hands out its servers in turn.
    let balancer = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let balanced = balancer.local_addr().unwrap().port();
    let ports = [first.port(), second.port()];
    let _balancer = SpawnedTask::spawn(async move {
        let mut open = tokio::task::JoinSet::new();
        for port in ports.iter().cycle() {
            let (mut client, _) = balancer.accept().await.unwrap();
            let mut server = TcpStream::connect(("127.0.0.1", *port)).await.unwrap();
            open.spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
        }
    });
    read_both(&url.replace(&format!(":{port}/"), &format!(":{balanced}/"))).await;
}

#[tokio::test]
async fn after_a_failover_the_old_address_is_tried_once() {
    let [first, second] = two();
    let opened = provider(stores(&first.url("postgres")), "src_under_test", &table("t1")).await.unwrap();
    let gone = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = gone.local_addr().unwrap().port();
    let tries = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&tries);
    let _gone = SpawnedTask::spawn(async move {
        while gone.accept().await.is_ok() {
            counted.fetch_add(1, Ordering::Relaxed);
        }
    });
    let server = connect::Server { host: "127.0.0.1".to_owned(), address: "127.0.0.1".parse().ok(), port };
    let held = Held { server, ..opened.snapshot.held().clone() };
    let connection = stores(&second.url("postgres")).connection("crm").unwrap();
    let error = failure(connect::join(&connection, "crm", &held).await);
    assert_eq!((error.code(), tries.load(Ordering::Relaxed)), ("source-snapshot", 1), "{error}");
}
