//! Branches against a model of the files of each table: commits on both sides, and publishers that crash.

use std::collections::BTreeMap;

use lake_engine_stores::branch::{Base, Branch, Seal};
use lake_engine_testing::seeds::{asked, seed};
use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};

use super::*;

const TABLES: [&str; 3] = ["a", "b", "c"];

async fn branch(lake: &Lake, stores: &Arc<Stores>) -> Arc<Branch> {
    Branch::open_or_create(stores, &lake.location("warehouse"), &"dev".parse().unwrap()).await.unwrap()
}

/// As another process has it.
async fn branch_stores(lake: &Lake) -> Arc<Stores> {
    branch(lake, &Arc::default()).await.stores()
}

async fn publish_branch(lake: &Lake, stores: &Arc<Stores>) -> Result<()> {
    let (branch, staging) = (branch(lake, stores).await, stores.staging());
    branch.try_seal(Seal::Publishing).await?;
    Box::pin(stage_branch(&branch, &Vec::from_iter(branch.tables().await?), &staging)).await?;
    if !Box::pin(is_published(&branch, &staging)).await? {
        publish(&staging).await?;
    }
    Ok(())
}

#[derive(Default)]
struct Table {
    production: BTreeSet<String>,
    /// `None` until the branch has written it.
    on_branch: Option<BTreeSet<String>>,
    /// What production has got since.
    theirs: BTreeSet<String>,
    is_new: bool,
    is_overwritten: bool,
}

#[tokio::test]
async fn production_gets_all_commits_of_a_branch_once_or_none() {
    let mut outcomes = BTreeSet::new();
    for seed in seed()..seed() + u64::from(asked("LAKE_PUBLICATION_SEEDS").unwrap_or(24)) {
        println!("seed {seed}");
        let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4));
        outcomes.insert(Box::pin(history(&mut |limit| random.next_u32() as usize % limit)).await);
    }
    assert_eq!(outcomes, ["published", "refused"].into());
}

async fn history(below: &mut dyn FnMut(usize) -> usize) -> &'static str {
    let (lake, mut model) = (lake(1), BTreeMap::from(TABLES.map(|name| (name, Table::default()))));
    for name in ["a", "b"] {
        write(&lake, &lake.stores, name, Change::append(), "old").await.unwrap();
        model.get_mut(name).unwrap().production.insert("old".to_owned());
    }
    for step in 0..6 {
        if below(5) == 0 {
            let (name, file) = (TABLES[below(3)], format!("theirs-{step}"));
            write(&lake, &lake.stores, name, Change::append(), &file).await.unwrap();
            let table = model.get_mut(name).unwrap();
            table.theirs.extend(table.on_branch.is_some().then(|| file.clone()));
            table.production.insert(file);
        } else {
            Box::pin(commit_on_branch(&lake, &mut model, step, below)).await;
        }
        for (name, table) in &model {
            assert!(files_in_log(&lake, name).await.iter().eq(&table.production), "{name} in production");
            let seen = files(&lake, &branch_stores(&lake).await, name).await;
            assert!(
                seen.iter().eq(table.on_branch.as_ref().unwrap_or(&table.production)),
                "{name} on the branch: {seen:?}"
            );
        }
    }
    let (stores, fault) = (
        Arc::<Stores>::default(),
        [Fault::CrashBefore, Fault::CrashAfter, Fault::LostAnswer].into_iter().nth(below(3)),
    );
    let faults = Vec::from_iter(fault.map(|fault| (1 + below(10), fault)));
    drop(interrupted(&stores, &lake.location("a"), faults, publish_branch(&lake, &stores)).await);
    let outcome = Box::pin(publish_branch(&lake, &Arc::default())).await;
    let conflicts = model.values().any(|table| !table.theirs.is_empty() && (table.is_new || table.is_overwritten));
    assert_eq!(outcome.as_ref().err().map(|error| error.code()), conflicts.then_some("delta-conflict"), "{outcome:?}");
    for (name, table) in &model {
        let published = table.on_branch.as_ref().filter(|_| !conflicts).map(|own| own | &table.theirs);
        let seen = files(&lake, &lake.stores, name).await;
        assert!(seen.iter().eq(published.as_ref().unwrap_or(&table.production)), "{name} in the end: {seen:?}");
    }
    if conflicts { "refused" } else { "published" }
}

/// One commit, or a publication of two on the branch.
async fn commit_on_branch(
    lake: &Lake,
    model: &mut BTreeMap<&str, Table>,
    step: usize,
    below: &mut dyn FnMut(usize) -> usize,
) {
    let (stores, count) = (branch_stores(lake).await, 1 + below(2));
    let stores = if count > 1 { stores.staging() } else { stores };
    for number in 0..count {
        let (name, file, is_overwrite) = (TABLES[below(3)], format!("ours-{step}-{number}"), below(4) == 0);
        let change = if is_overwrite { Change::overwrite() } else { Change::append() };
        write(lake, &stores, name, change, &file).await.unwrap();
        let table = model.get_mut(name).unwrap();
        table.is_new |= table.on_branch.is_none() && table.production.is_empty();
        table.is_overwritten |= is_overwrite;
        let own = table.on_branch.get_or_insert_with(|| table.production.clone());
        own.retain(|_| !is_overwrite);
        own.insert(file);
    }
    if count > 1 {
        publish(&stores).await.unwrap();
    }
}

#[tokio::test]
async fn what_a_table_has_read_of_another_follows_the_versions_that_this_gets_in_production() {
    let lake = lake(1);
    write(&lake, &lake.stores, "z", Change::append(), "old").await.unwrap();
    let (stores, cursor) = (branch_stores(&lake).await, format!("lake/job/a/from/z/{}", lake.open("z").await.id()));
    let read = write(&lake, &stores, "z", Change::append(), "read").await.unwrap();
    write_with(&lake, &stores, ("a", "copy"), Change::append(), vec![(cursor.clone(), read)]).await.unwrap();
    write(&lake, &stores, "z", Change::append(), "unread").await.unwrap();
    write_foreign(&lake.path("z"), &[json!({"commitInfo": {"operation": "NOTHING"}})]);

    publish_branch(&lake, &lake.stores).await.unwrap();
    let read = lake.open("a").await.txn_version(&cursor).await.unwrap().unwrap();
    assert!(names(Some(lake.open("z").await.as_of(read).await.unwrap())).await.iter().eq(["old", "read"]));
}

#[tokio::test]
async fn a_writer_that_has_seen_production_behind_the_fork_conflicts() {
    let (lake, request) = (lake(1), |run| crate::tests::request(Change::append(), Vec::new(), run));
    write(&lake, &lake.stores, "a", Change::append(), "old").await.unwrap();
    write(&lake, &lake.stores, "a", Change::append(), "later").await.unwrap();
    let stores = branch_stores(&lake).await;
    let seen = open_or_create(&lake, &stores, "a").await;
    // Another writer had read the log before `later`, and forks now.
    let other = branch(&lake, &Arc::default()).await;
    other.ensure_fork(&lake.location("a"), 2, Some(seen.id())).await.unwrap();
    assert_eq!(commit(&stores, &seen, request(1)).await.unwrap_err().code(), "delta-conflict");
    write(&lake, &other.stores(), "a", Change::append(), "ours").await.unwrap();
    assert_eq!(commit(&stores, &seen, request(2)).await.unwrap_err().code(), "delta-conflict");
}

#[tokio::test]
async fn a_commit_that_a_publisher_may_have_missed_does_not_succeed() {
    let (lake, stores) = (lake(1), Arc::<Stores>::default());
    write(&lake, &branch_stores(&lake).await, "a", Change::append(), "first").await.unwrap();
    let (writer, publisher) = (branch(&lake, &stores).await.stores(), branch(&lake, &Arc::default()).await);
    let seal = Fault::Meanwhile(Box::pin(async move { publisher.force_seal(Seal::Publishing).await.unwrap() }));
    let writing = write(&lake, &writer, "a", Change::append(), "second");
    // The first write puts the table on the branch's list.
    let outcome = interrupted(&stores, &lake.location("a"), vec![(1, seal)], writing).await.unwrap();
    assert_eq!(outcome.unwrap_err().code(), "branch-closed");
}

#[tokio::test]
async fn a_branch_finishes_a_publication_of_production_there_unless_it_begins_inside_it() {
    let (lake, staging) = staged_overwrites().await;
    interrupted(&staging, &lake.location("a"), vec![(RECORD, Fault::CrashAfter)], publish(&staging)).await;
    let base = Base { timestamp_ms: i64::MAX, versions: [(lake.location("a"), 2)].into(), ..Base::default() };
    let past =
        Branch::create(&lake.stores, &lake.location("warehouse"), &"past".parse().unwrap(), Some(base)).await.unwrap();
    write(&lake, &past.stores(), "a", Change::append(), "ours").await.unwrap();
    assert_eq!(files(&lake, &past.stores(), "a").await, ["old", "ours"]);

    write(&lake, &branch_stores(&lake).await, "b", Change::append(), "ours").await.unwrap();
    assert_eq!(files(&lake, &branch_stores(&lake).await, "b").await, ["new", "ours"]);
    assert_eq!([files_in_log(&lake, "a").await, files_in_log(&lake, "b").await], [["new"], ["new"]]);
}

#[tokio::test]
async fn both_sides_have_their_own_checkpoints_also_behind_a_symbolic_link() {
    let lake = lake(1);
    fs::create_dir(lake.path("real")).unwrap();
    std::os::unix::fs::symlink(lake.path("real"), lake.path("link")).unwrap();
    write(&lake, &lake.stores, "link/a", Change::append(), "old").await.unwrap();
    for (stores, side) in [(branch_stores(&lake).await, "ours"), (lake.stores.clone(), "theirs")] {
        for version in 2..=11 {
            write(&lake, &stores, "link/a", Change::append(), &format!("{side}-{version}")).await.unwrap();
        }
        assert!(checkpoint_if_due(&open_or_create(&lake, &stores, "link/a").await, 10).await);
    }
    for (stores, other) in [(branch_stores(&lake).await, "theirs"), (lake.stores.clone(), "ours")] {
        assert_eq!(open_or_create(&lake, &stores, "link/a").await.last_checkpoint().unwrap().0, 10);
        let seen = files(&lake, &stores, "link/a").await;
        assert!(seen.len() == 11 && seen.iter().all(|file| !file.starts_with(other)), "{seen:?}");
    }
}
