//! What a function takes and gives. Pure.

use crate::types::Type;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signature {
    /// As it is declared, up to the closing bracket. No two functions have the same.
    pub id: &'static str,
    /// That of an operator is its symbol.
    pub name: &'static str,
    pub parameters: Vec<Parameter>,
    /// The last parameter stands for any number of arguments.
    pub is_variadic: bool,
    /// For a function that gives rows, the type of one.
    pub result: Type,
    pub gives_rows: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Parameter {
    pub name: Option<&'static str>,
    pub data_type: Type,
    /// In its text form.
    pub default: Option<&'static str>,
}

impl Signature {
    /// Reads `f(int4, name text = abc, variadic any) -> text[]`, `+(date, int4) -> date` or `f(json) -> setof (key text, value json)`.
    /// `anyelement[]` is an array of any type. An unknown type becomes [`Type::Unknown`], which a test of all functions finds.
    pub(crate) fn parse(declared: &'static str) -> Self {
        let (id, result) = declared.rsplit_once(" -> ").unwrap_or((declared, ""));
        let (name, list) = id.trim_end_matches(')').split_once('(').unwrap_or((id, ""));
        let row = result.strip_prefix("setof ");
        let result = row.unwrap_or(result);
        let result = match result.strip_prefix('(') {
            Some(fields) => {
                let field = |field: Parameter| (field.name.unwrap_or_default().to_owned(), field.data_type);
                Type::Record(parameters(fields.trim_end_matches(')')).map(field).collect())
            }
            None => data_type(result),
        };
        let is_variadic = list.contains("variadic ");
        Self { id, name, parameters: parameters(list).collect(), is_variadic, result, gives_rows: row.is_some() }
    }
}

fn parameters(list: &'static str) -> impl Iterator<Item = Parameter> {
    list.split(", ").filter(|written| !written.is_empty()).map(|written| {
        let (written, default) = written.split_once(" = ").map_or((written, None), |(head, value)| (head, Some(value)));
        let written = written.trim_start_matches("variadic ");
        let (name, written) = written.split_once(' ').map_or((None, written), |(name, rest)| (Some(name), rest));
        Parameter { name, data_type: data_type(written), default }
    })
}

fn data_type(name: &str) -> Type {
    if name == "any" { Type::Any } else { Type::from_name(name).unwrap_or(Type::Unknown) }
}
