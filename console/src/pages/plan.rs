//! A plan as a tree of operators in plain words, the costliest one marked. Pure.

mod detail;
mod text_form;

use std::collections::BTreeSet;

use lake_proto::quantity::{bytes, counted};
use lake_record::{OperatorRecord, QueryRecord, StageRecord};

pub(crate) use self::detail::plain;
pub(crate) use self::text_form::parse;
use crate::findings::work;
use crate::pages::html::{Html, badge, cut, duration, element, meter, scroll, section, share, text, under};
use crate::pages::state::WARN;

/// A larger plan is cut off, and so is a deeper one.
const MAX_OPERATORS: usize = 200;
const MAX_DEPTH: usize = 60;
const MAX_DETAIL: usize = 140;
/// An operator that only hands rows on is shown when it has spilled, or has taken a part of the time: one in so many.
const NOTABLE_PART: u64 = 20;
const PASS_THROUGH_OPERATORS: [&str; 12] = [
    "BarrierExec",
    "BoundedExec",
    "CoalesceBatchesExec",
    "CoalescePartitionsExec",
    "CompressExec",
    "CooperativeExec",
    "JoinSideExec",
    "ProjectionExec",
    "RepartitionExec",
    "SealedExec",
    "SpreadExec",
    "YieldingExec",
];
const READER: &str = "ShuffleReaderExec";

/// The operators of all stages as one plan. Where a stage is read a second time, its reader stays.
pub(crate) fn merge_stages(query: &QueryRecord) -> Vec<OperatorRecord> {
    let (mut plan, mut seen) = (Vec::new(), BTreeSet::new());
    // The operators that are still to come, the next one last, each with the depth of its stage.
    let mut pending = query.stages.last().map(|root| reversed(root, 0)).unwrap_or_default();
    while let Some((operator, below)) = pending.pop() {
        let depth = operator.depth.saturating_add(below);
        let input = read_stage(operator).filter(|id| seen.insert(*id));
        let input = query.stages.iter().find(|stage| Some(stage.stage_id) == input && !stage.operators.is_empty());
        match input {
            Some(stage) => pending.extend(reversed(stage, depth)),
            None => plan.push(OperatorRecord { depth, ..operator.clone() }),
        }
    }
    plan
}

/// The section with the tree of a plan, which has inputs after their consumer; nothing for one without operators.
pub(crate) fn section_of(plan: &[OperatorRecord]) -> Html {
    let total_ns = plan.iter().map(|operator| operator.metrics.compute_ns).fold(0, u64::saturating_add);
    let costliest = plan.iter().max_by_key(|operator| operator.metrics.compute_ns).filter(|_| total_ns > 0);
    let mut tree = Tree { rest: plan, costliest, total_ns, room: MAX_OPERATORS };
    let items = tree.items(0, 0);
    if items.is_empty() {
        return Html::default();
    }
    let mut body = Vec::new();
    if let Some(operator) = costliest {
        let (time, part) = (time(operator.metrics.compute_ns), share(operator.metrics.compute_ns, total_ns));
        let words = format!("The costliest operator is {}, with {time}: {part} of the time of all.", title(operator));
        body.push(element("p", &[], &[text(words)]));
    }
    body.push(scroll("Plan", element("ul", &[("class", "plan")], &[items])));
    let remark = if tree.room == 0 { "its first operators; rows flow upwards" } else { "rows flow upwards" };
    section("plan", "Plan", remark, &body)
}

struct Tree<'a> {
    rest: &'a [OperatorRecord],
    costliest: Option<&'a OperatorRecord>,
    total_ns: u64,
    room: usize,
}

impl Tree<'_> {
    /// The next operators that are at least this deep, with their inputs. `level` counts the calls around this one.
    fn items(&mut self, depth: u32, level: usize) -> Html {
        let mut items = Html::default();
        while let Some((operator, rest)) = self.rest.split_first().filter(|(next, _)| next.depth >= depth) {
            self.rest = rest;
            let is_notable = self.is_costliest(operator)
                || operator.metrics.compute_ns > self.total_ns / NOTABLE_PART
                || operator.metrics.spilled_bytes > 0;
            if self.room == 0
                || level == MAX_DEPTH
                || (PASS_THROUGH_OPERATORS.contains(&operator.name.as_str()) && !is_notable)
            {
                continue;
            }
            self.room -= 1;
            let inputs = self.items(operator.depth.saturating_add(1), level + 1);
            // Below a scan there is only the list of what it is to read.
            let inputs =
                if inputs.is_empty() || operator.is_scan() { Html::default() } else { element("ul", &[], &[inputs]) };
            items.push(&element("li", &[], &[self.card(operator), inputs]));
        }
        items
    }

    fn is_costliest(&self, operator: &OperatorRecord) -> bool {
        self.costliest.is_some_and(|costliest| std::ptr::eq(costliest, operator))
    }

    fn card(&self, operator: &OperatorRecord) -> Html {
        let metrics = &operator.metrics;
        let name = read_stage(operator).map_or_else(|| title(operator), |id| format!("rows of stage {id}"));
        let mut parts = vec![element("b", &[], &[text(name)])];
        if self.is_costliest(operator) {
            parts.extend([text(" "), badge("COSTLIEST", WARN)]);
        }
        let detail = detail::brief(&operator.name, &operator.detail);
        if !detail.is_empty() && operator.name != READER {
            parts.push(under("mono soft", text(cut(&detail, MAX_DETAIL))));
        }
        let mut figures = format!("{} · {}", counted(metrics.output_rows, "row"), time(metrics.compute_ns));
        if metrics.spilled_bytes > 0 {
            figures.push_str(&format!(" · spilled {}", bytes(metrics.spilled_bytes)));
        }
        if *metrics != Default::default() {
            parts.push(meter(metrics.compute_ns, self.total_ns, &figures));
        }
        let class = if self.is_costliest(operator) { "operator costliest" } else { "operator" };
        element("div", &[("class", class)], &parts)
    }
}

/// Sorts and groupings come in pairs: one for each part of the rows, and one that merges the parts.
fn title(OperatorRecord { name, detail, .. }: &OperatorRecord) -> String {
    match name.as_str() {
        "SortPreservingMergeExec" => "merging sorted parts".to_owned(),
        _ if detail.contains("mode=Partial,") => format!("{} each part", work(name)),
        _ => work(name),
    }
}

fn time(nanoseconds: u64) -> String {
    if nanoseconds < 1_000_000 { "< 1 ms".to_owned() } else { duration(nanoseconds / 1_000_000) }
}

fn reversed(stage: &StageRecord, depth: u32) -> Vec<(&OperatorRecord, u32)> {
    stage.operators.iter().rev().map(|operator| (operator, depth)).collect()
}

/// The stage whose rows this operator reads, if it is such a reader.
fn read_stage(operator: &OperatorRecord) -> Option<u32> {
    let (_, rest) = operator.detail.split_once("stage=").filter(|_| operator.name == READER)?;
    rest.split(',').next()?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stage(stage_id: u32, plan: &str) -> StageRecord {
        StageRecord { stage_id, operators: parse(plan), ..StageRecord::default() }
    }

    #[test]
    fn stages_are_one_tree_in_which_each_stands_once() {
        let scan = "FilterExec: a@0 > 1, metrics=[output_rows=7, elapsed_compute=1.5s]\n  CooperativeExec\n    FilesScanExec\n      DataSourceExec";
        let join = "HashJoinExec: on=[(a@0, a@0)], metrics=[elapsed_compute=500ms, spilled_bytes=2.0 KB]\n  \
                    ShuffleReaderExec: stage=1, broadcast=true\n  ShuffleReaderExec: stage=1, partitioning: Hash";
        let query = QueryRecord { stages: vec![stage(1, scan), stage(2, join)], ..QueryRecord::default() };
        let page = section_of(&merge_stages(&query)).into_string();
        let names: Vec<&str> = page.split("<b>").skip(1).filter_map(|rest| rest.split("</b>").next()).collect();
        assert_eq!(names, ["joining", "filtering rows", "reading files", "rows of stage 1"]);
        assert!(page.contains("is filtering rows, with 1.5 s: 75.0 %") && page.contains("spilled 2.0 KiB"), "{page}");
        assert_eq!((page.matches("<ul").count(), page.matches("COSTLIEST").count()), (3, 1));
    }

    #[test]
    fn the_costliest_operator_is_named_as_on_its_card_and_each_has_its_share_as_a_bar() {
        let plan = "AggregateExec: mode=Partial, gby=[], metrics=[elapsed_compute=3s]\n  \
                    FilterExec, metrics=[elapsed_compute=1s]";
        let page = section_of(&parse(plan)).into_string();
        assert!(page.contains("The costliest operator is grouping each part,"), "{page}");
        assert_eq!(page.matches("<progress").count(), 2);
    }

    #[test]
    fn an_operator_that_hands_rows_on_is_shown_when_it_has_spilled() {
        let page = |metrics: &str| {
            let plan = format!("FilterExec, metrics=[elapsed_compute=1s]\n  RepartitionExec, metrics=[{metrics}]");
            section_of(&parse(&plan)).into_string()
        };
        assert!(page("spilled_bytes=3.0 MB").contains("spilled 3.0 MiB"));
        assert!(!page("output_rows=7").contains("passing rows"));
    }
}
