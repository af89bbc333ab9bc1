//! What transformers and models make of one row. Each gives a vector, which may have only one value. Pure.

use std::collections::BTreeMap;

use datafusion::error::Result;
use serde::Deserialize;

use super::decision_tree::{ScoringNode, argmax, leaf};
use super::vector::{Vector, VectorBuilder, index_below};
use super::{MAX_NUMBERS, malformed_call};
use crate::examples::refused;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Transform {
    /// `StringIndexerModel`, which alone takes strings. Without `unseen`, other labels are errors.
    Index {
        column: String,
        labels: BTreeMap<String, f64>,
        unseen: Option<f64>,
    },
    /// `VectorAssembler`, with the name and the size of each input.
    Assemble {
        inputs: Vec<(String, u32)>,
        keep: bool,
        /// What the sparse form costs besides its entries, in words of 4 bytes.
        #[serde(default)]
        sparse_cost: u8,
    },
    /// `OneHotEncoderModel`. A category from `size` on has no value of its own.
    OneHot {
        categories: usize,
        size: usize,
        keep: bool,
    },
    /// `StandardScalerModel`. Without a shift, a sparse vector stays sparse.
    Scale {
        shift: Option<Vec<f64>>,
        factors: Vec<f64>,
    },
    Dense {},
    /// One margin for each row of `coefficients`.
    Linear {
        coefficients: Vec<Vec<f64>>,
        intercepts: Vec<f64>,
    },
    /// The sum of one leaf of each tree.
    Forest {
        features: usize,
        trees: Vec<Vec<ScoringNode>>,
    },
    /// Votes as shares.
    Normalize {},
    /// Margins, times `factor`, as probabilities.
    Softmax {
        factor: f64,
    },
    /// Of margins and a label: the derivative of the log loss by each margin, and then the loss.
    LogLoss {},
    /// The class whose value is greatest in proportion to its threshold.
    Argmax {
        thresholds: Vec<f64>,
    },
}

impl Transform {
    pub(super) fn apply(&self, row: &[Option<Vector<'_>>], output: &mut VectorBuilder) -> Result<()> {
        let input = |at: usize| {
            let value = row.get(at).copied().flatten();
            value.ok_or_else(|| refused("a vector or a category is NULL: drop such rows, or fill them in"))
        };
        match self {
            Self::Index { .. } => return Err(malformed_call().into()),
            Self::Assemble { inputs, keep, sparse_cost } => {
                if !*keep && let Some(((name, _), _)) = inputs.iter().zip(row).find(|(_, value)| value.is_none()) {
                    let remedy = "fill it in, or set handleInvalid to \"skip\" or \"keep\"";
                    return Err(refused(format!("VectorAssembler has found NULL in '{name}': {remedy}")).into());
                }
                assemble(inputs, *sparse_cost, row, output)?;
            }
            Self::OneHot { categories, size, keep } => {
                let value = input(0)?.get(0);
                let index = index_below(value.floor(), *categories).or(keep.then_some(*categories));
                let unseen = || refused(format!("OneHotEncoder has not seen {value}: set handleInvalid to \"keep\""));
                let index = index.ok_or_else(unseen)?;
                output.push_sparse(*size, (index < *size).then_some((index, 1.0)));
            }
            Self::Scale { shift, factors } => {
                scale(input(0)?.with_size(factors.len())?, shift.as_deref(), factors, output)
            }
            Self::Dense {} => output.push_dense(input(0)?.items()),
            Self::Linear { coefficients, intercepts } => {
                let vector = input(0)?.with_size(coefficients.first().map_or(0, Vec::len))?;
                output.push_dense(
                    coefficients.iter().zip(intercepts).map(|(line, intercept)| dot(vector, line) + intercept),
                );
            }
            Self::Forest { features, trees } => output.push_dense(votes(trees, input(0)?.with_size(*features)?)?),
            Self::Normalize {} => {
                let total: f64 = input(0)?.values.iter().sum();
                output.push_dense(input(0)?.items().map(|value| value / total));
            }
            Self::Softmax { factor } => output.push_dense(log_softmax(input(0)?, *factor).into_iter().map(f64::exp)),
            Self::LogLoss {} => {
                let logs = log_softmax(input(0)?, 1.0);
                let label = index_below(input(1)?.get(0), logs.len()).ok_or_else(malformed_call)?;
                let errors = logs.iter().enumerate().map(|(class, log)| log.exp() - f64::from(class == label));
                output.push_dense(errors.chain(logs.get(label).map(|log| -log)));
            }
            Self::Argmax { thresholds } => {
                let scaled = input(0)?.items().zip(thresholds).map(|(value, threshold)| value / threshold);
                output.push_dense([argmax(scaled) as f64]);
            }
        }
        output.check_size()
    }
}

fn assemble(
    inputs: &[(String, u32)],
    sparse_cost: u8,
    row: &[Option<Vector<'_>>],
    output: &mut VectorBuilder,
) -> Result<()> {
    let mut entries: Vec<(usize, f64)> = Vec::with_capacity(row.len());
    let mut size = 0_usize;
    for ((_, expected), input) in inputs.iter().zip(row) {
        let start = size;
        size += input.map_or(*expected as usize, |vector| vector.size);
        if size > MAX_NUMBERS {
            return Err(malformed_call().into());
        }
        match input {
            Some(vector) => {
                entries.extend(
                    vector.entries().filter(|entry| entry.1 != 0.0).map(|(index, value)| (start + index, value)),
                );
            }
            None => entries.extend((start..size).map(|index| (index, f64::NAN))),
        }
    }
    // Spark takes the form that needs fewer bytes, and programs see which it is.
    if 3 * entries.len() + usize::from(sparse_cost) < 2 * size {
        output.push_sparse(size, entries);
    } else {
        let mut stored = entries.into_iter().peekable();
        output.push_dense((0..size).map(|index| stored.next_if(|entry| entry.0 == index).map_or(0.0, |entry| entry.1)));
    }
    Ok(())
}

fn scale(vector: Vector<'_>, shift: Option<&[f64]>, factors: &[f64], output: &mut VectorBuilder) {
    let scaled = vector.entries().map(|(index, value)| (index, value * factors.get(index).unwrap_or(&0.0)));
    match shift {
        Some(shift) => {
            output.push_dense(
                vector.items().zip(shift).zip(factors).map(|((value, mean), factor)| (value - mean) * factor),
            );
        }
        None if vector.indices.is_some() => output.push_sparse(vector.size, scaled),
        None => output.push_dense(scaled.map(|(_, value)| value)),
    }
}

fn dot(vector: Vector<'_>, weights: &[f64]) -> f64 {
    vector.entries().map(|(index, value)| value * weights.get(index).unwrap_or(&0.0)).sum()
}

fn votes(trees: &[Vec<ScoringNode>], features: Vector<'_>) -> Result<Vec<f64>> {
    let mut sums: Vec<f64> = Vec::new();
    for tree in trees {
        let values = leaf(tree, features).ok_or_else(malformed_call)?;
        sums.resize(values.len(), 0.0);
        sums.iter_mut().zip(values).for_each(|(sum, value)| *sum += value);
    }
    Ok(sums)
}

fn log_softmax(margins: Vector<'_>, factor: f64) -> Vec<f64> {
    let greatest = margins.items().fold(f64::NEG_INFINITY, f64::max);
    let shifted: Vec<f64> = margins.items().map(|margin| (margin - greatest) * factor).collect();
    let total = shifted.iter().map(|margin| margin.exp()).sum::<f64>().ln();
    shifted.into_iter().map(|margin| margin - total).collect()
}
