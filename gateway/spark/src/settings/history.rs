//! The settings under which each step of a data frame was made. Pure.
//!
//! A client sends its steps only with an action. But it numbers them as it makes them, and `lake_spark` says in each call how far
//! it has counted. Without that number, all steps have the settings of their action.

use lake_syntax::FrameSettings;

/// The header with the number that the client's next step gets.
pub(crate) const NEXT_PLAN_ID: &str = "lake-next-plan-id";

#[derive(Debug, Default)]
pub(crate) struct SettingsHistory {
    next_plan_id: i64,
    /// In ascending order: the settings of the steps with a lower number, down to the entry before.
    earlier: Vec<(i64, FrameSettings)>,
}

impl SettingsHistory {
    /// The calls of several threads come in any order.
    pub(crate) fn advance(&mut self, next_plan_id: i64) {
        self.next_plan_id = self.next_plan_id.max(next_plan_id);
    }

    pub(crate) const fn next_plan_id(&self) -> i64 {
        self.next_plan_id
    }

    /// Notes that these settings hold no longer.
    pub(crate) fn close(&mut self, settings: FrameSettings) {
        if self.next_plan_id > self.earlier.last().map_or(0, |(end, _)| *end) {
            self.earlier.push((self.next_plan_id, settings));
        }
    }

    /// `None` for a step that was made after the last change.
    pub(crate) fn find(&self, plan_id: i64) -> Option<&FrameSettings> {
        self.earlier.get(self.earlier.partition_point(|(end, _)| *end <= plan_id)).map(|(_, settings)| settings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_has_the_settings_that_held_when_it_was_numbered() {
        let mut history = SettingsHistory::default();
        for (next_plan_id, zone) in [(0, "no step"), (2, "first"), (1, "no step either"), (3, "second")] {
            history.advance(next_plan_id);
            history.close(FrameSettings { time_zone: zone.to_owned(), is_ansi: true });
        }
        let zones = [0, 1, 2, 3].map(|id| history.find(id).map(|settings| settings.time_zone.as_str()));
        assert_eq!(zones, [Some("first"), Some("first"), Some("second"), None]);
    }
}
