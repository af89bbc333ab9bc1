//! Tells options from the submitted file before a command line is parsed. Pure.

use clap::CommandFactory as _;

use crate::options::Options;
use crate::spark;

/// The place of the submitted file among the arguments, if it is a Python program or a notebook. The first argument is the command's name.
pub(crate) fn find_program(arguments: &[String]) -> Option<usize> {
    let is_python = lake_job::Program::is_runnable;
    if !arguments.iter().any(|word| is_python(word)) {
        return None;
    }
    let mut words = arguments.iter().enumerate().skip(1);
    while let Some((at, word)) = words.next() {
        if !word.starts_with('-') {
            return is_python(word).then_some(at);
        }
        if takes_value(word) {
            words.next();
        }
    }
    None
}

/// Whether the next word belongs to this option, in Spark's spelling or in ours.
pub(crate) fn takes_value(option: &str) -> bool {
    if spark::takes_value(option) {
        return true;
    }
    let (command, long) = (Options::command(), option.strip_prefix("--"));
    let mut known = command.get_arguments();
    long.is_some() && known.any(|argument| argument.get_long() == long && argument.get_action().takes_values())
}
