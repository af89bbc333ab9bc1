//! What clients ask about a data frame without running it. Edge.

use arrow::array::AsArray as _;
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Schema};
use bytes::Bytes;
use lake_engine_base::EngineError;
use lake_gateway_base::apart::apart;
use lake_proto::Fault;
use lake_spark_proto::analyze_plan_request::Analyze;
use lake_spark_proto::analyze_plan_request::explain::ExplainMode;
use lake_spark_proto::analyze_plan_response::{
    DdlParse, Explain, GetStorageLevel, InputFiles, IsLocal, IsStreaming, Persist, Result as Analysis, SameSemantics,
    Schema as Columns, SemanticHash, SparkVersion, TreeString, Unpersist,
};

use super::answers::{columns, explanation, semantic_key};
use super::client::Client;
use super::columns::{of_field, of_row, of_written, tree};
use super::lending::lend;
use super::names::columns_of;
use super::plan::{is_local, is_streaming, query_of};
use super::problem::unsupported;
use super::rows::Rows;

/// The release of Spark whose SQL this is.
const VERSION: &str = "4.0.0";
/// By this comment `lake_spark` asks for `CHAR(n)` and `VARCHAR(n)`. Connect's own clients cannot send rows of these types.
const KEEP_LENGTHS: &str = "/* lengths */";
/// A plan of EXPLAIN VERBOSE that is like the one above.
const SAME: &str = "SAME TEXT AS ABOVE";
/// A `StorageLevel` of Spark that keeps nothing, and has one replica.
const NOT_STORED: &[u8] = &[0x28, 1];

/// How lines of the engine's plans begin, and Spark's names for the same strategies, which people and their tests look for.
const STRATEGIES: [(&str, &str); 6] = [
    ("HashJoinExec: mode=CollectLeft", "BroadcastHashJoin"),
    ("HashJoinExec: mode=Partitioned", "ShuffledHashJoin"),
    ("NestedLoopJoinExec", "BroadcastNestedLoopJoin"),
    ("CrossJoinExec", "BroadcastNestedLoopJoin"),
    ("RepartitionExec: partitioning=Hash", "Exchange hashpartitioning"),
    ("AggregateExec", "HashAggregate"),
];

/// What one request gives.
///
/// # Errors
/// What is wrong with the data frame; `invalid-job` for what is not supported.
pub(super) async fn answer(client: &Client, asked: Option<Analyze>) -> Result<Analysis, Fault> {
    Ok(match asked {
        Some(Analyze::SparkVersion(_)) => Analysis::SparkVersion(SparkVersion { version: VERSION.to_owned() }),
        Some(Analyze::Schema(asked)) => {
            let columns = Box::pin(columns(client, asked.plan)).await?;
            Analysis::Schema(Columns { schema: Some(of_row(&columns)) })
        }
        Some(Analyze::TreeString(asked)) => {
            let columns = Box::pin(columns(client, asked.plan)).await?;
            let depth = asked.level.and_then(|level| usize::try_from(level).ok()).unwrap_or(usize::MAX);
            Analysis::TreeString(TreeString { tree_string: cut(&tree(&columns), depth) })
        }
        Some(Analyze::Explain(asked)) => {
            let mode = ExplainMode::try_from(asked.explain_mode).unwrap_or(ExplainMode::Simple);
            let plans = explained(&Box::pin(explanation(client, asked.plan)).await?)?;
            let text = sections(&plans, mode);
            Analysis::Explain(Explain { explain_string: text })
        }
        Some(Analyze::DdlParse(asked)) => {
            Analysis::DdlParse(DdlParse { parsed: Some(parsed(client, &asked.ddl_string).await?) })
        }
        Some(Analyze::IsLocal(asked)) => Analysis::IsLocal(IsLocal { is_local: is_local(asked.plan.as_ref())? }),
        Some(Analyze::IsStreaming(asked)) => {
            let is_streaming = is_streaming(client, asked.plan.as_ref()).await?;
            Analysis::IsStreaming(IsStreaming { is_streaming })
        }
        Some(Analyze::Persist(asked)) => {
            Box::pin(client.persist(asked.relation.as_ref(), asked.storage_level.as_deref())).await?;
            Analysis::Persist(Persist {})
        }
        Some(Analyze::Unpersist(asked)) => {
            client.unpersist(asked.relation.as_ref())?;
            Analysis::Unpersist(Unpersist {})
        }
        Some(Analyze::GetStorageLevel(asked)) => {
            let level = client.storage_level(asked.relation.as_ref())?;
            let storage_level = level.or(Some(Bytes::from_static(NOT_STORED)));
            Analysis::GetStorageLevel(GetStorageLevel { storage_level })
        }
        Some(Analyze::InputFiles(asked)) => {
            Analysis::InputFiles(InputFiles { files: Box::pin(input_files(client, asked.plan)).await? })
        }
        Some(Analyze::SameSemantics(asked)) => {
            let one = Box::pin(semantic_key(client, asked.target_plan)).await?;
            let result = one == Box::pin(semantic_key(client, asked.other_plan)).await?;
            Analysis::SameSemantics(SameSemantics { result })
        }
        Some(Analyze::SemanticHash(asked)) => {
            let text = Box::pin(semantic_key(client, asked.plan)).await?;
            let hash = i32::from_le_bytes(crc32fast::hash(text.as_bytes()).to_le_bytes());
            Analysis::SemanticHash(SemanticHash { result: hash })
        }
        _ => return Err(unsupported("this question about a DataFrame", "look at it with spark.sql(…)")),
    })
}

async fn input_files(client: &Client, plan: Option<Bytes>) -> Result<Vec<String>, Fault> {
    if is_local(plan.as_ref())? {
        return Ok(Vec::new());
    }
    let query = query_of(client, plan.as_ref()).await?;
    let _lent = lend(client, &query.lent).await?;
    let (session, tree) = (client.session.clone(), query.to_tree()?);
    Ok(apart(move || async move { session.input_files(tree).await }).await?.into_iter().collect())
}

/// The kinds of the plans of a query, and the plans.
fn explained(rows: &Rows) -> Result<Vec<(String, String)>, EngineError> {
    let mut plans: Vec<(String, String)> = Vec::new();
    for batch in &rows.batches {
        let [kinds, texts] = batch.columns() else { continue };
        let (kinds, texts) = (cast(kinds, &DataType::Utf8)?, cast(texts, &DataType::Utf8)?);
        let texts = texts.as_string::<i32>().iter().flatten();
        for (kind, text) in kinds.as_string::<i32>().iter().flatten().zip(texts) {
            let text = match plans.last() {
                Some((_, above)) if text.trim_end() == SAME => above.clone(),
                _ => text.trim_end().to_owned(),
            };
            plans.push((kind.to_owned(), text));
        }
    }
    Ok(plans)
}

/// The plans below the titles that Spark gives them, as far as the mode has them.
fn sections(plans: &[(String, String)], mode: ExplainMode) -> String {
    let (optimized, physical) = (("logical_plan", "Optimized Logical Plan"), ("physical_plan", "Physical Plan"));
    let titles = match mode {
        ExplainMode::Extended | ExplainMode::Codegen => vec![
            ("initial_logical_plan", "Parsed Logical Plan"),
            ("analyzed_logical_plan", "Analyzed Logical Plan"),
            optimized,
            physical,
        ],
        ExplainMode::Cost => vec![optimized, physical, ("physical_plan_with_stats", "Statistics")],
        // A query over a view that hides rows from its reader has no physical plan to show.
        _ if plans.iter().all(|(kind, _)| kind != physical.0) => vec![optimized],
        _ => vec![physical],
    };
    let mut text = String::new();
    for (kind, title) in titles.into_iter().chain([("placement", "Placement")]) {
        if let Some((_, plan)) = plans.iter().rev().find(|(other, _)| other == kind) {
            text.push_str(&format!("== {title} ==\n{}\n\n", with_branches(plan)));
        }
    }
    text
}

/// An indented plan as Spark draws it.
fn with_branches(plan: &str) -> String {
    // By depth, whether a later sibling follows.
    let (mut lines, mut is_continued) = (Vec::new(), Vec::new());
    for line in plan.lines().rev() {
        let operator = line.trim_start();
        is_continued.resize((line.len() - operator.len()) / 2, false);
        let mut text = String::new();
        if let Some((own, above)) = is_continued.split_last_mut() {
            text.extend(above.iter().map(|goes_on| if *goes_on { ":  " } else { "   " }));
            text.push_str(if std::mem::replace(own, true) { ":- " } else { "+- " });
        }
        lines.push(match STRATEGIES.iter().find(|(start, _)| operator.starts_with(*start)) {
            Some((_, strategy)) => format!("{text}{strategy} ({operator})"),
            None => text + operator,
        });
    }
    lines.reverse();
    lines.join("\n")
}

/// A tree with its upper levels only.
fn cut(tree: &str, depth: usize) -> String {
    let is_shown = |line: &&str| line.matches(" |   ").count() < depth;
    tree.split_inclusive('\n').filter(is_shown).collect()
}

/// Columns or one type as SQL writes them. An empty text is no columns.
async fn parsed(client: &Client, text: &str) -> Result<Bytes, Fault> {
    if text.trim_start_matches(KEEP_LENGTHS).trim().is_empty() {
        return Ok(of_row(&Schema::empty()));
    }
    let keeps_lengths = text.starts_with(KEEP_LENGTHS);
    let field = match columns_of(text) {
        Some(query) if let Ok(columns) = client.columns(&query).await => {
            Field::new_struct("", columns.fields().clone(), true).into()
        }
        _ => Box::pin(client.field_of_type(text)).await?,
    };
    Ok(lake_syntax::parse_schema(text)
        .map_or_else(|_| of_field(&field), |written| of_written(&field, &written, keeps_lengths)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plans_have_the_titles_of_spark() {
        let plan = |kind: &str, text: &str| (kind.to_owned(), text.to_owned());
        let plans = [plan("initial_logical_plan", "a"), plan("logical_plan", "b"), plan("physical_plan", "c")];
        assert_eq!(sections(&plans, ExplainMode::Simple), "== Physical Plan ==\nc\n\n");
        let expected = "== Parsed Logical Plan ==\na\n\n== Optimized Logical Plan ==\nb\n\n== Physical Plan ==\nc\n\n";
        assert_eq!(sections(&plans, ExplainMode::Extended), expected);
        let plans =
            [plan("initial_logical_plan", "a"), plan("logical_plan", "b"), plan("physical_plan_with_stats", "d")];
        assert_eq!(sections(&plans, ExplainMode::Cost), "== Optimized Logical Plan ==\nb\n\n== Statistics ==\nd\n\n");
    }

    #[test]
    fn a_plan_has_branches_and_sparks_names_of_joins() {
        let drawn = "a\n+- BroadcastNestedLoopJoin (CrossJoinExec)\n   :- b\n   :  +- c\n   +- d";
        assert_eq!(with_branches("a\n  CrossJoinExec\n    b\n      c\n    d"), drawn);
    }

    #[test]
    fn a_tree_is_cut_below_the_level_that_is_asked_for() {
        let tree = "root\n |-- a: array (nullable = true)\n |    |-- element: long (containsNull = true)\n";
        assert_eq!(cut(tree, 1), "root\n |-- a: array (nullable = true)\n");
        assert_eq!(cut(tree, 2), tree);
    }
}
