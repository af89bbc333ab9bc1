//! The walk over syntax trees, for all that reads or changes a part of them. Pure.
//!
//! sqlparser's own functions are compiled anew for each visitor and each closure, with a function for every type of a tree.
//! Here that happens once, because the walk does not know a visitor by its type.

use std::ops::ControlFlow;

use sqlparser::ast::{
    Delete, Expr, Merge, ObjectName, OrderBy, Query, Select, SelectItem, Statement, TableFactor, Update, ValueWithSpan,
    Visit, VisitMut, Visitor, VisitorMut,
};

/// A part of a syntax tree with all that is below it.
pub trait Tree {
    /// Shows a visitor each part, until it breaks.
    fn show(&self, visitor: &mut dyn Visitor<Break = ()>) -> ControlFlow<()>;

    /// Shows a visitor each part, until it breaks. The visitor may change it.
    fn show_mut(&mut self, visitor: &mut dyn VisitorMut<Break = ()>) -> ControlFlow<()>;
}

/// Lets `visitor` visit all of `tree`, in the order of sqlparser. Gives what it breaks with.
pub fn walk<V: Visitor>(tree: &dyn Tree, visitor: &mut V) -> ControlFlow<V::Break> {
    let mut kept: Kept<'_, V, V::Break> = Kept { visitor, answer: None };
    let _ = tree.show(&mut kept);
    kept.answer.map_or(ControlFlow::Continue(()), ControlFlow::Break)
}

/// As [`walk`], for a visitor that changes the tree.
pub fn walk_mut<V: VisitorMut>(tree: &mut dyn Tree, visitor: &mut V) -> ControlFlow<V::Break> {
    let mut kept: Kept<'_, V, V::Break> = Kept { visitor, answer: None };
    let _ = tree.show_mut(&mut kept);
    kept.answer.map_or(ControlFlow::Continue(()), ControlFlow::Break)
}

/// Calls `see` with each expression, before those that it is made of.
pub fn each_expression<B>(tree: &dyn Tree, see: impl FnMut(&Expr) -> ControlFlow<B>) -> ControlFlow<B> {
    walk(tree, &mut Expressions(see))
}

/// Calls `change` with each expression, after those that it is made of.
pub fn each_expression_mut<B>(tree: &mut dyn Tree, change: impl FnMut(&mut Expr) -> ControlFlow<B>) -> ControlFlow<B> {
    walk_mut(tree, &mut Expressions(change))
}

/// Calls `see` with each name of a table, or of what stands for one.
pub fn each_relation<B>(tree: &dyn Tree, see: impl FnMut(&ObjectName) -> ControlFlow<B>) -> ControlFlow<B> {
    walk(tree, &mut Relations(see))
}

struct Expressions<F>(F);

impl<B, F: FnMut(&Expr) -> ControlFlow<B>> Visitor for Expressions<F> {
    type Break = B;

    fn pre_visit_expr(&mut self, expression: &Expr) -> ControlFlow<B> {
        (self.0)(expression)
    }
}

impl<B, F: FnMut(&mut Expr) -> ControlFlow<B>> VisitorMut for Expressions<F> {
    type Break = B;

    fn post_visit_expr(&mut self, expression: &mut Expr) -> ControlFlow<B> {
        (self.0)(expression)
    }
}

struct Relations<F>(F);

impl<B, F: FnMut(&ObjectName) -> ControlFlow<B>> Visitor for Relations<F> {
    type Break = B;

    fn pre_visit_relation(&mut self, name: &ObjectName) -> ControlFlow<B> {
        (self.0)(name)
    }
}

/// The only visitor by whose type sqlparser's functions are compiled.
struct Shared<V>(V);

/// A visitor, and what it has broken with: that stays out of the frames of the walk.
struct Kept<'a, V, B> {
    visitor: &'a mut V,
    answer: Option<B>,
}

/// Gives a macro all hooks of both kinds of visitors, by what each takes. One that is not here is never called.
macro_rules! with_hooks {
    ($then:ident) => {
        $then!(Visitor {
            &Query: pre_visit_query, post_visit_query;
            &Select: pre_visit_select, post_visit_select;
            &ObjectName: pre_visit_relation, post_visit_relation;
            &TableFactor: pre_visit_table_factor, post_visit_table_factor;
            &Expr: pre_visit_expr, post_visit_expr;
            &Statement: pre_visit_statement, post_visit_statement;
            &ValueWithSpan: pre_visit_value, post_visit_value;
        });
        $then!(VisitorMut {
            &mut Query: pre_visit_query, post_visit_query;
            &mut Select: pre_visit_select, post_visit_select;
            &mut ObjectName: pre_visit_relation, post_visit_relation;
            &mut TableFactor: pre_visit_table_factor, post_visit_table_factor;
            &mut Expr: pre_visit_expr, post_visit_expr;
            &mut Statement: pre_visit_statement, post_visit_statement;
            &mut ValueWithSpan: pre_visit_value, post_visit_value;
        });
    };
}

macro_rules! pass_on {
    ($visitor:ident { $($part:ty: $($hook:ident),+;)+ }) => {
        impl $visitor for Shared<&mut dyn $visitor<Break = ()>> {
            type Break = ();

            $($(fn $hook(&mut self, part: $part) -> ControlFlow<()> {
                self.0.$hook(part)
            })+)+
        }

        impl<V: $visitor> $visitor for Kept<'_, V, V::Break> {
            type Break = ();

            $($(fn $hook(&mut self, part: $part) -> ControlFlow<()> {
                match self.visitor.$hook(part) {
                    ControlFlow::Continue(()) => ControlFlow::Continue(()),
                    ControlFlow::Break(answer) => {
                        self.answer = Some(answer);
                        ControlFlow::Break(())
                    }
                }
            })+)+
        }
    };
}

with_hooks!(pass_on);

/// No blanket implementation: it would be compiled again in each crate that walks.
macro_rules! trees {
    ($($tree:ty),+ $(,)?) => {
        $(impl Tree for $tree {
            #[expect(clippy::disallowed_methods, reason = "this is what all others use")]
            fn show(&self, visitor: &mut dyn Visitor<Break = ()>) -> ControlFlow<()> {
                Visit::visit(self, &mut Shared(visitor))
            }

            #[expect(clippy::disallowed_methods, reason = "this is what all others use")]
            fn show_mut(&mut self, visitor: &mut dyn VisitorMut<Break = ()>) -> ControlFlow<()> {
                VisitMut::visit(self, &mut Shared(visitor))
            }
        })+
    };
}

trees!(
    Statement,
    Delete,
    Merge,
    Update,
    Query,
    Select,
    Expr,
    Vec<Expr>,
    Vec<SelectItem>,
    Option<Expr>,
    Option<OrderBy>,
);

#[cfg(test)]
mod tests {
    use sqlparser::dialect::GenericDialect;
    use sqlparser::parser::Parser;

    use super::*;

    /// What a visitor was shown.
    #[derive(Default)]
    struct Seen(Vec<String>);

    macro_rules! write_down {
        ($visitor:ident { $($part:ty: $($hook:ident),+;)+ }) => {
            impl $visitor for Seen {
                type Break = ();

                $($(fn $hook(&mut self, part: $part) -> ControlFlow<()> {
                    self.0.push(format!("{} {part}", stringify!($hook)));
                    ControlFlow::Continue(())
                })+)+
            }
        };
    }

    with_hooks!(write_down);

    const TEXT: &str = "WITH a AS (SELECT * FROM b) SELECT x + 1, (SELECT max(y) FROM c.d) FROM a JOIN f(2) AS g ON x = 'z' \
                        WHERE EXISTS (SELECT 1) ORDER BY x LIMIT 3";

    fn parsed() -> Statement {
        Parser::parse_sql(&GenericDialect {}, TEXT).unwrap().remove(0)
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the order that ours must have")]
    fn visitors_are_shown_what_sqlparser_shows_them_in_its_order() {
        let (mut theirs, mut ours) = (Seen::default(), Seen::default());
        assert!(Visit::visit(&parsed(), &mut theirs).is_continue());
        assert!(walk(&parsed(), &mut ours).is_continue());
        assert_eq!(ours.0, theirs.0);
        for hook in ["query", "select", "relation", "table_factor", "expr", "statement", "value"] {
            for time in ["pre", "post"] {
                let begin = format!("{time}_visit_{hook} ");
                assert!(ours.0.iter().any(|line| line.starts_with(&begin)), "{begin}");
            }
        }

        let (mut theirs, mut ours) = (Seen::default(), Seen::default());
        assert!(VisitMut::visit(&mut parsed(), &mut theirs).is_continue());
        assert!(walk_mut(&mut parsed(), &mut ours).is_continue());
        assert_eq!(ours.0, theirs.0);
    }

    #[test]
    fn a_walk_ends_with_the_first_answer() {
        let mut seen = Vec::new();
        let found = each_expression(&parsed(), |node| {
            seen.push(node.to_string());
            match node {
                Expr::Value(value) => ControlFlow::Break(value.to_string()),
                _ => ControlFlow::Continue(()),
            }
        });
        assert_eq!((found, seen.join(", ")), (ControlFlow::Break("1".to_owned()), "x + 1, x, 1".to_owned()));

        let mut statement = parsed();
        let changed = each_expression_mut(&mut statement, |node| match node {
            Expr::BinaryOp { .. } => ControlFlow::Break(()),
            _ => {
                *node = Expr::Nested(Box::new(node.clone()));
                ControlFlow::Continue(())
            }
        });
        assert_eq!(changed, ControlFlow::Break(()));
        assert!(statement.to_string().contains("SELECT (x) + (1), (SELECT max(y)"), "{statement}");

        let mut names = Vec::new();
        let all = each_relation(&parsed(), |name| {
            names.push(name.to_string());
            ControlFlow::<()>::Continue(())
        });
        assert_eq!((all, names.join(" ")), (ControlFlow::Continue(()), "b c.d a f".to_owned()));
    }
}
