//! A model as text, which other programs can read, too, and what it answers. Pure.
//!
//! The text is JSON, in the column `model` of the model's table; docs/guides/models.md has its meaning. Tables keep it for
//! years: later formats get another number, and this one stays readable.

use datafusion::error::Result;
use lake_engine_base::EngineError;
use lake_job::ModelKind;
use serde::{Deserialize, Serialize};

use super::clusters::{Space, nearest};
use super::forest::{Forest, Tree};
use super::spread::Spread;

/// The newest format that is understood here.
const FORMAT: u32 = 1;

/// What was learned. A score is `base`, a part for each weight, and the value of one leaf of each tree. With groups it is the
/// number of one of them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Document {
    format: u32,
    pub(super) kind: ModelKind,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) target: Option<String>,
    pub(super) features: Vec<Feature>,
    /// Whether a score becomes a probability by the logistic function.
    pub(super) is_logistic: bool,
    pub(super) base: f64,
    /// One for each feature; empty when there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) weights: Vec<f64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) trees: Vec<Tree>,
    /// The middle of each group, in deviations from the means of the features.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) centers: Vec<Vec<f64>>,
    /// How scores are spread over the rows that were held out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) spread: Option<Spread>,
}

/// A column that a model predicts from.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Feature {
    pub(super) name: String,
    /// Texts that stand for 0, 1 and so on; all others are missing values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) categories: Option<Vec<String>>,
    /// What weights and groups take for a missing value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) mean: Option<f64>,
    /// The unit in which groups measure distances.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) deviation: Option<f64>,
    /// How its values are spread over the rows that the model has learned from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) spread: Option<Spread>,
}

/// `1 / (1 + e^-score)`.
pub(super) fn logistic(score: f64) -> f64 {
    1.0 / (1.0 + (-score).exp())
}

/// A model that can be asked.
#[derive(Debug)]
pub(super) struct Scorer {
    pub(super) document: Document,
    trees: Forest,
    /// Mean and deviation of each feature, for groups.
    scales: Vec<(f64, f64)>,
}

impl Document {
    /// A model that has learned nothing yet.
    pub(super) fn new(kind: ModelKind, target: Option<String>, features: Vec<Feature>) -> Self {
        Self {
            format: FORMAT,
            kind,
            target,
            features,
            is_logistic: false,
            base: 0.0,
            weights: Vec::new(),
            trees: Vec::new(),
            centers: Vec::new(),
            spread: None,
        }
    }

    /// The document in a text.
    ///
    /// # Errors
    /// `invalid-job` when a later release has written it, or no release has.
    pub(super) fn read(text: &[u8]) -> Result<Self> {
        #[derive(Deserialize)]
        struct Head {
            format: u32,
        }

        let damaged = |error: serde_json::Error| unreadable(&format!("it is not a model: {error}"));
        let Head { format } = serde_json::from_slice(text).map_err(damaged)?;
        if format > FORMAT {
            let message = format!("it has format {format}, and this release reads formats up to {FORMAT}");
            return Err(unreadable(&message).into());
        }
        Ok(serde_json::from_slice(text).map_err(damaged)?)
    }
}

fn unreadable(why: &str) -> EngineError {
    EngineError::invalid("model-format", format!("the model cannot be read: {why}; train it again"))
}

impl Scorer {
    /// # Errors
    /// `invalid-job` when the document contradicts itself.
    pub(super) fn new(document: Document) -> Result<Self> {
        let features = document.features.len();
        let trees = Forest::of(&document.trees, features);
        let trees = trees.filter(|_| [0, features].contains(&document.weights.len()));
        let scale = |feature: &Feature| Some((feature.mean?, feature.deviation.filter(|deviation| *deviation > 0.0)?));
        let scales: Option<Vec<(f64, f64)>> = match document.centers.is_empty() {
            true => Some(Vec::new()),
            false => document.features.iter().map(scale).collect(),
        };
        let scales = scales.filter(|_| document.centers.iter().all(|center| center.len() == features));
        let (trees, scales) = trees.zip(scales).ok_or_else(|| unreadable("its parts do not fit together"))?;
        Ok(Self { document, trees, scales })
    }

    /// How the features are spread over the rows that were learned from, and last the scores over those that were held out.
    ///
    /// # Errors
    /// `invalid-job` when the document does not say.
    pub(super) fn spreads(&self) -> Result<Vec<&Spread>> {
        let Document { features, spread, .. } = &self.document;
        let spreads = features.iter().map(|feature| feature.spread.as_ref()).chain([spread.as_ref()]);
        let known: Option<Vec<&Spread>> = spreads.collect();
        Ok(known.ok_or_else(|| unreadable("it does not say how the rows were that it has learned from"))?)
    }

    /// The score of each row. `columns` are the features, in their order, texts by their places among the categories.
    pub(super) fn scores(&self, columns: &[&[f64]], rows: usize) -> Vec<f64> {
        if !self.document.centers.is_empty() {
            return self.groups(columns, rows).into_iter().map(|(number, ..)| number as f64).collect();
        }
        let Document { features, weights, base, is_logistic, .. } = &self.document;
        let mut scores = vec![*base; rows];
        for ((weight, feature), column) in weights.iter().zip(features).zip(columns) {
            let missing = feature.mean.unwrap_or_default();
            for (score, value) in scores.iter_mut().zip(*column) {
                *score += weight * if value.is_nan() { missing } else { *value };
            }
        }
        self.trees.add_to(&mut scores, columns);
        if *is_logistic {
            scores.iter_mut().for_each(|score| *score = logistic(*score));
        }
        scores
    }

    /// The number of each row's group, with the squares of the row's distances to the middle of the group and to that of all rows.
    pub(super) fn groups(&self, columns: &[&[f64]], rows: usize) -> Vec<(usize, f64, f64)> {
        let space = Space { columns, scales: &self.scales };
        let mut point = Vec::new();
        let place = |row| {
            space.locate(row, &mut point);
            let (number, within) = nearest(&self.document.centers, &point);
            (number, within, point.iter().map(|value| value * value).sum::<f64>())
        };
        (0..rows).map(place).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// As it stands in tables: every later release has to read it.
    const STORED: &str = r#"{"format":1,"kind":"gradient_boosting","target":"churned","features":[{"name":"age"},
        {"name":"country","categories":["DE","FR"]}],"is_logistic":true,"base":-1.0,
        "trees":[{"feature":[0,1,0,0,0],"limit":[30.5,null,null,null,null],"left":[1,3,0,0,0],
        "value":[0.0,0.0,3.0,1.0,2.0]}]}"#;

    #[test]
    fn a_stored_model_answers_as_when_it_was_stored() {
        let document = Document::read(STORED.as_bytes()).unwrap();
        assert_eq!(Document::read(&serde_json::to_vec(&document).unwrap()).unwrap(), document);
        let scorer = Scorer::new(document).unwrap();
        let (age, country) = ([20.0, 20.0, 31.0, f64::NAN], [1.0, f64::NAN, 0.0, f64::NAN]);
        let expected = [2.0, 1.0, 3.0, 1.0].map(|leaf| logistic(leaf - 1.0));
        assert_eq!(scorer.scores(&[&age, &country], 4), expected);
        // More rows than walk side by side.
        let (ages, countries) = ([age; 5].concat(), [country; 5].concat());
        assert_eq!(scorer.scores(&[&ages, &countries], 20), [expected; 5].concat());
    }

    #[test]
    fn weights_take_the_mean_for_a_missing_value() {
        let feature = Feature { name: "age".to_owned(), mean: Some(40.0), ..Feature::default() };
        let document = Document::new(ModelKind::Linear, Some("spent".to_owned()), vec![feature]);
        let scorer = Scorer::new(Document { base: 1.0, weights: vec![0.5], ..document }).unwrap();
        assert_eq!(scorer.scores(&[&[10.0, f64::NAN]], 2), [6.0, 21.0]);
    }

    #[test]
    fn the_nearest_group_is_the_answer() {
        let feature = |mean, deviation| Feature { mean: Some(mean), deviation: Some(deviation), ..Feature::default() };
        let document = Document::new(ModelKind::Kmeans, None, vec![feature(40.0, 10.0), feature(0.0, 1.0)]);
        let centers = vec![vec![-1.0, 0.0], vec![2.0, 0.5]];
        let stored = serde_json::to_vec(&Document { centers, ..document }).unwrap();
        let scorer = Scorer::new(Document::read(&stored).unwrap()).unwrap();
        let (age, orders) = ([25.0, 70.0, f64::NAN], [0.0, 1.0, f64::NAN]);
        assert_eq!(scorer.scores(&[&age, &orders], 3), [0.0, 1.0, 0.0]);
        let damaged = String::from_utf8(stored).unwrap().replace("[-1.0,0.0]", "[-1.0]");
        assert!(Document::read(damaged.as_bytes()).and_then(Scorer::new).is_err());
    }

    #[test]
    fn what_is_newer_or_damaged_is_refused() {
        for (from, to, words) in [
            ("\"format\":1", "\"format\":2", "formats up to 1"),
            ("\"format\":1,", "", "not a model"),
            ("[1,3,0,0,0]", "[1,0,0,0]", "do not fit"),
            ("[1,3,0,0,0]", "[1,1,0,0,0]", "do not fit"),
            ("[1,3,0,0,0]", "[1,4,0,0,0]", "do not fit"),
            ("\"feature\":[0", "\"feature\":[2", "do not fit"),
        ] {
            let text = STORED.replace(from, to);
            let error = Document::read(text.as_bytes()).and_then(Scorer::new).unwrap_err();
            let error = EngineError::from(error);
            assert!(error.code() == "model-format" && error.to_string().contains(words), "{error}");
        }
    }
}
