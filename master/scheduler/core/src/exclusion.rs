//! Which workers get no tasks for a while, and why. Pure.
//!
//! A failed fetch does not say which of its two workers is at fault. So the failed pairs are kept, and few workers are excluded
//! so that no such pair is left among the others. One worker always remains: it needs no peer to read what it wrote itself.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use lake_proto::WorkerId;

/// How long a fault excludes a worker. Twice as long each time that the fault comes back.
pub const EXCLUSION_TIME: Duration = Duration::from_secs(60);
const MAX_DOUBLINGS: u32 = 4;
/// A fault that has not come back for so long counts as new.
const REMEMBERED_FOR: Duration = Duration::from_secs(3_600);
const MAX_NAMED_PEERS: usize = 3;

/// Why a worker is excluded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exclusion {
    /// These workers could not fetch from it.
    Unreachable(Vec<WorkerId>),
    /// It could not fetch from these workers.
    CannotFetch(Vec<WorkerId>),
    /// A task could not write to its disk, with this message.
    Disk(String),
    /// A task that then succeeded elsewhere could not reach an object store from it, with this message.
    Store(String),
    /// Second attempts elsewhere were much faster than its own.
    Slow,
}

impl Exclusion {
    /// The label in metrics and in the API.
    pub const fn reason(&self) -> &'static str {
        match self {
            Self::Unreachable(_) => "unreachable",
            Self::CannotFetch(_) => "cannot_fetch",
            Self::Disk(_) => "disk",
            Self::Store(_) => "store",
            Self::Slow => "slow",
        }
    }
}

impl fmt::Display for Exclusion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(peers) => write!(f, "its Flight port is not reached by {}", list(peers)),
            Self::CannotFetch(peers) => write!(f, "it cannot reach the Flight port of {}", list(peers)),
            Self::Disk(message) => write!(f, "it cannot write to its disk: {message}"),
            Self::Store(message) => write!(f, "it cannot reach an object store that others reach: {message}"),
            Self::Slow => f.write_str("other workers did its tasks in less than half the time"),
        }
    }
}

/// What was seen to be wrong with workers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Symptom {
    Disk(WorkerId),
    Store(WorkerId),
    Slow(WorkerId),
    Cut { reader: WorkerId, holder: WorkerId },
}

#[derive(Debug)]
struct Episode {
    until: Duration,
    doublings: u32,
    message: String,
}

/// The symptoms of all workers.
#[derive(Debug, Default)]
pub(crate) struct Symptoms {
    current: BTreeMap<Symptom, Episode>,
    past: BTreeMap<Symptom, Episode>,
    due_at: Option<Duration>,
}

impl Symptoms {
    pub(crate) fn record(&mut self, now: Duration, symptom: Symptom, message: String) {
        if self.current.contains_key(&symptom) {
            return;
        }
        self.past.retain(|_, episode| now.saturating_sub(episode.until) < REMEMBERED_FOR);
        let doublings = self.past.remove(&symptom).map_or(0, |episode| (episode.doublings + 1).min(MAX_DOUBLINGS));
        let until = now.saturating_add(EXCLUSION_TIME * 2_u32.pow(doublings));
        // The cuts towards one holder end together: the last one alone would put the blame on its reader.
        if let Symptom::Cut { holder, .. } = &symptom {
            for (other, episode) in &mut self.current {
                if matches!(other, Symptom::Cut { holder: same, .. } if same == holder) {
                    episode.until = until;
                }
            }
        }
        self.current.insert(symptom, Episode { until, doublings, message });
        self.update_due_at();
    }

    /// Ends the episodes whose time is over; whether there were any.
    pub(crate) fn expire(&mut self, now: Duration) -> bool {
        if self.due_at.is_none_or(|due| now < due) {
            return false;
        }
        let (over, current): (BTreeMap<_, _>, BTreeMap<_, _>) =
            std::mem::take(&mut self.current).into_iter().partition(|(_, episode)| episode.until <= now);
        self.past.extend(over);
        self.current = current;
        self.update_due_at();
        true
    }

    pub(crate) fn forget(&mut self, is_meant: impl Fn(&Symptom) -> bool) {
        self.current.retain(|symptom, _| !is_meant(symptom));
        self.update_due_at();
    }

    pub(crate) fn forget_worker(&mut self, lost: &WorkerId) {
        self.forget(|symptom| match symptom {
            Symptom::Disk(worker) | Symptom::Store(worker) | Symptom::Slow(worker) => worker == lost,
            Symptom::Cut { reader, holder } => reader == lost || holder == lost,
        });
    }

    /// When the next episode ends; none without symptoms.
    pub(crate) const fn due_at(&self) -> Option<Duration> {
        self.due_at
    }

    /// Readers and holders between which a fetch has failed.
    pub(crate) fn cuts(&self) -> impl Iterator<Item = (&WorkerId, &WorkerId)> {
        self.current.keys().filter_map(|symptom| match symptom {
            Symptom::Cut { reader, holder } => Some((reader, holder)),
            Symptom::Disk(_) | Symptom::Store(_) | Symptom::Slow(_) => None,
        })
    }

    /// Which of `workers` to exclude: never all of them.
    pub(crate) fn exclusions(
        &self,
        mut workers: BTreeSet<&WorkerId>,
        silent: &BTreeSet<WorkerId>,
    ) -> BTreeMap<WorkerId, Exclusion> {
        let mut excluded = BTreeMap::new();
        for (symptom, episode) in &self.current {
            if let Symptom::Disk(worker) = symptom
                && workers.contains(worker)
            {
                excluded.insert(worker.clone(), Exclusion::Disk(episode.message.clone()));
            }
        }
        if excluded.len() == workers.len() {
            excluded.clear();
        }
        workers.retain(|worker| !excluded.contains_key(*worker));
        while let Some((worker, exclusion)) = self.most_cut(&workers) {
            workers.remove(&worker);
            excluded.insert(worker, exclusion);
        }
        // A slow worker is better than waiting for a silent one.
        workers.retain(|worker| !silent.contains(*worker));
        // Where most workers are slow, that is the speed of the cluster. Where most have missed a store, it was away.
        let impaired = workers.iter().copied().filter_map(|worker| {
            let store = self.current.get(&Symptom::Store(worker.clone()));
            let slow = self.current.contains_key(&Symptom::Slow(worker.clone())).then_some(Exclusion::Slow);
            Some((worker.clone(), store.map(|episode| Exclusion::Store(episode.message.clone())).or(slow)?))
        });
        excluded.extend(impaired.take(workers.len() / 2));
        excluded
    }

    /// The one of `workers` with most cuts among them. In a tie the reader, because its outputs stay readable.
    fn most_cut(&self, workers: &BTreeSet<&WorkerId>) -> Option<(WorkerId, Exclusion)> {
        let mut peers: BTreeMap<&WorkerId, (Vec<WorkerId>, Vec<WorkerId>)> = BTreeMap::new();
        for (reader, holder) in self.cuts() {
            if workers.contains(reader) && workers.contains(holder) {
                peers.entry(reader).or_default().0.push(holder.clone());
                peers.entry(holder).or_default().1.push(reader.clone());
            }
        }
        let (worker, (holders, readers)) =
            peers.into_iter().max_by_key(|(_, (holders, readers))| (holders.len() + readers.len(), holders.len()))?;
        let exclusion = if readers.len() > holders.len() {
            Exclusion::Unreachable(readers)
        } else {
            Exclusion::CannotFetch(holders)
        };
        Some((worker.clone(), exclusion))
    }

    fn update_due_at(&mut self) {
        self.due_at = self.current.values().map(|episode| episode.until).min();
    }
}

fn list(peers: &[WorkerId]) -> String {
    let named: Vec<&str> = peers.iter().take(MAX_NAMED_PEERS).map(WorkerId::as_str).collect();
    match peers.len() - named.len() {
        0 => named.join(", "),
        more => format!("{} and {more} more", named.join(", ")),
    }
}
