//! Registered functions whose name another has taken. As in classic Spark, earlier data frames go on calling them. Pure.

use std::collections::VecDeque;

use parking_lot::Mutex;

use crate::python_function::Function;

/// Steps that are older than all of these call a later function.
const MAX_FUNCTIONS: usize = 1_000;

/// In the order of their replacement, each with the number of the client's first step after it.
#[derive(Default)]
pub(crate) struct ReplacedFunctions(Mutex<VecDeque<(i64, String, Function)>>);

impl ReplacedFunctions {
    pub(crate) fn insert(&self, next_plan_id: i64, name: &str, function: Function) {
        // A client that does not say how far it has counted has no earlier steps.
        if next_plan_id == 0 {
            return;
        }
        let mut all = self.0.lock();
        if all.len() == MAX_FUNCTIONS {
            all.pop_front();
        }
        all.push_back((next_plan_id, name.to_owned(), function));
    }

    /// The one that had this name when the step was made. `None` if it still has it.
    pub(crate) fn find(&self, name: &str, plan_id: i64) -> Option<Function> {
        let all = self.0.lock();
        all.iter().find(|(end, own, _)| plan_id < *end && own == name).map(|(.., function)| function.clone())
    }
}
