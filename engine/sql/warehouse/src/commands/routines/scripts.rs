//! The flow of control in a script: blocks, handlers, branches and loops. Edge.

use datafusion::common::ScalarValue;
use futures::future::BoxFuture;
use lake_engine_sql::resolver::Variable;
use lake_proto::{ErrorClass, Fault};
use lake_syntax::{Fragment, Handler, HandlerCondition, LoopKind, ScriptStatement};

use super::interpreter::{Frame, Interpreter, Result};
use super::variables::{fail, named};
use crate::conditions;
use crate::planner::routines::Declaration;
use crate::statement::diagnostics;

/// Where a script goes on after a statement.
pub(super) enum Flow {
    Next,
    Leave(String),
    Iterate(String),
}

impl Interpreter<'_> {
    pub(super) fn step<'a>(&'a mut self, statement: &'a ScriptStatement<'a>) -> BoxFuture<'a, Result<Flow>> {
        Box::pin(async move {
            // A loop without queries must be cancellable, too.
            tokio::task::yield_now().await;
            match statement {
                ScriptStatement::Single(single) => Box::pin(self.statement(single.text))
                    .await
                    .map(|()| Flow::Next)
                    .map_err(|fault| placed(fault, single)),
                ScriptStatement::Block { label, handlers, body } => {
                    self.frames.push(Frame { label: label.clone(), variables: Vec::new() });
                    let mut outcome = self.steps(body).await;
                    if let Some(handler) = outcome.as_ref().err().and_then(|fault| find_handler(handlers, fault)) {
                        outcome = self.step(&handler.action).await;
                    }
                    self.frames.pop();
                    Ok(after_label(outcome?, label.as_ref()))
                }
                ScriptStatement::Case { operand, branches, otherwise } => {
                    let mut value = None;
                    if let Some(operand) = operand {
                        value = Some(
                            self.evaluate(operand.text, Vec::new()).await.map_err(|fault| placed(fault, operand))?,
                        );
                    }
                    for (condition, body) in branches {
                        if self.holds(condition, value.clone()).await? {
                            return self.steps(body).await;
                        }
                    }
                    self.steps(otherwise).await
                }
                ScriptStatement::Loop { label, kind, body } => {
                    let flow = match kind {
                        LoopKind::For { row, query } => {
                            self.for_each_row(label.as_ref(), row.as_ref(), query, body).await?
                        }
                        _ => self.repeat(label.as_ref(), kind, body).await?,
                    };
                    Ok(after_label(flow, label.as_ref()))
                }
                ScriptStatement::Leave(label) => Ok(Flow::Leave(label.clone())),
                ScriptStatement::Iterate(label) => Ok(Flow::Iterate(label.clone())),
            }
        })
    }

    async fn steps(&mut self, body: &[ScriptStatement<'_>]) -> Result<Flow> {
        for statement in body {
            match self.step(statement).await? {
                Flow::Next => {}
                jump => return Ok(jump),
            }
        }
        Ok(Flow::Next)
    }

    async fn repeat(
        &mut self,
        label: Option<&String>,
        kind: &LoopKind<'_>,
        body: &[ScriptStatement<'_>],
    ) -> Result<Flow> {
        loop {
            if let LoopKind::While(condition) = kind
                && !self.holds(condition, None).await?
            {
                return Ok(Flow::Next);
            }
            if let Some(jump) = out_of_loop(self.steps(body).await?, label) {
                return Ok(jump);
            }
            if let LoopKind::RepeatUntil(condition) = kind
                && self.holds(condition, None).await?
            {
                return Ok(Flow::Next);
            }
        }
    }

    /// The query has ended before the body runs, so the body may change what it reads.
    async fn for_each_row(
        &mut self,
        label: Option<&String>,
        row: Option<&String>,
        query: &Fragment<'_>,
        body: &[ScriptStatement<'_>],
    ) -> Result<Flow> {
        let rows = self.query(query.text, Vec::new()).await.map_err(|fault| placed(fault, query))?;
        for position in rows.positions() {
            let mut variables: Vec<Declaration> = Vec::new();
            for column in rows.row(Some(position))? {
                if variables.iter().any(|earlier| earlier.variable.is_named(&column.name)) {
                    return fail(
                        "VARIABLE_ALREADY_EXISTS",
                        format!("the query of FOR has two columns '{}'", column.name.concat()),
                    );
                }
                variables
                    .push(Variable { name: row.into_iter().cloned().chain(column.name).collect(), ..column }.into());
            }
            self.frames.push(Frame { label: None, variables });
            let outcome = self.steps(body).await;
            self.frames.pop();
            if let Some(jump) = out_of_loop(outcome?, label) {
                return Ok(jump);
            }
        }
        Ok(Flow::Next)
    }

    /// Whether a condition is true, or with the operand of a CASE whether it equals that.
    async fn holds(&self, condition: &Fragment<'_>, operand: Option<Variable>) -> Result<bool> {
        let (text, extra) = match operand {
            Some(operand) => (format!("`CASE operand` = ({})", condition.text), vec![named("CASE operand", operand)]),
            None => (condition.text.to_owned(), Vec::new()),
        };
        let truth = self.evaluate(&text, extra).await.and_then(|found| match found.value {
            ScalarValue::Boolean(truth) => Ok(truth == Some(true)),
            _ => fail("INVALID_BOOLEAN_STATEMENT", format!("expected a condition, found {}", condition.text)),
        });
        truth.map_err(|fault| placed(fault, condition))
    }
}

/// The jump by which a body ends the loop with this label.
fn out_of_loop(flow: Flow, label: Option<&String>) -> Option<Flow> {
    match flow {
        Flow::Next => None,
        Flow::Iterate(target) if Some(&target) == label => None,
        jump => Some(jump),
    }
}

fn after_label(flow: Flow, label: Option<&String>) -> Flow {
    if matches!(&flow, Flow::Leave(target) if Some(target) == label) { Flow::Next } else { flow }
}

/// The handler that names an error most exactly.
fn find_handler<'a>(handlers: &'a [Handler<'a>], fault: &Fault) -> Option<&'a Handler<'a>> {
    if matches!(fault.class, ErrorClass::Cancelled | ErrorClass::Internal) {
        return None;
    }
    let (_, (_, condition, state)) = conditions::classify(fault);
    let candidates = [
        HandlerCondition::Name(condition.to_owned()),
        HandlerCondition::Name(condition.split('.').next().unwrap_or_default().to_owned()),
        HandlerCondition::SqlState(state.to_owned()),
        if state.starts_with("02") { HandlerCondition::NotFound } else { HandlerCondition::SqlException },
    ];
    candidates.iter().find_map(|candidate| handlers.iter().find(|handler| handler.conditions.contains(candidate)))
}

/// The error of a fragment, with its place in the script.
fn placed(mut fault: Fault, Fragment { start, .. }: &Fragment<'_>) -> Fault {
    let ((line, column), message) = diagnostics::place(&fault.message).unwrap_or(((1, 1), fault.message.as_str()));
    let column = u64::from(column) + if line == 1 { start.column - 1 } else { 0 };
    fault.message = format!("{}:{column}: {message}", start.line - 1 + u64::from(line));
    fault
}
