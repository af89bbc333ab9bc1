//! Which worker an attempt runs on: the one with most free cores, ties by id. Pure.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use lake_proto::{AppId, WorkerId};

use crate::fleet::Fleet;
use crate::ledger::Ledger;

/// Free cores during a round of launches. It is kept from round to round and follows the workers that have changed, so that
/// no event looks at all workers.
#[derive(Debug, Default)]
pub(crate) struct Round {
    for_all: Slots,
    /// Without the cores that are kept for queries that people wait for. Empty when none are kept.
    for_batch: Slots,
    is_at_batch: bool,
    /// Kept free for a task that was earlier in line and needs more cores than are free now.
    reserved: BTreeSet<WorkerId>,
    /// Workers without a free core that run only batch work.
    full_of_batch: BTreeSet<WorkerId>,
    is_overbooking: bool,
}

/// Workers that take tasks.
#[derive(Debug, Default)]
struct Slots {
    by_worker: BTreeMap<WorkerId, Slot>,
    /// By their cores, of which a cluster has few different numbers. No set is empty.
    by_size: BTreeMap<u32, BTreeSet<Rank>>,
}

#[derive(Debug, Clone, Copy)]
struct Slot {
    cores: u32,
    free: u32,
}

/// The worker with most free cores is the least.
type Rank = (Reverse<u32>, WorkerId);

impl Round {
    /// A round that gives one task to each of these full workers. It follows no changes.
    pub(crate) fn overbooking<'a>(workers: impl Iterator<Item = &'a WorkerId>) -> Self {
        let mut round = Self { is_overbooking: true, ..Self::default() };
        for id in workers {
            round.for_all.set(id, Slot { cores: 1, free: 1 });
        }
        round
    }

    pub(crate) const fn full_of_batch(&self) -> &BTreeSet<WorkerId> {
        &self.full_of_batch
    }

    pub(crate) const fn is_overbooking(&self) -> bool {
        self.is_overbooking
    }

    /// Begins the next round: nothing is reserved, and all cores are open.
    pub(crate) fn begin(&mut self) {
        self.is_at_batch = false;
        self.reserved.clear();
    }

    /// Takes over what has changed in the fleet and in the ledger. `kept` cores of each worker are for the applications
    /// that `is_for_people` picks.
    pub(crate) fn follow(
        &mut self,
        fleet: &mut Fleet,
        ledger: &mut Ledger,
        kept: u32,
        is_for_people: impl Fn(&AppId) -> bool,
    ) {
        for id in fleet.take_changed().into_iter().chain(ledger.take_changed()) {
            self.full_of_batch.remove(&id);
            let Some(cores) = fleet.placeable_cores(&id) else {
                self.for_all.remove(&id);
                self.for_batch.remove(&id);
                continue;
            };
            let free = cores.saturating_sub(ledger.used_on(&id));
            self.for_all.set(&id, Slot { cores, free });
            if ledger.used_on(&id) == cores && !ledger.on_worker(&id).any(|(_, booking)| is_for_people(&booking.app)) {
                self.full_of_batch.insert(id.clone());
            }
            if kept > 0 {
                let bookings = ledger.on_worker(&id).map(|(_, booking)| booking);
                let held: u32 =
                    bookings.filter(|booking| is_for_people(&booking.app)).map(|booking| booking.cores).sum();
                let open = for_batch(cores, kept);
                let unused = (cores - open).saturating_sub(held);
                self.for_batch.set(&id, Slot { cores: open, free: free.saturating_sub(unused) });
            }
        }
    }

    /// Keeps the kept cores free of batch work, which is all that is placed from now on. What was placed before must have
    /// been followed.
    pub(crate) fn keep(&mut self) {
        self.is_at_batch = true;
    }

    /// Undoes [`Self::keep`], under the same condition.
    pub(crate) fn open(&mut self) {
        self.is_at_batch = false;
    }

    /// Whether nothing more can be placed in this round.
    pub(crate) fn is_over(&self) -> bool {
        self.freest(0, |_| true).is_none_or(|(free, _)| free == 0)
    }

    pub(crate) fn has_reservations(&self) -> bool {
        !self.reserved.is_empty()
    }

    /// Cores of the largest worker; zero when there is none.
    pub(crate) fn largest(&self) -> u32 {
        self.slots().by_size.last_key_value().map_or(0, |(cores, _)| *cores)
    }

    /// Takes `cores` of a worker that is not in `avoid`, or of any when only those are large enough. When none has
    /// that many free, an attempt that needs several reserves a worker, so that smaller ones behind it in line
    /// cannot starve it.
    pub(crate) fn place(&mut self, cores: u32, avoid: &BTreeSet<WorkerId>) -> Option<WorkerId> {
        let others =
            self.slots().by_size.range(cores..).flat_map(|(_, ranks)| ranks).any(|(_, id)| !avoid.contains(id));
        let (free, id) = self.freest(cores, |id| !others || !avoid.contains(id))?;
        let id = id.clone();
        if free >= cores {
            self.take(&id, cores);
            return Some(id);
        }
        if cores > 1 {
            self.reserved.insert(id);
        }
        None
    }

    /// `unfit` with the workers that a task would rather avoid, unless none would be left.
    pub(crate) fn avoid_also(&self, unfit: &BTreeSet<WorkerId>, avoid: &BTreeSet<WorkerId>) -> BTreeSet<WorkerId> {
        let both = unfit | avoid;
        if self.slots().by_worker.keys().all(|id| both.contains(id)) { unfit.clone() } else { both }
    }

    /// As [`Self::place`] for what nobody waits for: never on a worker in `avoid`, and nothing is reserved for it.
    pub(crate) fn place_elsewhere(&mut self, cores: u32, avoid: &BTreeSet<WorkerId>) -> Option<WorkerId> {
        let (_, id) = self.freest(cores, |id| !avoid.contains(id)).filter(|(free, _)| *free >= cores)?;
        let id = id.clone();
        self.take(&id, cores);
        Some(id)
    }

    /// Takes `cores` of the first of `workers` that has them free and is not in `avoid`.
    pub(crate) fn place_on_first(
        &mut self,
        cores: u32,
        workers: &[&WorkerId],
        avoid: &BTreeSet<WorkerId>,
    ) -> Option<WorkerId> {
        let has_room = |id: &WorkerId| self.slots().by_worker.get(id).is_some_and(|slot| slot.free >= cores);
        let id =
            workers.iter().copied().find(|id| has_room(id) && !avoid.contains(*id) && !self.reserved.contains(*id))?;
        self.take(id, cores);
        Some(id.clone())
    }

    /// Of the workers with at least `cores` that are not reserved, the one with most free cores, and how many these are.
    fn freest(&self, cores: u32, is_eligible: impl Fn(&WorkerId) -> bool) -> Option<(u32, &WorkerId)> {
        let sizes = self.slots().by_size.range(cores..);
        let firsts =
            sizes.filter_map(|(_, ranks)| ranks.iter().find(|(_, id)| !self.reserved.contains(id) && is_eligible(id)));
        let (free, id) = firsts.min()?;
        Some((free.0, id))
    }

    fn take(&mut self, id: &WorkerId, cores: u32) {
        let slots = if self.is_at_batch { &mut self.for_batch } else { &mut self.for_all };
        if let Some(slot) = slots.by_worker.get(id).copied() {
            slots.set(id, Slot { free: slot.free.saturating_sub(cores), ..slot });
        }
    }

    const fn slots(&self) -> &Slots {
        if self.is_at_batch { &self.for_batch } else { &self.for_all }
    }
}

impl Slots {
    fn set(&mut self, id: &WorkerId, slot: Slot) {
        self.remove(id);
        self.by_worker.insert(id.clone(), slot);
        self.by_size.entry(slot.cores).or_default().insert((Reverse(slot.free), id.clone()));
    }

    fn remove(&mut self, id: &WorkerId) {
        let Some((id, slot)) = self.by_worker.remove_entry(id) else { return };
        let Some(ranks) = self.by_size.get_mut(&slot.cores) else { return };
        ranks.remove(&(Reverse(slot.free), id));
        if ranks.is_empty() {
            self.by_size.remove(&slot.cores);
        }
    }
}

/// Cores of a worker that batch work may take when so many are kept: all where nothing would be left.
pub(crate) const fn for_batch(cores: u32, kept: u32) -> u32 {
    if cores > kept { cores - kept } else { cores }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Attempt, AttemptRef, StageId, TaskIndex};
    use proptest::prelude::*;

    fn worker(number: usize) -> WorkerId {
        format!("worker-{number}").parse().unwrap()
    }

    fn fleet(cores: &[u32]) -> Fleet {
        let mut fleet = Fleet::default();
        for (number, cores) in cores.iter().enumerate() {
            fleet.join(worker(number), *cores, false);
        }
        fleet
    }

    fn round(cores: &[u32]) -> Round {
        let mut round = Round::default();
        round.follow(&mut fleet(cores), &mut Ledger::default(), 0, |_| false);
        round
    }

    fn book(ledger: &mut Ledger, attempt: u64, on: usize, cores: u32) {
        let (query, stage, task) = ("q".parse().unwrap(), StageId(1), TaskIndex(0));
        let attempt = AttemptRef { query, stage, task, attempt: Attempt(attempt) };
        ledger.book(&attempt, &worker(on), &"app".parse().unwrap(), cores);
    }

    #[test]
    fn the_next_round_knows_what_was_freed_and_which_workers_are_gone() {
        let (mut fleet, mut ledger, mut round) = (fleet(&[2, 8, 4, 1]), Ledger::default(), Round::default());
        let none = BTreeSet::new();
        book(&mut ledger, 1, 0, 2);
        book(&mut ledger, 2, 1, 1);
        round.follow(&mut fleet, &mut ledger, 0, |_| false);
        assert_eq!(round.place(8, &none), None, "reserves worker 1");
        round.begin();
        assert_eq!(round.place(1, &none), Some(worker(1)));
        fleet.drain(&worker(1));
        fleet.lose(&worker(2));
        ledger.release(&"q".parse().unwrap(), Attempt(1), &worker(0));
        round.follow(&mut fleet, &mut ledger, 0, |_| false);
        assert_eq!(round.largest(), 2);
        let placed: Vec<_> = std::iter::from_fn(|| round.place(1, &none)).collect();
        assert_eq!(placed, [0, 0, 3].map(worker));
    }

    #[test]
    fn tasks_spread_over_the_workers_with_most_free_cores() {
        let mut round = round(&[2, 3, 2]);
        let none = BTreeSet::new();
        let placed: Vec<_> = std::iter::from_fn(|| round.place(1, &none)).collect();
        assert_eq!(placed, [1, 0, 1, 2, 0, 1, 2].map(worker));
        assert!(round.is_over());
    }

    #[test]
    fn a_worker_to_avoid_is_used_only_when_it_is_the_only_one() {
        let avoid = BTreeSet::from([worker(0)]);
        let mut two = round(&[4, 1]);
        assert_eq!(two.place(1, &avoid), Some(worker(1)));
        assert_eq!(two.place(1, &avoid), None, "it waits for the other worker");
        assert_eq!(round(&[4]).place(1, &avoid), Some(worker(0)));
    }

    #[test]
    fn what_nobody_waits_for_gets_no_worker_that_it_avoids_and_none_that_is_reserved() {
        let avoid = BTreeSet::from([worker(0)]);
        let mut alone = round(&[4]);
        assert_eq!(alone.place_elsewhere(1, &avoid), None, "also when it is the only one");
        let mut three = round(&[9, 2, 2]);
        assert_eq!(three.place_elsewhere(1, &avoid), Some(worker(1)));
        assert_eq!(three.place_elsewhere(1, &avoid), Some(worker(2)));
        assert_eq!(three.place(2, &avoid), None, "reserves worker 1");
        assert_eq!(three.place_elsewhere(1, &avoid), Some(worker(2)));
        assert_eq!(three.place_elsewhere(1, &avoid), None);
        assert_eq!(three.place_elsewhere(10, &BTreeSet::new()), None, "and reserves nothing itself");
        assert_eq!(three.place(9, &BTreeSet::new()), Some(worker(0)));
    }

    #[test]
    fn a_large_task_in_front_reserves_a_worker() {
        let mut round = round(&[4, 2]);
        let none = BTreeSet::new();
        assert_eq!(round.place(1, &none), Some(worker(0)));
        assert_eq!(round.place(4, &none), None);
        assert_eq!(round.place(1, &none), Some(worker(1)));
        assert_eq!(round.place(1, &none), Some(worker(1)));
        assert_eq!(round.place(1, &none), None, "the free cores of worker 0 are reserved");
    }

    #[test]
    fn batch_work_gets_what_is_not_kept_and_not_held() {
        let (mut fleet, mut ledger, mut round) = (fleet(&[4, 3, 1]), Ledger::default(), Round::default());
        let none = BTreeSet::new();
        round.follow(&mut fleet, &mut ledger, 2, |_| true);
        assert_eq!(round.place(2, &none), Some(worker(0)));
        book(&mut ledger, 1, 0, 2);
        round.follow(&mut fleet, &mut ledger, 2, |_| true);
        round.keep();
        assert_eq!(round.largest(), 2);
        let placed: Vec<_> = std::iter::from_fn(|| round.place(1, &none)).collect();
        assert_eq!(placed, [0, 0, 1, 2].map(worker));
    }

    proptest! {
        #[test]
        fn a_round_never_gives_more_than_a_worker_has(
            sizes in prop::collection::vec(1_u32..6, 1..5),
            wanted in prop::collection::vec((1_u32..6, 0_usize..5), 0..40),
        ) {
            let mut round = round(&sizes);
            let mut used = vec![0_u32; sizes.len()];
            for (cores, avoided) in wanted {
                let avoid = BTreeSet::from([worker(avoided)]);
                if let Some(placed) = round.place(cores, &avoid) {
                    let number = (0..sizes.len()).find(|number| worker(*number) == placed).unwrap();
                    used[number] += cores;
                    prop_assert!(used[number] <= sizes[number]);
                    let others = sizes.iter().enumerate().any(|(n, size)| n != avoided && *size >= cores);
                    prop_assert!(number != avoided || !others);
                }
            }
        }
    }
}
