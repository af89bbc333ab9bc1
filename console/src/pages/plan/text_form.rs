//! A plan from the text that DataFusion displays of it, with or without metrics. Pure.

use lake_record::{OperatorMetrics, OperatorRecord};

/// What DataFusion writes behind counts, times and sizes; the longer of two that end alike comes first.
const COUNTS: [(&str, f64); 5] = [("K", 1e3), ("M", 1e6), ("B", 1e9), ("T", 1e12), ("", 1.0)];
const TIMES: [(&str, f64); 4] = [("ns", 1.0), ("µs", 1e3), ("ms", 1e6), ("s", 1e9)];
const SIZES: [(&str, f64); 5] =
    [("KB", 1_024.0), ("MB", 1_048_576.0), ("GB", 1_073_741_824.0), ("TB", 1_099_511_627_776.0), ("B", 1.0)];

/// An operator for each line, two blanks for each level. Large figures are as rounded as in the text.
pub(crate) fn parse(plan: &str) -> Vec<OperatorRecord> {
    let mut operators = Vec::new();
    for line in plan.lines() {
        let content = line.trim_start();
        let (detail, metrics) = content.rsplit_once(", metrics=[").unwrap_or((content, ""));
        let name = detail.split([':', ' ', ',']).next().unwrap_or_default();
        // A constant may have line breaks.
        if !name.ends_with("Exec") {
            continue;
        }
        let figure = |key, units| figure(metrics, key, units).unwrap_or(0);
        let metrics = OperatorMetrics {
            output_rows: figure("output_rows", &COUNTS[..]),
            compute_ns: figure("elapsed_compute", &TIMES[..]),
            spilled_bytes: figure("spilled_bytes", &SIZES[..]),
            spills: figure("spill_count", &COUNTS[..]),
        };
        let depth = u32::try_from((line.len() - content.len()) / 2).unwrap_or(u32::MAX);
        operators.push(OperatorRecord { depth, name: name.to_owned(), detail: detail.to_owned(), metrics });
    }
    operators
}

fn figure(metrics: &str, key: &str, units: &[(&str, f64)]) -> Option<u64> {
    let mut pairs = metrics.trim_end_matches(']').split(", ").filter_map(|pair| pair.split_once('='));
    let (_, value) = pairs.find(|(name, _)| *name == key)?;
    let scaled =
        units.iter().find_map(|(unit, factor)| Some(value.strip_suffix(unit)?.trim().parse::<f64>().ok()? * factor));
    format!("{:.0}", scaled?).parse().ok()
}
