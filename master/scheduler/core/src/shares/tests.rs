//! Shares have every file once, and are made only where they help.

use proptest::prelude::*;

use super::{PartitionSize, ShareLimits, TaskShare, task_shares};

const MIB: u64 = 1 << 20;
const MAPS: usize = 6;

/// Map tasks without bytes have written no file.
fn partition(whole: u64, by_map: &[u64]) -> PartitionSize {
    PartitionSize { whole, files: by_map.iter().copied().enumerate().filter(|(_, bytes)| *bytes > 0).collect() }
}

/// The tasks that read what the map task writes for the partition, each as often as it does.
fn readers(shares: &[TaskShare], partition: usize, map: usize) -> Vec<usize> {
    let mut tasks = Vec::new();
    for (task, share) in shares.iter().enumerate() {
        tasks.extend(share.get(&partition).into_iter().flatten().filter(|maps| maps.contains(&map)).map(|_| task));
    }
    tasks
}

fn usual(partitions: &[PartitionSize]) -> Option<Vec<TaskShare>> {
    task_shares(partitions, ShareLimits::default())
}

#[test]
fn a_hot_partition_is_read_by_both_of_two_tasks() {
    let shares = usual(&[partition(MIB, &[MIB, MIB]), partition(MIB, &[50 * MIB, 40 * MIB])]).unwrap();
    assert_eq!([readers(&shares, 1, 0), readers(&shares, 1, 1), readers(&shares, 0, 0)], [[0], [1], [1]]);
}

#[test]
fn tiny_partitions_are_read_by_few_tasks() {
    let shares = usual(&vec![partition(1_000, &[]); 64]).unwrap();
    let read: Vec<usize> = shares.iter().map(TaskShare::len).filter(|partitions| *partitions > 0).collect();
    assert_eq!((shares.len(), read), (64, vec![16; 4]));
}

#[test]
fn tasks_keep_their_partitions_where_nothing_is_gained() {
    let rows = [
        ("no partitions", Vec::new()),
        ("no rows", vec![partition(0, &[]); 64]),
        ("even", vec![partition(MIB, &[9 * MIB, 9 * MIB]); 64]),
        ("tiny, on few cores", vec![partition(10, &[10, 10]); 4]),
        ("hot and small", vec![partition(0, &[MIB, MIB]), partition(0, &[])]),
        ("hot in one file", vec![partition(0, &[90 * MIB]), partition(0, &[MIB])]),
        ("hot in what is read whole", vec![partition(90 * MIB, &[9 * MIB, 9 * MIB]), partition(0, &[MIB])]),
    ];
    for (name, partitions) in rows {
        assert_eq!(usual(&partitions), None, "{name}");
    }
}

fn bytes() -> impl Strategy<Value = u64> {
    prop_oneof![30 => Just(0_u64), 60 => 1..100_u64, 9 => 1_000..100_000_u64, 1 => Just(u64::MAX)]
}

proptest! {
    #[test]
    fn whatever_a_map_task_writes_is_read_exactly_once(
        sizes in prop::collection::vec((bytes(), prop::collection::vec(bytes(), 0..MAPS)), 1..20),
        task_bytes in prop_oneof![Just(0_u64), Just(1_000_u64), Just(u64::MAX)],
        skewed_bytes in 0..2_000_u64,
    ) {
        let partitions: Vec<PartitionSize> = sizes.iter().map(|(whole, by_map)| partition(*whole, by_map)).collect();
        if let Some(shares) = task_shares(&partitions, ShareLimits { task_bytes, skewed_bytes, file_bytes: 0 }) {
            prop_assert_eq!(shares.len(), partitions.len());
            for (number, partition) in partitions.iter().enumerate() {
                for map in 0..=MAPS {
                    prop_assert_eq!(readers(&shares, number, map).len(), 1);
                }
                // A second task would read the other inputs once more, which only a divided input makes right.
                let tasks = shares.iter().filter(|share| share.contains_key(&number)).count();
                prop_assert!(tasks <= partition.files.len().max(1));
            }
        }
    }
}
