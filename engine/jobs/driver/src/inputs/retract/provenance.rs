//! What a query makes of the changes that it reads, as expressions over their columns. Pure.

use std::collections::BTreeSet;

use datafusion::common::JoinType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Expr, LogicalPlan, Operator, ident};
use lake_engine_base::Result;
use lake_engine_base::new_rows::plain_name;
use lake_job::change;

/// Stands for a value that a change alone does not determine: one of another table, of a window, or a random one.
pub(super) const OPAQUE: &str = "_lake_opaque";

/// The way from one scan of changes to the rows of the query. A union has several.
#[derive(Debug, Clone)]
pub(crate) struct Branch {
    /// As the job names it, in small letters.
    pub(crate) source: String,
    pub(super) scan: LogicalPlan,
    /// The columns of the query with their values.
    pub(super) outputs: Vec<(String, Expr)>,
    /// Conditions that all rows fulfil.
    pub(super) filters: Vec<Expr>,
    /// A join or a generator may drop rows.
    pub(super) is_joined: bool,
    pub(super) has_window: bool,
    /// Other branches give rows, too.
    pub(super) has_siblings: bool,
}

impl Branch {
    /// The column of the query that has a column of the source as it is.
    pub(crate) fn name_of(&self, column: &str) -> Option<&str> {
        let is_it = |value: &Expr| matches!(value, Expr::Column(found) if found.name == column);
        self.outputs.iter().find(|(_, value)| is_it(value)).map(|(name, _)| name.as_str())
    }

    /// The columns of the source that two rows share when they get the same `keys`; `None` when keys are computed.
    /// `is_logged` says whether deletes have a column.
    pub(crate) fn source_keys(&self, keys: &[String], is_logged: impl Fn(&str) -> bool) -> Option<Vec<String>> {
        let mut columns = self.constants();
        columns.retain(|column| is_logged(column));
        for key in keys {
            let value = self.output(key)?;
            if !columns_of(value).is_empty() {
                columns.insert(plain_column(value)?.to_lowercase());
            }
        }
        Some(columns.into_iter().collect())
    }

    pub(super) fn output(&self, name: &str) -> Option<&Expr> {
        self.outputs.iter().find(|(output, _)| output.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }

    /// What these columns of the query are made of.
    pub(super) fn inputs_of(&self, outputs: &[String]) -> BTreeSet<String> {
        outputs.iter().filter_map(|name| self.output(name)).flat_map(columns_of).collect()
    }

    /// Columns of the source that a condition fixes to one value.
    pub(super) fn constants(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        for filter in &self.filters {
            let Expr::BinaryExpr(equality) = filter else { continue };
            for (column, value) in [(&equality.left, &equality.right), (&equality.right, &equality.left)] {
                if equality.op == Operator::Eq && columns_of(value).is_empty() {
                    let own = plain_column(column).filter(|name| !change::COLUMNS.contains(name));
                    found.extend(own.map(str::to_lowercase));
                }
            }
        }
        found
    }

    /// An expression over the columns of `input`, where the branch has got to, as one over those of the scan.
    fn inline(&self, input: &LogicalPlan, expression: &Expr) -> Result<Expr> {
        let inlined = expression.clone().transform_up(|node| {
            Ok(Transformed::yes(match node {
                Expr::Column(column) => {
                    let output = input.schema().maybe_index_of_column(&column).and_then(|at| self.outputs.get(at));
                    output.map_or_else(|| ident(OPAQUE), |(_, value)| value.clone())
                }
                Expr::Alias(alias) => *alias.expr,
                Expr::Exists(_) | Expr::InSubquery(_) | Expr::ScalarSubquery(_) | Expr::SetComparison(_) => {
                    ident(OPAQUE)
                }
                node if node.is_volatile_node() => ident(OPAQUE),
                node => node,
            }))
        })?;
        Ok(inlined.data)
    }

    /// Goes on from `input` to the node above it.
    fn through(mut self, plan: &LogicalPlan, input: &LogicalPlan) -> Result<Self> {
        match plan {
            LogicalPlan::Filter(filter) => {
                let predicate = self.inline(input, &filter.predicate)?;
                self.filters.extend(split_conjunction(&predicate).into_iter().cloned());
            }
            LogicalPlan::Join(join) => self.is_joined |= !matches!(join.join_type, JoinType::Left | JoinType::Right),
            LogicalPlan::Unnest(_) => self.is_joined = true,
            LogicalPlan::Window(_) => self.has_window = true,
            LogicalPlan::Union(_) => self.has_siblings = true,
            _ => {}
        }
        let mut outputs = Vec::new();
        for (at, (qualifier, field)) in plan.schema().iter().enumerate() {
            let value = |at: usize| self.outputs.get(at).map(|(_, value)| value.clone());
            let value = match plan {
                LogicalPlan::Projection(projection) => {
                    projection.expr.get(at).map(|expression| self.inline(input, expression)).transpose()?
                }
                LogicalPlan::SubqueryAlias(_) | LogicalPlan::Union(_) => value(at),
                // The elements of a list may keep its name, and never its type.
                _ => {
                    let mut below = input.schema().iter();
                    let same = below.position(|(other, given)| {
                        other == qualifier && given.name() == field.name() && given.data_type() == field.data_type()
                    });
                    same.and_then(value)
                }
            };
            outputs.push((field.name().clone(), value.unwrap_or_else(|| ident(OPAQUE))));
        }
        Ok(Self { outputs, ..self })
    }
}

/// The branches of a query that is not optimized yet. `streams` has the names by which plans know what is read once.
///
/// # Errors
/// Never for a plan that was built.
pub(crate) fn branches(plan: &LogicalPlan, streams: &BTreeSet<String>) -> Result<Vec<Branch>> {
    let mut found = Vec::new();
    // Groups are made anew from all their rows.
    if matches!(plan, LogicalPlan::Aggregate(_)) {
        return Ok(found);
    }
    for input in plan.inputs() {
        for branch in branches(input, streams)? {
            found.push(branch.through(plan, input)?);
        }
    }
    let name = match plan {
        LogicalPlan::TableScan(scan) => &scan.table_name,
        // Changes that come with a new copy are a view.
        LogicalPlan::SubqueryAlias(alias) if found.is_empty() => &alias.alias,
        _ => return Ok(found),
    };
    if streams.contains(&name.to_string().to_lowercase()) && plan.schema().has_column_with_unqualified_name(change::OP)
    {
        found.push(Branch {
            source: plain_name(name).to_lowercase(),
            scan: plan.clone(),
            outputs: plan.schema().fields().iter().map(|field| (field.name().clone(), ident(field.name()))).collect(),
            filters: Vec::new(),
            is_joined: false,
            has_window: false,
            has_siblings: false,
        });
    }
    Ok(found)
}

/// In small letters.
pub(super) fn columns_of(expression: &Expr) -> BTreeSet<String> {
    expression.column_refs().into_iter().map(|column| column.name.to_lowercase()).collect()
}

/// The column of the source that an expression is, perhaps in another type.
pub(super) fn plain_column(expression: &Expr) -> Option<&str> {
    match expression {
        Expr::Column(column) if column.name != OPAQUE => Some(&column.name),
        Expr::Cast(cast) => plain_column(&cast.expr),
        _ => None,
    }
}
