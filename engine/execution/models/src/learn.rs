//! From rows to a model and how good it is. Pure: the same rows give the same model, whatever their order is.

use std::collections::BTreeMap;

use datafusion::error::Result;
use lake_engine_base::{EngineError, ErrorCode};
use lake_job::{Model, ModelKind};
use lake_proto::ErrorClass;

use super::bins::Binned;
use super::clusters::{self, Clusters};
use super::document::{Document, Feature, Scorer};
use super::examples::{Examples, MANY_ROWS, Rows, refused};
use super::measures::{self, Measures};
use super::spread::Spread;
use super::trees::{Ground, Grown};
use super::weights::{self, Weights};

/// The share by which a number may change when it is stored as a `float`.
const FLOAT_ERROR: f64 = 1e-7;

/// A model with what is known of it.
pub(super) struct Learned {
    pub(super) document: Document,
    pub(super) learned_rows: usize,
    pub(super) held_out_rows: usize,
    pub(super) measures: Measures,
    /// The share of each feature in what the model explains, in the order of the features.
    pub(super) importance: Vec<f64>,
}

/// # Errors
/// `data-quality` when the rows teach nothing, a feature gives the target away, or a limit is not met; `invalid-job` when the
/// kind does not fit the target.
pub(super) fn learn(rows: Rows, model: &Model) -> Result<Learned> {
    let examples = Examples::of(rows, model)?;
    let is_classes = match &model.target {
        Some(target) => has_classes(&examples, target, model)?,
        None => false,
    };
    let (document, gains) = fitted(&examples, model, is_classes);
    if document.centers.len() == 1 {
        return Err(refused("all rows have the same features: there are no groups").into());
    }
    let scorer = Scorer::new(document)?;
    let (target, tested) = examples.target.split_at(examples.learned);
    let columns: Vec<&[f64]> =
        examples.features.iter().map(|column| column.get(examples.learned..).unwrap_or_default()).collect();
    let scores = scorer.scores(&columns, tested.len());
    let measures = if model.target.is_none() {
        measures::of_groups(&scorer.groups(&columns, tested.len()))
    } else if is_classes {
        measures::of_classes(&scores, tested)
    } else {
        measures::of_numbers(&scores, tested)
    };
    if let Some(problem) = measures::unmet(&model.limits, &measures, tested.len()) {
        return Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::ModelQuality, problem).into());
    }
    let all: f64 = gains.iter().sum();
    let importance = gains.into_iter().map(|gain| if all > 0.0 { gain / all } else { 0.0 }).collect();
    let (learned_rows, held_out_rows) = (target.len(), tested.len());
    let mut document = scorer.document;
    document.spread = Some(Spread::of(&scores));
    for (feature, column) in document.features.iter_mut().zip(&examples.features) {
        feature.spread = Some(Spread::of(column.get(..learned_rows).unwrap_or_default()));
    }
    Ok(Learned { document, learned_rows, held_out_rows, measures, importance })
}

/// Whether the model predicts classes.
///
/// # Errors
/// As [`learn`], for what rows say of their target.
fn has_classes(examples: &Examples, target: &str, model: &Model) -> Result<bool> {
    let learned = examples.target.get(..examples.learned).unwrap_or_default();
    if learned.iter().all(|value| Some(value) == learned.first()) {
        return Err(refused(format!("'{target}' has one value in all rows: there is nothing to predict")).into());
    }
    let are_classes = examples.target.iter().all(|value| [0.0, 1.0].contains(value));
    if model.kind == ModelKind::Logistic && !are_classes {
        let message = format!("'{target}' has other values than 0 and 1: write kind = \"linear\"");
        return Err(EngineError::invalid("model-columns", message).into());
    }
    let are_predicted = are_classes && model.kind != ModelKind::Linear;
    if are_predicted {
        refuse_answers(examples, target, model)?;
    } else {
        refuse_copies(examples, target, model)?;
    }
    Ok(are_predicted)
}

/// The model, and how much each feature explains.
fn fitted(examples: &Examples, model: &Model, is_classes: bool) -> (Document, Vec<f64>) {
    let target = examples.target.get(..examples.learned).unwrap_or_default();
    let named = model.features.iter().zip(&examples.categories);
    let features = named.map(|(name, categories)| Feature {
        name: name.clone(),
        categories: categories.clone(),
        ..Feature::default()
    });
    let mut document = Document::new(model.kind, model.target.clone(), features.collect());
    let is_forest = model.kind == ModelKind::RandomForest;
    match model.kind {
        ModelKind::RandomForest | ModelKind::GradientBoosting => {
            let binned: Vec<Binned> =
                examples.features.iter().map(|column| Binned::of(column, examples.learned)).collect();
            let ground = Ground {
                features: &binned,
                target,
                is_classes,
                trees: model.trees,
                depth: model.depth,
                seed: u64::from(model.seed),
            };
            let Grown { base, trees, gains } = if is_forest { ground.forest() } else { ground.boosting() };
            (document.base, document.trees) = (base, trees);
            // The leaves of a forest are probabilities already.
            document.is_logistic = is_classes && !is_forest;
            (document, gains)
        }
        ModelKind::Logistic | ModelKind::Linear => {
            let Weights { base, weights, means, gains } = weights::fit(&examples.features, target, is_classes);
            document.features.iter_mut().zip(means).for_each(|(feature, mean)| feature.mean = Some(mean));
            (document.base, document.weights, document.is_logistic) = (base, weights, is_classes);
            (document, gains)
        }
        ModelKind::Kmeans => {
            let count = model.clusters.unwrap_or_default() as usize;
            let Clusters { centers, scales, gains } =
                clusters::fit(&examples.features, examples.learned, count, u64::from(model.seed));
            for (feature, (mean, deviation)) in document.features.iter_mut().zip(scales) {
                (feature.mean, feature.deviation) = (Some(mean), Some(deviation));
            }
            document.centers = centers;
            (document, gains)
        }
    }
}

/// Refuses a feature that is the target under another name, wherever it has a value.
fn refuse_copies(examples: &Examples, target: &str, model: &Model) -> Result<()> {
    for ((name, column), categories) in model.features.iter().zip(&examples.features).zip(&examples.categories) {
        let known = || column.iter().zip(&examples.target).filter(|(value, _)| !value.is_nan());
        let is_copy = categories.is_none()
            && known().all(|(value, wanted)| (value - wanted).abs() <= wanted.abs() * FLOAT_ERROR)
            && known().zip(known().skip(1)).any(|((value, _), (next, _))| value != next);
        let rows = known().count();
        if is_copy && rows >= MANY_ROWS {
            let message = format!("'{name}' is a copy of '{target}' in all {rows} rows: leave it out of 'features'");
            return Err(refused(message).into());
        }
    }
    Ok(())
}

/// Refuses a feature that alone separates the classes in every row. It is a consequence of the target, and is not known when
/// the model is asked.
fn refuse_answers(examples: &Examples, target: &str, model: &Model) -> Result<()> {
    for ((name, column), categories) in model.features.iter().zip(&examples.features).zip(&examples.categories) {
        // Texts are in the order of their targets, so each that only one row has is in its place by definition.
        let mut rows_of_texts: BTreeMap<u64, usize> = BTreeMap::new();
        for value in column.iter().filter(|_| categories.is_some()) {
            *rows_of_texts.entry(value.to_bits()).or_default() += 1;
        }
        let says_something = |value: f64| !value.is_nan() && rows_of_texts.get(&value.to_bits()) != Some(&1);
        // Of each class its rows, those with a value, and the least and the greatest one.
        let (mut all, mut with_value) = ([0_usize; 2], [0_usize; 2]);
        let mut ranges = [(f64::INFINITY, f64::NEG_INFINITY); 2];
        for (value, class) in column.iter().zip(&examples.target) {
            let class = usize::from(*class > 0.5);
            all[class] += 1;
            if says_something(*value) {
                with_value[class] += 1;
                ranges[class] = (ranges[class].0.min(*value), ranges[class].1.max(*value));
            }
        }
        let [no, yes] = ranges;
        // Where one class has no values, it is missing values that separate them, and no row of the other class may have one.
        let are_separate = !with_value.contains(&0) || with_value.iter().zip(&all).any(|(some, all)| some == all);
        let known: usize = with_value.iter().sum();
        if known >= MANY_ROWS && are_separate && (no.1 < yes.0 || yes.1 < no.0) {
            let message = format!(
                "'{name}' alone gives '{target}' away in all {known} rows: take only what was known before, or leave it out of \
                 'features'"
            );
            return Err(refused(message).into());
        }
    }
    Ok(())
}
