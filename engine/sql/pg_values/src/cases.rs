//! Runs a table of calls with PostgreSQL's answers. Pure.

use crate::{Result, Settings, Type, Value, cast, choose};

/// A line is `name | type text | … => answer`. The name `::type` is a cast, and an argument without a text is NULL.
/// An answer is a text form with `¶` for a line break, `NULL`, or `error` and the SQLSTATE. Rows are an array.
pub(crate) fn check(table: &str) {
    let mut wrong = Vec::new();
    for line in table.lines().filter(|line| !line.is_empty() && !line.starts_with("# ")) {
        let (call, expected) = line.rsplit_once(" =>").unwrap();
        let found = match evaluate(call) {
            Ok(Value::Null) => "NULL".to_owned(),
            Ok(value) => value.to_text(&Settings::default()).unwrap().replace('\n', "¶"),
            Err(error) => format!("error {}", error.state),
        };
        if found != expected.strip_prefix(' ').unwrap_or(expected) {
            wrong.push(format!("{line}\n    found {found}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Calls a function whose arguments have no text form to read them from.
pub(crate) fn call(name: &str, arguments: &[Value]) -> Result<Value> {
    crate::functions_named(name)[0].call(arguments, &Settings::default())
}

pub(crate) fn record<const N: usize>(values: [Value; N]) -> Value {
    Value::Record((1..).map(|number| format!("f{number}")).zip(values).collect())
}

fn evaluate(call: &str) -> Result<Value> {
    let settings = Settings::default();
    let mut parts = call.split(" | ");
    let name = parts.next().unwrap();
    let (mut types, mut values) = (Vec::new(), Vec::new());
    for part in parts {
        let (of, text) = part.split_once(' ').map_or((part, None), |(of, text)| (of, Some(text)));
        let of = Type::from_name(of).unwrap();
        values.push(text.map_or(Ok(Value::Null), |text| Value::parse(text, &of, &settings))?);
        types.push(of);
    }
    if let Some(to) = name.strip_prefix("::") {
        return cast(&values[0], &Type::from_name(to).unwrap(), None, &settings);
    }
    let choices = choose(name, &types, &[]);
    let [choice] = choices.as_slice() else { panic!("{call} fits {} functions", choices.len()) };
    let mut arguments = Vec::new();
    for (index, (given, to)) in choice.arguments.iter().enumerate() {
        arguments.push(match given {
            Some(at) if types[*at] == *to => values[*at].clone(),
            Some(at) => cast(&values[*at], to, None, &settings)?,
            None => Value::parse(choice.function.signature.parameters[index].default.unwrap(), to, &settings)?,
        });
    }
    choice.function.call(&arguments, &settings)
}
