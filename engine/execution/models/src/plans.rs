//! Models in the plans of steps: a step that learns one, and queries that ask one. Pure.

use std::collections::{BTreeMap, BTreeSet};

use arrow::datatypes::{DataType, Schema};
use chrono::{DateTime, Utc};
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, ScalarValue};
use datafusion::error::Result;
use datafusion::functions::core::expr_fn::get_field;
use datafusion::logical_expr::expr::{AggregateFunction, ScalarFunction};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Expr, LogicalPlan, ident, lit};
use datafusion::prelude::DataFrame;
use lake_engine_base::EngineError;
use lake_job::{ASK_MODELS, Model};

use super::predict::Version;
use super::values::Kind;
use super::{TRAINED_AT, train};

const ANY: &[Kind] = &[Kind::Number, Kind::Time, Kind::Text];
/// What the aggregate gives, until it is columns.
const LEARNED: &str = "learned";

/// One row with the model that is learned from the rows of `frame`, whose columns `columns` are.
///
/// # Errors
/// `invalid-job` when a column of the model is not there, or of a type that no model can use.
pub fn trained(
    frame: DataFrame,
    columns: &Schema,
    model: &Model,
    moment: DateTime<Utc>,
    run_id: &str,
) -> Result<DataFrame> {
    let find = |name: &String, takes: &[Kind]| column(&frame, columns, name, takes);
    let spec = serde_json::to_string(model).map_err(|error| EngineError::internal(error.to_string()))?;
    // The aggregate gets a value for each row: as a dictionary they all are one.
    let spec = ScalarValue::Dictionary(Box::new(DataType::Int32), Box::new(ScalarValue::Utf8(Some(spec))));
    let mut arguments = vec![lit(spec)];
    arguments.push(match &model.target {
        Some(target) => find(target, &[Kind::Number])?,
        // Rows without a target are left out, and here all of them count.
        None => lit(0.0),
    });
    arguments.push(match &model.split_by {
        Some(time) => find(time, &[Kind::Number, Kind::Time])?,
        None => lit(ScalarValue::Float64(None)),
    });
    // Texts have no distance from each other.
    let takes = if model.target.is_some() { ANY } else { &ANY[..2] };
    for feature in &model.features {
        arguments.push(find(feature, takes)?);
    }
    let learned = train::function().call(arguments).alias(LEARNED);
    let moment = ScalarValue::TimestampMicrosecond(Some(moment.timestamp_micros()), Some("UTC".into()));
    let mut known = vec![
        lit(moment).alias(TRAINED_AT),
        lit(run_id).alias("run_id"),
        lit(model.kind.name()).alias("kind"),
        lit(ScalarValue::Utf8(model.target.clone())).alias("target"),
    ];
    for field in &train::columns() {
        known.push(get_field(ident(LEARNED), field.name().as_str()).alias(field.name().as_str()));
    }
    frame.aggregate(Vec::new(), vec![learned])?.select(known)
}

fn column(frame: &DataFrame, columns: &Schema, name: &str, takes: &[Kind]) -> Result<Expr> {
    let found = columns.fields().iter().enumerate().find(|(_, field)| field.name().eq_ignore_ascii_case(name));
    let Some((place, field)) = found else {
        let names: Vec<&str> = columns.fields().iter().map(|field| field.name().as_str()).collect();
        let message = format!("the model needs a column '{name}', and its rows have {}", names.join(", "));
        return Err(EngineError::invalid("model-columns", message).into());
    };
    if !Kind::of(field.data_type()).is_some_and(|kind| takes.contains(&kind)) {
        let expected = match takes {
            [Kind::Number] => "true or false, or a number; a condition gives one, as in answer = 'yes'",
            [Kind::Number, Kind::Time] => "a time or a number",
            _ => "a number, a text, a time, or true or false",
        };
        let found = lake_engine_base::sql_type::sql_type(field.data_type());
        let message = format!("column '{name}' of the model is of type {found}: expected {expected}");
        return Err(EngineError::invalid("model-columns", message).into());
    }
    Ok(Expr::Column(Column::from(frame.schema().qualified_field(place))))
}

/// The names of the models that a plan asks, in small letters.
///
/// # Errors
/// Never in practice: it only looks.
pub(crate) fn asked(plan: &LogicalPlan) -> Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    plan.apply_with_subqueries(|node| {
        node.apply_expressions(|expression| {
            expression.apply(|part| {
                names.extend(question(part).map(|(model, _)| model));
                Ok(TreeNodeRecursion::Continue)
            })
        })
    })?;
    Ok(names)
}

/// The plan with these versions of the models that it asks.
///
/// # Errors
/// `invalid-job` when it gives a model other columns than that has learned from.
pub(crate) fn answered(plan: LogicalPlan, models: &BTreeMap<String, Version>) -> Result<LogicalPlan> {
    let answered = plan.transform_up_with_subqueries(|node| {
        let names = NamePreserver::new(&node);
        node.map_expressions(|expression| {
            let name = names.save(&expression);
            let answered = expression.transform_up(|part| answer(part, models))?;
            Ok(answered.update_data(|expression| name.restore(expression)))
        })
    })?;
    Ok(answered.data)
}

/// The model that an expression asks, and what about.
fn question(expression: &Expr) -> Option<(String, &[Expr])> {
    let (function, arguments) = match expression {
        Expr::ScalarFunction(ScalarFunction { func, args }) => (func.name(), args),
        Expr::AggregateFunction(AggregateFunction { func, params }) => (func.name(), &params.args),
        _ => return None,
    };
    let (model, features) = arguments.split_first().filter(|_| ASK_MODELS.contains(&function))?;
    let Expr::Literal(model, _) = model else { return None };
    Some((model.try_as_str().flatten()?.to_lowercase(), features))
}

fn answer(expression: Expr, models: &BTreeMap<String, Version>) -> Result<Transformed<Expr>> {
    let Some((model, features)) = question(&expression) else { return Ok(Transformed::no(expression)) };
    let Some(version) = models.get(&model) else { return Ok(Transformed::no(expression)) };
    let known = &version.features;
    let is_known = |name: &str| known.iter().any(|feature| feature.eq_ignore_ascii_case(name));
    let is_moved =
        |(given, feature): (&Expr, &String)| is_known(shown(given)) && !shown(given).eq_ignore_ascii_case(feature);
    if features.len() != known.len() || features.iter().zip(known).any(is_moved) {
        let given: Vec<&str> = features.iter().map(shown).collect();
        let message = format!(
            "the newest version of model '{model}' has learned from {}, and is given {}: write them in this order, or train it \
             again",
            known.join(", "),
            given.join(", ")
        );
        return Err(EngineError::invalid("model-columns", message).into());
    }
    let features = features.to_vec();
    Ok(Transformed::yes(match expression {
        Expr::AggregateFunction(mut function) => {
            function.params.args = std::iter::once(version.shared()).chain(features).collect();
            Expr::AggregateFunction(function)
        }
        _ => version.ask(features),
    }))
}

/// What a message calls an argument. The plan's own text for a value has the names of Arrow's types.
fn shown(argument: &Expr) -> &str {
    match argument {
        // The resolver numbers columns of one name: `price#7`.
        Expr::Column(column) => match column.name.rsplit_once('#') {
            Some((name, number)) if number.parse::<usize>().is_ok() => name,
            _ => &column.name,
        },
        Expr::Cast(cast) => shown(&cast.expr),
        _ => "a value",
    }
}
