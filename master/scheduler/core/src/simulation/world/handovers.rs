//! Peers copy the outputs of draining workers. Their reports are late and repeated, and may reach another leader.

use super::{Held, World};
use crate::{Event, Handover};

impl World {
    pub(super) fn hand_over(&mut self) {
        for copy in self.machine.start_handovers() {
            assert!(self.machine.is_draining(&copy.source) && self.machine.takes_tasks(&copy.target), "{copy:?}");
            self.handovers.push(copy);
        }
        if self.handovers.is_empty() || self.random.percent(40) {
            return;
        }
        let index = self.random.index(self.handovers.len());
        let copy =
            if self.random.percent(15) { self.handovers[index].clone() } else { self.handovers.swap_remove(index) };
        if self.workers.contains_key(&copy.target) {
            self.copy(copy);
        }
    }

    fn copy(&mut self, Handover { output, source, target }: Handover) {
        let key = (output.query.clone(), output.attempt);
        let is_possible = self.files.contains_key(&key) && self.random.percent(80);
        let Some(held) = self.held.iter().find(|held| is_possible && held.attempt == output && held.worker == source)
        else {
            return self.machine.handover_failed(&target, &output.query, output.attempt);
        };
        let held = Held { attempt: output.clone(), worker: target.clone(), output: held.output.clone(), ..*held };
        self.held.push(held);
        let before = self.machine.stages(&output.query);
        if !self.machine.handover_done(&target, &output.query, output.attempt) {
            return;
        }
        assert_eq!(self.machine.stages(&output.query), before, "a handover has changed the state of a task");
        if let Some(inputs) = self.machine.inputs(&output.query, output.stage) {
            assert!(inputs.iter().any(|input| input.attempt == output.attempt && *input.worker == target));
        }
        self.tally.handovers += 1;
        self.files.get_mut(&key).unwrap().0 = target.clone();
        for reader in self.running.iter_mut().filter(|reader| reader.launch.attempt.query == output.query) {
            for (_, holder, _) in reader.inputs.iter_mut().filter(|(_, _, attempt)| *attempt == output.attempt) {
                holder.clone_from(&target);
            }
        }
        self.event(Event::TimePassed);
    }
}
