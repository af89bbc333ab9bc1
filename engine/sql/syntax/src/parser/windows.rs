//! Sort keys, windows and their names. Pure.

use std::collections::BTreeMap;

use super::cursor::Parser;
use super::operators::Precedence;
use crate::error::{ParseError, Result};
use crate::tree::{Call, Expr, ExprId, FrameBound, FrameUnits, Position, SortKey, Window, WindowFrame};

/// By [`Parser::name_key`].
pub(super) type NamedWindows = BTreeMap<String, Window>;

/// The name of a window that another one is based on.
type Base = Option<(Position, String)>;

const UNITS: [(&str, FrameUnits); 3] =
    [("ROWS", FrameUnits::Rows), ("RANGE", FrameUnits::Range), ("GROUPS", FrameUnits::Groups)];

impl Parser<'_> {
    pub(super) fn sort_keys(&mut self) -> Result<Vec<SortKey>> {
        self.list(Self::sort_key)
    }

    pub(super) fn sort_key(&mut self) -> Result<SortKey> {
        let value = self.expression()?;
        if self.is_postgres() {
            return self.postgres_sort_key(value);
        }
        let is_ascending = self.choose(&[("ASC", true), ("DESC", false)]).unwrap_or(true);
        let nulls_first = self.choose(&[("NULLS FIRST", true), ("NULLS LAST", false)]);
        Ok(SortKey { value, is_ascending, nulls_first })
    }

    /// Adds a call, with the window that follows it.
    pub(super) fn over(&mut self, start: Position, mut call: Box<Call>) -> Result<ExprId> {
        let Some((base, window)) = self.clause("OVER", Self::window)? else {
            return Ok(self.add_expr(start, Expr::Call(call)));
        };
        call.window = Some(window);
        let id = self.add_expr(start, Expr::Call(call));
        self.window_references.extend(base.map(|(position, name)| (id, name, position)));
        Ok(id)
    }

    /// Reads `WINDOW w AS (…), …`, if that is next.
    pub(super) fn window_clause(&mut self, windows: &mut NamedWindows) -> Result<()> {
        if !self.accept("WINDOW") {
            return Ok(());
        }
        let references = self.window_references.len();
        let mut definitions = self.list(|parser| {
            let (position, name) = (parser.position(), parser.identifier()?);
            parser.expect("AS")?;
            Ok((position, name, parser.window()?))
        })?;
        // A call over a named window within a definition could be its own descendant.
        self.check_windows(references)?;
        definitions.sort_by_key(|(_, _, (base, _))| base.is_some());
        for (position, name, (base, mut window)) in definitions {
            if let Some((position, base)) = base {
                inherit(&mut window, windows.get(&self.name_key(&base)).ok_or_else(|| missing(position, &base))?);
            }
            if windows.insert(self.name_key(&name), window).is_some() {
                let condition = "INVALID_SQL_SYNTAX.REPETITIVE_WINDOW_DEFINITION";
                return Err(ParseError::new(position, condition, format!("there are two windows '{name}'")));
            }
        }
        Ok(())
    }

    /// Gives their definitions to the references from the `first` on.
    pub(super) fn bind_windows(&mut self, first: usize, windows: &NamedWindows) {
        for (id, name, position) in self.window_references.split_off(first) {
            match (windows.get(&self.name_key(&name)), &mut self.tree[id]) {
                (Some(base), Expr::Call(call)) => inherit(call.window.get_or_insert_default(), base),
                _ => self.window_references.push((id, name, position)),
            }
        }
    }

    /// Fails if references from the `first` on are left.
    pub(super) fn check_windows(&self, first: usize) -> Result<()> {
        self.window_references.get(first).map_or(Ok(()), |(_, name, position)| Err(missing(*position, name)))
    }

    fn window(&mut self) -> Result<(Base, Window)> {
        let mut window = Window::default();
        if !self.accept("(") {
            return Ok((Some((self.position(), self.identifier()?)), window));
        }
        let is_clause = self.ahead(1).is("BY") || UNITS.iter().any(|(word, _)| self.is_at(word));
        let base =
            if self.ahead(0).is_name() && !is_clause { Some((self.position(), self.identifier()?)) } else { None };
        if self.accept("PARTITION BY") || self.accept("DISTRIBUTE BY") || self.accept("CLUSTER BY") {
            window.partition_by = self.expressions()?;
        }
        if self.accept("ORDER BY") || self.accept("SORT BY") {
            window.order_by = self.sort_keys()?;
        }
        if let Some(units) = self.choose(&UNITS) {
            let (has_end, start) = (self.accept("BETWEEN"), self.frame_bound()?);
            let end =
                if has_end { self.expect("AND").and_then(|()| self.frame_bound())? } else { FrameBound::CurrentRow };
            window.frame = Some(WindowFrame { units, start, end });
            if self.is_postgres() {
                self.frame_exclusion()?;
            }
        }
        self.expect(")").map(|()| (base, window))
    }

    fn frame_bound(&mut self) -> Result<FrameBound> {
        let fixed = [
            ("UNBOUNDED PRECEDING", FrameBound::UnboundedPreceding),
            ("UNBOUNDED FOLLOWING", FrameBound::UnboundedFollowing),
            ("CURRENT ROW", FrameBound::CurrentRow),
        ];
        if let Some(bound) = self.choose(&fixed) {
            return Ok(bound);
        }
        let offset = self.operand(Precedence::And)?;
        let sides = [("PRECEDING", FrameBound::Preceding(offset)), ("FOLLOWING", FrameBound::Following(offset))];
        self.choose(&sides).ok_or_else(|| self.expected("PRECEDING or FOLLOWING"))
    }
}

/// Gives a window the parts of `base` that it lacks.
fn inherit(window: &mut Window, base: &Window) {
    if window.partition_by.is_empty() {
        window.partition_by.clone_from(&base.partition_by);
    }
    if window.order_by.is_empty() {
        window.order_by.clone_from(&base.order_by);
    }
    window.frame = window.frame.or(base.frame);
}

fn missing(position: Position, name: &str) -> ParseError {
    let message = format!("there is no window '{name}': write WINDOW {name} AS (…)");
    ParseError::new(position, "MISSING_WINDOW_SPECIFICATION", message)
}
