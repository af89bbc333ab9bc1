//! The one watermark of a query, from the latest event times of its `withWatermark` steps. Pure.

/// `spark.sql.streaming.multipleWatermarkPolicy`: which step decides.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum WatermarkPolicy {
    /// The slowest.
    #[default]
    Min,
    /// The fastest.
    Max,
}

/// The event times that one step has seen in a batch, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EventTimes {
    pub(crate) min_ms: i64,
    pub(crate) average_ms: i64,
    pub(crate) max_ms: i64,
    pub(crate) delay_ms: i64,
}

/// As in Spark, only the watermark itself is stored. After a restart each step counts as 0 until it has had a row.
#[derive(Debug, Clone, Default)]
pub(crate) struct WatermarkTracker {
    pub(crate) watermark_ms: i64,
    steps: Vec<i64>,
}

impl WatermarkTracker {
    pub(crate) const fn new(watermark_ms: i64) -> Self {
        Self { watermark_ms, steps: Vec::new() }
    }

    /// `times` has one item for each step, `None` without rows.
    pub(crate) fn advance(&mut self, times: &[Option<EventTimes>], policy: WatermarkPolicy) {
        self.steps.resize(times.len(), 0);
        for (step, times) in self.steps.iter_mut().zip(times) {
            *step = times.map_or(*step, |times| times.max_ms.saturating_sub(times.delay_ms).max(*step));
        }
        let chosen = match policy {
            WatermarkPolicy::Min => self.steps.iter().min(),
            WatermarkPolicy::Max => self.steps.iter().max(),
        };
        self.watermark_ms = self.watermark_ms.max(chosen.copied().unwrap_or(0));
    }
}
