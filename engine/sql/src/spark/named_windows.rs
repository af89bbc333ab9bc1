//! `WINDOW w AS (…)`: what a window's name stands for is written where the name is. Pure.
//!
//! DataFusion knows names in the SELECT list only. Elsewhere it takes `sum(x) OVER w` for a sum without a window, and
//! everywhere `OVER (w)` for one over all rows.

use std::ops::ControlFlow;

use datafusion::error::{DataFusionError, Result};
use datafusion::sql::sqlparser::ast::{
    Expr as Sql, Ident, NamedWindowDefinition, NamedWindowExpr, Query, Select, SetExpr, VisitorMut, WindowSpec,
    WindowType,
};
use lake_job::walk::{Tree, walk_mut};

use super::syntax::refused;

/// Writes out the windows in the SELECT list and behind QUALIFY.
///
/// # Errors
/// For a name that is not there, or twice.
pub(super) fn write(select: &mut Select) -> Result<()> {
    let known = Known::new(&std::mem::take(&mut select.named_window))?;
    known.write(&mut select.projection)?;
    known.write(&mut select.qualify)
}

/// Writes out those in the order of a query, whose SELECT has the names.
///
/// # Errors
/// As [`write`].
pub(super) fn write_in_order(query: &mut Query) -> Result<()> {
    let SetExpr::Select(select) = query.body.as_ref() else { return Ok(()) };
    Known::new(&select.named_window)?.write(&mut query.order_by)
}

/// Names in small letters, with what they stand for.
struct Known(Vec<(String, WindowSpec)>);

impl Known {
    fn new(definitions: &[NamedWindowDefinition]) -> Result<Self> {
        let mut known = Self(Vec::with_capacity(definitions.len()));
        for NamedWindowDefinition(name, window) in definitions {
            if known.get(name).is_ok() {
                return Err(refused(name.span, format!("there are two windows '{name}'")));
            }
            let window = match window {
                NamedWindowExpr::NamedWindow(other) => known.get(other)?,
                NamedWindowExpr::WindowSpec(window) => known.complete(window)?,
            };
            known.0.push((name.value.to_lowercase(), window));
        }
        Ok(known)
    }

    fn get(&self, name: &Ident) -> Result<WindowSpec> {
        match self.0.iter().find(|(known, _)| *known == name.value.to_lowercase()) {
            Some((_, window)) => Ok(window.clone()),
            None => Err(refused(name.span, format!("there is no window '{name}': write WINDOW {name} AS (…)"))),
        }
    }

    /// A window that has the rest from the one that it names.
    fn complete(&self, window: &WindowSpec) -> Result<WindowSpec> {
        let mut window = window.clone();
        if let Some(name) = window.window_name.take() {
            let named = self.get(&name)?;
            if window.partition_by.is_empty() {
                window.partition_by = named.partition_by;
            }
            if window.order_by.is_empty() {
                window.order_by = named.order_by;
            }
            window.window_frame = window.window_frame.or(named.window_frame);
        }
        Ok(window)
    }

    fn write(&self, sql: &mut dyn Tree) -> Result<()> {
        match walk_mut(sql, &mut Windows { known: self, depth: 0 }) {
            ControlFlow::Continue(()) => Ok(()),
            ControlFlow::Break(error) => Err(*error),
        }
    }
}

struct Windows<'a> {
    known: &'a Known,
    /// Queries inside have names of their own.
    depth: usize,
}

impl VisitorMut for Windows<'_> {
    type Break = Box<DataFusionError>;

    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<Self::Break> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, _: &mut Query) -> ControlFlow<Self::Break> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, node: &mut Sql) -> ControlFlow<Self::Break> {
        let Sql::Function(function) = node else { return ControlFlow::Continue(()) };
        let window = match &function.over {
            Some(WindowType::NamedWindow(name)) if self.depth == 0 => self.known.get(name),
            Some(WindowType::WindowSpec(window)) if self.depth == 0 => self.known.complete(window),
            _ => return ControlFlow::Continue(()),
        };
        match window {
            Ok(window) => function.over = Some(WindowType::WindowSpec(window)),
            Err(error) => return ControlFlow::Break(Box::new(error)),
        }
        ControlFlow::Continue(())
    }
}
