//! Tasks follow bytes and cores, and each block has one reader.

use proptest::prelude::*;

use super::{Destination, PartitionSize, SizeLimits, StageLoad, first_blocks};

const MIB: u64 = 1 << 20;

/// A partition is what is read whole, and the splittable bytes of each map task.
fn firsts(partitions: &[(u64, Vec<u64>)], tasks: u32) -> Vec<(u32, u32)> {
    let size = |(whole, by_map): &(u64, Vec<u64>)| PartitionSize {
        whole: *whole,
        splittable: by_map.iter().copied().fold(0, u64::saturating_add),
    };
    let sizes: Vec<PartitionSize> = partitions.iter().map(size).collect();
    let blocks = first_blocks(&sizes, |number| partitions[number as usize].1.clone(), tasks, SizeLimits::default());
    blocks.iter().map(|block| (block.partition, block.map_task)).collect()
}

#[test]
fn tasks_follow_bytes_cores_and_the_price_of_files() {
    use Destination::{Files, FullFiles, Shuffle};
    for (mebibytes, broadcast, cores, destination, expected) in [
        (0, 0, 2, Shuffle, 2),
        (1, 0, 64, Files, 4),
        (200, 0, 4, Files, 4),
        (200, 0, 7, Shuffle, 7),
        (5_000, 0, 4, Shuffle, 128),
        (5_000, 200, 4, Shuffle, 8),
        (5_000, 0, 4, Files, 16),
        (5_000, 0, 4, FullFiles, 4),
        (65_536, 0, 4, Files, 64),
        (1 << 40, 0, 4, Shuffle, 8_192),
        (1 << 40, 0, 10_000, Shuffle, 10_000),
    ] {
        let load = StageLoad { bytes: mebibytes * MIB, broadcast_bytes: broadcast * MIB, cores, destination };
        assert_eq!(SizeLimits::default().tasks(load), expected, "{load:?}");
    }
}

fn shuffling(mebibytes: u64, cores: u32) -> StageLoad {
    StageLoad { bytes: mebibytes * MIB, broadcast_bytes: 0, cores, destination: Destination::Shuffle }
}

#[test]
fn tasks_are_short_only_while_a_core_has_few() {
    for (mebibytes, cores, expected) in [(20, 2, 2), (250, 2, 8), (250, 5, 10), (5_000, 4, 128)] {
        assert_eq!(SizeLimits::default().short_tasks(shuffling(mebibytes, cores)), expected);
    }
}

#[test]
fn readers_fill_their_last_wave_and_outnumber_partitions_only_for_idle_cores() {
    for (mebibytes, cores, partitions, expected) in
        [(550, 4, 8, 8), (550, 8, 2, 8), (550, 4, 20, 20), (550, 4, 32, 16), (200, 4, 20, 4), (1, 64, 64, 4)]
    {
        assert_eq!(SizeLimits::default().reduce_tasks(shuffling(mebibytes, cores), partitions), expected);
    }
}

#[test]
fn partitions_follow_bytes_up_to_a_limit() {
    for (mebibytes, planned, most, expected) in [
        (20, 2, u32::MAX, 2),
        (200, 2, u32::MAX, 8),
        (450, 5, u32::MAX, 20),
        (2_000, 40, u32::MAX, 40),
        (5_000, 3, u32::MAX, 96),
        (5_000, 3, 50, 48),
        (1 << 30, 4, u32::MAX, 1_024),
        (1 << 30, 3_000, u32::MAX, 3_000),
    ] {
        assert_eq!(SizeLimits::default().partitions(mebibytes * MIB, planned, most), expected);
    }
}

#[test]
fn a_hot_partition_is_split() {
    assert_eq!(firsts(&[(MIB, vec![MIB, MIB]), (MIB, vec![50 * MIB, 40 * MIB])], 2), [(0, 0), (1, 1)]);
}

#[test]
fn small_partitions_are_coalesced_evenly_also_beside_a_hot_one_that_stays_whole() {
    let mut partitions = vec![(1_000, Vec::new()); 64];
    assert_eq!(firsts(&partitions, 4), [(0, 0), (16, 0), (32, 0), (48, 0)]);
    partitions[0].0 = 90 * MIB;
    assert_eq!(firsts(&partitions, 4), [(0, 0), (1, 0), (22, 0), (43, 0)]);
}

#[test]
fn tasks_keep_their_partitions_where_nothing_is_gained() {
    for (name, partitions) in [
        ("no rows", vec![(0, vec![]); 2]),
        ("even", vec![(MIB, vec![9 * MIB, 9 * MIB]); 2]),
        ("hot and small", vec![(0, vec![MIB, MIB]), (0, vec![])]),
        ("hot in one block", vec![(0, vec![90 * MIB, 0]), (0, vec![MIB])]),
        ("hot in what is read whole", vec![(90 * MIB, vec![9 * MIB, 9 * MIB]), (0, vec![MIB])]),
    ] {
        assert_eq!(firsts(&partitions, 2), [(0, 0), (1, 0)], "{name}");
    }
}

fn bytes() -> impl Strategy<Value = u64> {
    prop_oneof![30 => Just(0_u64), 60 => 1..MIB, 9 => MIB..100 * MIB, 1 => Just(u64::MAX)]
}

proptest! {
    #[test]
    fn whatever_a_map_task_writes_is_read_exactly_once(
        partitions in prop::collection::vec((bytes(), prop::collection::vec(bytes(), 0..6)), 1..20),
        tasks in 1..30_u32,
    ) {
        let firsts = firsts(&partitions, tasks);
        prop_assert!(firsts.len() <= tasks as usize);
        prop_assert_eq!(firsts[0], (0, 0));
        prop_assert!(firsts.is_sorted_by(|one, next| one < next));
        // A second task reads the other inputs once more, which only a splittable input makes right.
        for (partition, map_task) in firsts {
            prop_assert!(map_task == 0 || partitions[partition as usize].1[map_task as usize] > 0);
        }
    }
}
