//! How the cluster was used in the last hour, in memory, and in a file while the master is stopped. Edge.

use std::collections::VecDeque;
use std::io;
use std::path::Path;

use lake_web::pages::Sample;
use parking_lot::Mutex;

/// An hour of them.
const KEPT: usize = 361;

/// Samples of the times at which this master led, the oldest first.
#[derive(Default)]
pub(crate) struct Samples {
    samples: Mutex<VecDeque<Sample>>,
}

impl Samples {
    /// All that are kept.
    pub(crate) fn all(&self) -> Vec<Sample> {
        self.samples.lock().iter().copied().collect()
    }

    /// Adds one. The oldest one makes room.
    pub(crate) fn push(&self, sample: Sample) {
        let mut samples = self.samples.lock();
        samples.push_back(sample);
        while samples.len() > KEPT {
            samples.pop_front();
        }
    }

    /// Adds those of a file that [`Self::save`] wrote.
    ///
    /// # Errors
    /// When there is no such file, or it is damaged.
    pub(crate) fn load(&self, file: &Path) -> io::Result<()> {
        let saved: Vec<Sample> = serde_json::from_slice(&std::fs::read(file)?)?;
        saved.into_iter().for_each(|sample| self.push(sample));
        Ok(())
    }

    /// Writes all into a file.
    ///
    /// # Errors
    /// When it cannot be written.
    pub(crate) fn save(&self, file: &Path) -> io::Result<()> {
        std::fs::write(file, serde_json::to_vec(&self.all())?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saved_samples_are_read_again_and_a_damaged_file_gives_none() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("usage.json");
        let (before, after) = (Samples::default(), Samples::default());
        before.push(Sample { at_ms: 5, cores_used: 2, ..Sample::default() });
        std::fs::write(&file, "[{").unwrap();
        assert!(after.load(&file).is_err());
        before.save(&file).unwrap();
        after.load(&file).unwrap();
        assert_eq!(after.all(), before.all());
    }

    #[test]
    fn an_hour_is_kept() {
        let samples = Samples::default();
        for at_ms in 0..1_000 {
            samples.push(Sample { at_ms, ..Sample::default() });
        }
        let kept = samples.all();
        assert_eq!((kept.len(), kept[0].at_ms, kept[KEPT - 1].at_ms), (KEPT, 1_000 - KEPT as u64, 999));
    }
}
