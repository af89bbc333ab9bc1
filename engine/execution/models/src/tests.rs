//! Whole models over made-up rows whose answers are known.

use std::collections::BTreeMap;

use lake_engine_base::EngineError;
use lake_job::{Model, ModelKind};

use super::chance::Chance;
use super::examples::Rows;
use super::learn::{Learned, learn};
use super::train::checked;
use super::values::Texts;

/// A forest over one feature.
pub(super) fn model() -> Model {
    Model {
        kind: ModelKind::RandomForest,
        target: Some("y".to_owned()),
        features: vec!["x".to_owned()],
        split_by: None,
        held_out_basis_points: 2_000,
        seed: 1,
        trees: 20,
        depth: 6,
        clusters: None,
        limits: BTreeMap::new(),
    }
}

/// Of two features, the first decides a target of classes with the chance x; the other one says nothing.
fn rows(count: usize, is_classes: bool) -> Rows {
    let mut chance = Chance::new(7, 7);
    let mut unit = || chance.below(1_000_000) as f64 / 1_000_000.0;
    let mut columns = vec![Vec::new(); 4];
    for _ in 0..count {
        let (x, noise, drawn) = (unit(), unit(), unit());
        let target = if is_classes { f64::from(u8::from(drawn < x)) } else { 10.0 * x + drawn };
        for (column, value) in columns.iter_mut().zip([target, f64::NAN, x, noise]) {
            column.push(value);
        }
    }
    Rows { columns, texts: vec![None; 4] }
}

fn of(kind: ModelKind) -> Model {
    Model { kind, features: vec!["x".to_owned(), "noise".to_owned()], ..model() }
}

fn shuffled(mut rows: Rows) -> Rows {
    for column in &mut rows.columns {
        column.reverse();
        let half = column.len() / 3;
        column.rotate_left(half);
    }
    rows
}

#[test]
fn each_kind_finds_what_can_be_known_and_the_order_of_rows_changes_nothing() {
    // Where the target is 1 with chance x, no score has an area above 5/6 or a loss below 1/2.
    for kind in [ModelKind::RandomForest, ModelKind::GradientBoosting, ModelKind::Logistic] {
        let Learned { document, measures, importance, learned_rows, held_out_rows } =
            learn(rows(20_000, true), &of(kind)).unwrap();
        assert!((0.81..0.85).contains(&measures["auc"]), "{kind:?}: {measures:?}");
        assert!((0.48..0.54).contains(&measures["log_loss"]), "{kind:?}: {measures:?}");
        assert!(importance[0] > 0.7 && (importance.iter().sum::<f64>() - 1.0).abs() < 1e-9, "{importance:?}");
        assert_eq!(learned_rows + held_out_rows, 20_000);
        let again = learn(shuffled(rows(20_000, true)), &of(kind)).unwrap();
        assert_eq!(again.document, document, "{kind:?}");
    }
    let seed = |seed| learn(rows(2_000, true), &Model { seed, ..of(ModelKind::RandomForest) }).unwrap().document;
    assert_ne!(seed(1), seed(2));
}

#[test]
fn numbers_are_predicted_too() {
    // What is left is the noise of one unit: its deviation is 0.289.
    for (kind, depth) in [(ModelKind::RandomForest, 10), (ModelKind::GradientBoosting, 6), (ModelKind::Linear, 0)] {
        let learned = learn(rows(20_000, false), &Model { trees: 60, depth, ..of(kind) }).unwrap();
        assert!((0.28..0.32).contains(&learned.measures["rmse"]), "{kind:?}: {:?}", learned.measures);
        assert!(!learned.measures.contains_key("auc"));
    }
}

#[test]
fn groups_need_no_target_and_explain_how_rows_differ() {
    // x is near 0.1 or near 0.9, and the other feature is always the same.
    let grouped = || {
        let mut rows = rows(5_000, false);
        rows.columns[0].fill(0.0);
        for x in &mut rows.columns[2] {
            let middle = if *x < 0.3 { 0.1 } else { 0.9 };
            *x = middle + *x / 100.0;
        }
        rows.columns[3].fill(7.0);
        rows
    };
    let model = Model { target: None, clusters: Some(2), ..of(ModelKind::Kmeans) };
    let Learned { document, measures, importance, .. } = learn(grouped(), &model).unwrap();
    assert_eq!((document.centers.len(), importance), (2, vec![1.0, 0.0]));
    assert!(measures["r2"] > 0.99, "{measures:?}");
    assert_eq!(learn(shuffled(grouped()), &model).unwrap().document, document);
    let mut alike = grouped();
    alike.columns[2].fill(1.0);
    let error = EngineError::from(learn(alike, &model).err().unwrap());
    assert!(error.code() == "model-rows" && error.to_string().contains("there are no groups"), "{error}");
}

#[test]
fn texts_are_known_by_what_they_say_of_the_target() {
    let mut rows = rows(5_000, true);
    let texts = Texts::from(
        ["low", "middle", "high"]
            .map(|text| (text.len() as f64, text))
            .map(|(number, text)| (number.to_bits(), text.to_owned())),
    );
    for value in &mut rows.columns[2] {
        *value = if *value < 0.3 {
            3.0
        } else if *value < 0.6 {
            6.0
        } else {
            4.0
        };
    }
    rows.texts[2] = Some(texts);
    let learned = learn(rows, &of(ModelKind::Logistic)).unwrap();
    let categories = learned.document.features[0].categories.clone().unwrap();
    assert_eq!(categories, ["low", "middle", "high"]);
    assert!(learned.measures["auc"] > 0.75, "{:?}", learned.measures);
}

/// Rows whose second feature has texts, which are known by numbers.
fn with_texts(count: u32, text: impl Fn(u32) -> u32) -> Rows {
    let mut rows = rows(count as usize, true);
    rows.columns[3] = (0..count).map(|row| f64::from(text(row) + 1)).collect();
    let texts = rows.columns[3].iter().map(|number| (number.to_bits(), format!("text {number}")));
    rows.texts[3] = Some(texts.collect());
    rows
}

#[test]
fn texts_of_few_rows_give_no_target_away() {
    // Four in five rows have a text of their own, and the others one in common.
    let learned = learn(with_texts(1_000, |row| if row % 5 == 0 { 0 } else { row }), &of(ModelKind::RandomForest));
    assert!(learned.is_ok(), "{:?}", learned.err());
    // Here all rows with the common text are of one class, and so are others.
    let mut rows = with_texts(1_000, |row| if row % 5 == 0 { 0 } else { row });
    rows.columns[0].iter_mut().step_by(5).for_each(|target| *target = 0.0);
    let learned = learn(rows, &of(ModelKind::RandomForest));
    assert!(learned.is_ok(), "{:?}", learned.err());
    // Two or three rows have each text.
    assert!(learn(with_texts(1_000, |row| row % 400), &of(ModelKind::GradientBoosting)).is_ok());
}

#[test]
fn a_model_that_no_task_could_take_is_refused() {
    assert_eq!(checked("{}".to_owned()).unwrap(), "{}");
    let error = EngineError::from(checked(" ".repeat(65 << 20)).unwrap_err());
    assert!(error.code() == "model-size" && error.to_string().contains("lower 'trees' or 'depth'"), "{error}");
}

#[test]
fn rows_that_teach_nothing_and_models_that_are_not_good_enough_are_refused() {
    let refused = |rows: Rows, model: Model, code: &str, words: &str| {
        let error = EngineError::from(learn(rows, &model).err().unwrap());
        assert!(error.code() == code && error.to_string().contains(words), "{error}");
    };
    let mut constant = rows(500, true);
    constant.columns[0].fill(1.0);
    refused(constant, of(ModelKind::RandomForest), "model-rows", "'y' has one value in all rows");
    let mut leaking = rows(500, true);
    leaking.columns[3] = leaking.columns[0].iter().map(|target| target * 3.0).collect();
    refused(leaking, of(ModelKind::RandomForest), "model-rows", "'noise' alone gives 'y' away in all 500 rows");
    let mut copied = rows(500, false);
    copied.columns[3] = copied.columns[0].clone();
    refused(copied, of(ModelKind::Linear), "model-rows", "'noise' is a copy of 'y' in all 500 rows");
    refused(with_texts(500, |n| n), of(ModelKind::RandomForest), "model-rows", "free text is no category");
    refused(rows(500, false), of(ModelKind::Logistic), "model-columns", "write kind = \"linear\"");
    let limits = BTreeMap::from([("min_auc".to_owned(), "0.99".to_owned())]);
    let ambitious = Model { limits, ..of(ModelKind::Logistic) };
    refused(rows(2_000, true), ambitious, "model-quality", "min_auc = 0.99; the model is not kept");
    refused(rows(1, true), of(ModelKind::Linear), "model-rows", "expected more rows");
}
