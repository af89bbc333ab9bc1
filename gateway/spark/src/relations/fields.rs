//! What `select` gives, with the names of columns that are fields of structs. Clients send `df.r.b` and `df.m["b"]` alike, and
//! Spark calls the first `r.b` and the second `m[b]`, so the types have to be known. Pure.

use arrow::datatypes::{DataType, Schema};
use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::expression::literal::LiteralType;
use lake_spark_proto::expression::{Alias, ExprType, Literal};
use lake_spark_proto::{Expression, Project};

use super::{Streams, Writer};
use crate::depth::{Depth, closed};
use crate::items::items;
use crate::names::{Scope, same};
use crate::part::Part;
use crate::seeds;
use crate::titles::{has_all_columns, title};
use crate::words::name;

impl Writer<'_> {
    /// `df.select(…)`
    pub(super) fn projected(&mut self, project: &Project, depth: Depth) -> Result<Part, Fault> {
        let Some(input) = &project.input else {
            let items = items(&project.expressions, &Part::default(), depth)?;
            let text = format!("SELECT {}", items.text());
            return Ok(Part::default().giving(items, text));
        };
        let input = if self.needs_columns(&project.expressions, depth)? {
            self.known_part(Some(input), depth)?
        } else {
            self.input_for(&project.expressions, Some(input), depth)?
        };
        let mut expressions = self.with_field_names(&project.expressions, &input, depth)?;
        if self.keeps_seeds() {
            seeds::keep_in_all(&mut expressions, input.scope(depth))?;
        }
        let mut items = items(&expressions, &input, depth)?;
        if self.keeps_seeds() && items.texts.iter().all(|text| seeds::is_row_wise(text) || seeds::has_window(text)) {
            for text in &mut items.texts {
                *text = self.repeatable(text, None, "", &input)?;
            }
        }
        Ok(input.select(items))
    }

    /// Whether what these expressions give, or how that is called, depends on the names of all columns.
    fn needs_columns(&self, expressions: &[Bytes], depth: Depth) -> Result<bool, Fault> {
        if self.is_inner {
            return Ok(false);
        }
        // Beside a star may be a column with one of its names.
        let may_repeat = expressions.len() > 1 && self.streams != Streams::New;
        for expression in expressions {
            let (opened, below) = Scope { columns: &[], depth }.open::<Expression>(expression)?;
            let is_needed = match &opened.expr_type {
                Some(ExprType::UnresolvedRegex(_)) => true,
                Some(ExprType::UnresolvedStar(star)) => may_repeat && star.unparsed_target.is_none(),
                Some(ExprType::ExpressionString(text)) => may_repeat && text.expression.trim() == "*",
                // A pipeline may read tables that are not there yet.
                Some(ExprType::UnresolvedFunction(function)) => {
                    self.streams != Streams::New && has_all_columns(function, below)?
                }
                _ => false,
            };
            if is_needed {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a seed may decide the values of a column. Each round of a stream would get the same ones, and a query within
    /// another one can have no window.
    pub(crate) fn keeps_seeds(&self) -> bool {
        !self.is_inner && self.streams != Streams::New
    }

    /// The same expressions, with aliases for those that are fields of columns of `input`, or the entries of its maps.
    fn with_field_names(&mut self, expressions: &[Bytes], input: &Part, depth: Depth) -> Result<Vec<Bytes>, Fault> {
        let (scope, mut named) = (input.scope(depth), expressions.to_vec());
        // The engine cannot be asked about a query that may name columns of the one around it.
        if self.is_inner {
            return Ok(named);
        }
        for expression in &mut named {
            if self.explodes_map(expression, input, scope)? {
                let name = vec!["key".to_owned(), "value".to_owned()];
                let alias = Alias { expr: Some(expression.clone()), name, metadata: None };
                *expression = closed(&Expression { expr_type: Some(ExprType::Alias(alias)), ..Expression::default() });
                continue;
            }
            let Some(path) = Path::of(expression, scope)?.filter(|path| !path.keys.is_empty()) else { continue };
            let schema = self.schema(input)?;
            if path.is_through_structs(&schema) {
                let called = format!("{}.{}", path.title, path.keys.join("."));
                let alias = Alias { expr: Some(expression.clone()), name: vec![called], metadata: None };
                *expression = closed(&Expression { expr_type: Some(ExprType::Alias(alias)), ..Expression::default() });
            }
        }
        Ok(named)
    }

    /// Whether this is `explode` of a column that is a map, which gives two columns where an array gives one.
    fn explodes_map(&mut self, expression: &Bytes, input: &Part, scope: Scope<'_>) -> Result<bool, Fault> {
        let (opened, below) = scope.open::<Expression>(expression)?;
        let Some(ExprType::UnresolvedFunction(function)) = opened.expr_type else { return Ok(false) };
        let is_explode = same(&function.function_name, "explode") || same(&function.function_name, "explode_outer");
        // A pipeline may read tables that are not there yet.
        if !is_explode || self.streams == Streams::New {
            return Ok(false);
        }
        let [argument] = function.arguments.as_slice() else { return Ok(false) };
        let Some(path) = Path::of(argument, below)?.filter(|path| path.keys.is_empty()) else { return Ok(false) };
        let schema = self.schema(input)?;
        let column = schema.fields().iter().find(|field| same(&name(field.name()), &path.sql));
        Ok(column.is_some_and(|field| matches!(field.data_type(), DataType::Map(..))))
    }

    /// A part that may name columns of the query around it.
    pub(crate) fn inner_part(&mut self, relation: Option<&Bytes>, depth: Depth) -> Result<Part, Fault> {
        let was_inner = std::mem::replace(&mut self.is_inner, true);
        let part = self.part(relation, depth);
        self.is_inner = was_inner;
        part
    }
}

/// A column, and the texts by which values are taken out of it.
struct Path {
    /// The column as the query has it.
    sql: String,
    /// The column as Spark names it.
    title: String,
    keys: Vec<String>,
}

impl Path {
    /// Nothing for other expressions.
    fn of(expression: &Bytes, scope: Scope<'_>) -> Result<Option<Self>, Fault> {
        let (opened, below) = scope.open::<Expression>(expression)?;
        match opened.expr_type {
            Some(ExprType::UnresolvedAttribute(column)) => {
                Ok(Some(Self { sql: below.sql(&column)?, title: title(expression, scope)?, keys: Vec::new() }))
            }
            Some(ExprType::UnresolvedExtractValue(value)) => {
                let (Some(child), Some(key)) = (&value.child, &value.extraction) else { return Ok(None) };
                let Some(ExprType::Literal(key)) = below.open::<Expression>(key)?.0.expr_type else { return Ok(None) };
                let Some(LiteralType::String(key)) = below.open::<Literal>(&key)?.0.literal_type else {
                    return Ok(None);
                };
                let Some(mut path) = Self::of(child, below)? else { return Ok(None) };
                path.keys.push(key);
                Ok(Some(path))
            }
            _ => Ok(None),
        }
    }

    /// Whether each key is the name of a field.
    fn is_through_structs(&self, columns: &Schema) -> bool {
        let column = columns.fields().iter().find(|field| same(&name(field.name()), &self.sql));
        let mut kind = column.map(|field| field.data_type());
        for key in &self.keys {
            let Some(DataType::Struct(fields)) = kind else { return false };
            kind = fields.iter().find(|field| same(field.name(), key)).map(|field| field.data_type());
        }
        kind.is_some()
    }
}
