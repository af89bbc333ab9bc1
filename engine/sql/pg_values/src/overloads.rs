//! Which function a call means, and the common type of several values, by the rules of PostgreSQL's "Type Conversion". Pure.

use crate::cast::{Coercion, coercion};
use crate::function::Function;
use crate::registry::functions_named;
use crate::types::Type;

/// A function with the types that a call gives to its polymorphic parameters.
#[derive(Debug, Clone)]
pub struct Choice {
    pub function: &'static Function,
    /// For each parameter and each further variadic argument: the argument that it takes, unless it has its default, and its type.
    pub arguments: Vec<(Option<usize>, Type)>,
    pub result: Type,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Category {
    Array,
    Boolean,
    DateTime,
    Number,
    Other,
    String,
    Timespan,
}

/// The functions that fit best: none, one, or several for an ambiguous call. The last arguments have the `names`.
pub fn choose(name: &str, types: &[Type], names: &[&str]) -> Vec<Choice> {
    let mut choices: Vec<Choice> = functions_named(name).iter().filter_map(|own| bind(own, types, names)).collect();
    let is_operator = !name.starts_with(|first: char| first.is_alphabetic() || first == '_');
    let known: Vec<&Type> = types.iter().filter(|given| **given != Type::Unknown).collect();
    // Beside a typed operand, an untyped one is first taken to have the same type.
    if let ([only], true) = (known.as_slice(), is_operator)
        && let Some(exact) = choices.iter().find(|choice| declared(choice).all(|(_, wanted)| wanted == *only))
    {
        return vec![exact.clone()];
    }
    let count = |choice: &Choice, fits: fn(&Type, &Type) -> bool| {
        declared(choice).filter(|(at, wanted)| types.get(*at).is_some_and(|given| fits(given, wanted))).count()
    };
    keep_best(&mut choices, |choice| count(choice, |given, wanted| given == wanted));
    let is_promoted = |given: &Type, wanted: &Type| {
        *given != Type::Unknown && (given == wanted || (is_preferred(wanted) && category(given) == category(wanted)))
    };
    keep_best(&mut choices, |choice| count(choice, is_promoted));
    for at in (0..types.len()).filter(|at| types.get(*at) == Some(&Type::Unknown)) {
        narrow_for_unknown(&mut choices, at);
    }
    if let [first, rest @ ..] = known.as_slice()
        && rest.iter().all(|other| other == first)
    {
        let takes_it = |wanted: &Type| coercion(first, wanted) == Some(Coercion::Implicit);
        keep_best(&mut choices, |choice| usize::from(choice.arguments.iter().all(|(_, wanted)| takes_it(wanted))));
    }
    // An array beside an array is joined to it, and is not its new element.
    keep_best(&mut choices, |choice| declared(choice).filter(|(_, wanted)| wanted.element().is_some()).count());
    keep_best(&mut choices, |choice| usize::from(!choice.function.signature.is_variadic));
    choices
}

/// The type of a UNION, CASE, ARRAY or VALUES over values of these types; [`Type::Unknown`] if none has one.
pub fn common_type(types: &[Type]) -> Option<Type> {
    let mut common = Type::Unknown;
    for next in types.iter().filter(|next| **next != Type::Unknown) {
        let is_implicit = |from: &Type, to: &Type| coercion(from, to) == Some(Coercion::Implicit);
        common = match (&common, next) {
            (Type::Unknown, _) => next.clone(),
            _ if common == *next => continue,
            (Type::Array(one), Type::Array(other)) => common_type(&[(**one).clone(), (**other).clone()])?.array(),
            (Type::Record(ones), Type::Record(others)) if ones.len() == others.len() => {
                let fields = ones.iter().zip(others);
                let fields =
                    fields.map(|(one, other)| Some((one.0.clone(), common_type(&[one.1.clone(), other.1.clone()])?)));
                Type::Record(fields.collect::<Option<_>>()?)
            }
            _ if is_implicit(next, &common) && (is_preferred(&common) || !is_implicit(&common, next)) => continue,
            (Type::Char, Type::Text) => continue,
            _ if is_implicit(&common, next) => next.clone(),
            _ => return None,
        };
    }
    Some(common)
}

/// The arguments that were given, each with the declared type of its parameter.
fn declared(choice: &Choice) -> impl Iterator<Item = (usize, &Type)> {
    let parameters = &choice.function.signature.parameters;
    let all = parameters.iter().chain(parameters.last().into_iter().cycle());
    choice.arguments.iter().zip(all).filter_map(|((at, _), parameter)| Some(((*at)?, &parameter.data_type)))
}

fn keep_best(choices: &mut Vec<Choice>, score: impl Fn(&Choice) -> usize) {
    let best = choices.iter().map(&score).max().unwrap_or_default();
    choices.retain(|choice| score(choice) == best);
}

/// An untyped argument is a string if any function takes one there, or else of the preferred type of the only category.
fn narrow_for_unknown(choices: &mut Vec<Choice>, at: usize) {
    let wanted =
        |choice: &Choice| declared(choice).find(|(own, _)| *own == at).map_or(Type::Any, |found| found.1.clone());
    keep_best(choices, |choice| usize::from(wanted(choice).is_string()));
    let categories: Vec<Category> = choices.iter().map(|choice| category(&wanted(choice))).collect();
    if categories.iter().all(|own| Some(own) == categories.first()) {
        keep_best(choices, |choice| usize::from(is_preferred(&wanted(choice))));
    }
}

/// The function for these arguments, if it can take them.
fn bind(function: &'static Function, types: &[Type], names: &[&str]) -> Option<Choice> {
    let signature = &function.signature;
    let (positional, count) = (types.len().checked_sub(names.len())?, signature.parameters.len());
    let mut arguments = Vec::new();
    for index in 0..if signature.is_variadic { positional.max(count - 1) } else { count } {
        let parameter = signature.parameters.get(index.min(count - 1))?;
        let named = names.iter().position(|name| Some(*name) == parameter.name).map(|at| positional + at);
        let given = (index < positional).then_some(index).or(named);
        if given.is_none() && parameter.default.is_none() {
            return None;
        }
        arguments.push((given, parameter.data_type.clone()));
    }
    if arguments.iter().filter(|(given, _)| given.is_some()).count() != types.len() {
        return None;
    }
    let given = |at: &Option<usize>| at.and_then(|at| types.get(at)).unwrap_or(&Type::Unknown);
    let element = element_type(arguments.iter().map(|(at, wanted)| (given(at), wanted)))?;
    for (at, wanted) in &mut arguments {
        *wanted = match (&*wanted, given(at)) {
            (Type::Any, Type::Array(_)) if signature.name == "||" => return None,
            (Type::Any, Type::Unknown) => Type::Text,
            (Type::Any, own) => own.clone(),
            (wanted, _) => substitute(wanted, &element),
        };
        if coercion(given(at), wanted) != Some(Coercion::Implicit) {
            return None;
        }
    }
    Some(Choice { function, arguments, result: substitute(&signature.result, &element) })
}

/// What `anyelement` stands for.
fn element_type<'a>(arguments: impl Iterator<Item = (&'a Type, &'a Type)>) -> Option<Type> {
    let mut elements = Vec::new();
    for (given, wanted) in arguments.filter(|(given, _)| **given != Type::Unknown) {
        if *wanted == Type::AnyElement {
            elements.push(given.clone());
        } else if wanted.element() == Some(&Type::AnyElement) {
            elements.push(given.element()?.clone());
        }
    }
    common_type(&elements).map(|common| if common == Type::Unknown { Type::Text } else { common })
}

fn substitute(declared: &Type, element: &Type) -> Type {
    match declared {
        Type::AnyElement => element.clone(),
        Type::Array(inner) => substitute(inner, element).array(),
        Type::Record(fields) => {
            Type::Record(fields.iter().map(|(name, own)| (name.clone(), substitute(own, element))).collect())
        }
        other => other.clone(),
    }
}

fn category(of: &Type) -> Category {
    match of {
        Type::Array(_) => Category::Array,
        Type::Bool => Category::Boolean,
        Type::Date | Type::Time | Type::Timestamp | Type::TimestampTz => Category::DateTime,
        Type::Interval => Category::Timespan,
        _ if of.is_number() => Category::Number,
        _ if of.is_string() => Category::String,
        _ => Category::Other,
    }
}

fn is_preferred(of: &Type) -> bool {
    matches!(of, Type::Bool | Type::Float8 | Type::Interval | Type::Text | Type::TimestampTz)
}
