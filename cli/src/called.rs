//! Which program is meant by the name of a process and its first argument. Pure.

use std::ffi::OsString;
use std::path::Path;

/// What can be run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Program {
    Master,
    Worker,
    Gateway,
    /// Under its own name and as `spark-submit`. It distinguishes the two itself.
    Submit,
    /// What writes a first job.
    Init,
    /// What reads a PySpark project.
    Check,
    /// What answers SQL.
    Sql,
    /// What looks after tables.
    Table,
    /// What looks after branches.
    Branch,
    /// What starts the three daemons for one person.
    Up,
    /// What signs on.
    Login,
    /// What runs the jobs that are objects of Kubernetes.
    Controller,
    /// What prints completions for a shell.
    Completions,
}

/// What a command line asks for.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Called {
    /// To run it with these arguments, the first of which is its name.
    As(Program, Vec<OsString>),
    ForHelp,
    /// For the page of the manual that these words name.
    ForTopic(String),
    ForVersion,
    /// Neither a name nor an argument says which program.
    ForNothing,
    /// An argument that is no command.
    Wrongly(String),
}

/// What `arguments` mean, the first of which is the name that this process was started with.
pub(crate) fn of(mut arguments: Vec<OsString>) -> Called {
    if let Some(program) = arguments.first().and_then(|name| by_name(&file_name(name))) {
        return Called::As(program, arguments);
    }
    let word = |at: usize| arguments.get(at).map(|word| word.to_string_lossy().into_owned());
    let Some(first) = word(1) else { return Called::ForNothing };
    match (first.as_str(), word(2)) {
        ("-V" | "--version", _) => Called::ForVersion,
        ("help", None) | ("-h" | "--help", _) => Called::ForHelp,
        ("help", Some(option)) if option == "-h" || option == "--help" => Called::ForHelp,
        // `lake help submit` is `lake submit --help`.
        ("help", Some(command)) => match by_command(&command) {
            Some((program, name)) => Called::As(program, vec![name.into(), "--help".into()]),
            None => Called::ForTopic((2..).map_while(word).collect::<Vec<_>>().join(" ")),
        },
        _ => match by_command(&first) {
            Some((program, name)) => {
                arguments.splice(..2, [OsString::from(name)]);
                Called::As(program, arguments)
            }
            None => Called::Wrongly(first),
        },
    }
}

/// Whether `lake help WORD` shows the options of a command.
pub(crate) fn is_command(word: &str) -> bool {
    by_command(word).is_some()
}

/// The program of a command, and the name that it is started with. Master and worker demand tokens as `lake master` and
/// `lake worker`, and not under the names of their own, which launchers give as a command.
fn by_command(word: &str) -> Option<(Program, &'static str)> {
    match word {
        "master" => Some((Program::Master, "lake master")),
        "worker" => Some((Program::Worker, "lake worker")),
        "lake-master" => Some((Program::Master, "lake-master")),
        "lake-worker" => Some((Program::Worker, "lake-worker")),
        "lake-gateway" => Some((Program::Gateway, "lake-gateway")),
        "lake-submit" => Some((Program::Submit, "lake-submit")),
        "gateway" => Some((Program::Gateway, "lake gateway")),
        "submit" => Some((Program::Submit, "lake submit")),
        "init" => Some((Program::Init, "lake init")),
        "check" => Some((Program::Check, "lake check")),
        "sql" => Some((Program::Sql, "lake sql")),
        "table" => Some((Program::Table, "lake table")),
        "branch" => Some((Program::Branch, "lake branch")),
        "up" => Some((Program::Up, "lake up")),
        "login" => Some((Program::Login, "lake login")),
        "controller" => Some((Program::Controller, "lake controller")),
        "completions" => Some((Program::Completions, "lake completions")),
        _ => None,
    }
}

fn by_name(name: &str) -> Option<Program> {
    match name {
        "lake-master" => Some(Program::Master),
        // A worker starts itself again under the name that it has.
        "lake-worker" | "lake worker" => Some(Program::Worker),
        "lake-gateway" => Some(Program::Gateway),
        "lake-submit" | "spark-submit" | "spark2-submit" | "spark3-submit" => Some(Program::Submit),
        _ => None,
    }
}

fn file_name(path: &OsString) -> String {
    Path::new(path).file_name().unwrap_or(path).to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn called(words: &str) -> Called {
        of(words.split(' ').map(OsString::from).collect())
    }

    fn program(program: Program, words: &str) -> Called {
        Called::As(program, words.split(' ').map(OsString::from).collect())
    }

    #[test]
    fn a_link_is_the_program_of_its_name_wherever_it_is() {
        assert_eq!(called("lake-master --port 1"), program(Program::Master, "lake-master --port 1"));
        assert_eq!(called("/usr/local/bin/lake-worker"), program(Program::Worker, "/usr/local/bin/lake-worker"));
        assert_eq!(called("lake-gateway --port 1"), program(Program::Gateway, "lake-gateway --port 1"));
        assert_eq!(called("./lake-submit job.toml"), program(Program::Submit, "./lake-submit job.toml"));
        assert_eq!(called("/x/spark-submit --class A"), program(Program::Submit, "/x/spark-submit --class A"));
        // The name decides before the arguments do.
        assert_eq!(called("lake-submit worker"), program(Program::Submit, "lake-submit worker"));
    }

    #[test]
    fn under_its_own_name_the_first_argument_says_which() {
        let drain = vec!["lake worker".into(), "drain".into(), "w-1".into()];
        assert_eq!(called("/bin/lake worker drain w-1"), Called::As(Program::Worker, drain.clone()));
        assert_eq!(of(drain.clone()), Called::As(Program::Worker, drain));
        assert_eq!(called("lake master"), Called::As(Program::Master, vec!["lake master".into()]));
        assert_eq!(called("lake lake-master --port 1"), program(Program::Master, "lake-master --port 1"));
        assert_eq!(
            called("lake gateway user"),
            Called::As(Program::Gateway, vec!["lake gateway".into(), "user".into()])
        );
        assert_eq!(called("lake submit x"), Called::As(Program::Submit, vec!["lake submit".into(), "x".into()]));
        assert_eq!(called("lake init x"), Called::As(Program::Init, vec!["lake init".into(), "x".into()]));
        assert_eq!(called("lake sql x"), Called::As(Program::Sql, vec!["lake sql".into(), "x".into()]));
        assert_eq!(called("lake table list"), Called::As(Program::Table, vec!["lake table".into(), "list".into()]));
        assert_eq!(called("lake controller"), Called::As(Program::Controller, vec!["lake controller".into()]));
        assert_eq!(
            called("lake help submit"),
            Called::As(Program::Submit, vec!["lake submit".into(), "--help".into()])
        );
        assert_eq!(called("lake help me"), Called::ForTopic("me".to_owned()));
        assert_eq!(called("lake help time travel"), Called::ForTopic("time travel".to_owned()));
        assert_eq!(called("lake help sql.md"), Called::ForTopic("sql.md".to_owned()));
        assert_eq!(called("lake help sql"), Called::As(Program::Sql, vec!["lake sql".into(), "--help".into()]));
        assert_eq!(called("lake help --help"), Called::ForHelp);
        assert_eq!(called("lake --help submit"), Called::ForHelp);
        assert_eq!(called("lake"), Called::ForNothing);
        assert_eq!(called("lake help"), Called::ForHelp);
        assert_eq!(called("lake --help"), Called::ForHelp);
        assert_eq!(called("lake --version"), Called::ForVersion);
        assert_eq!(called("lake driver"), Called::Wrongly("driver".to_owned()));
        assert_eq!(of(Vec::new()), Called::ForNothing);
    }
}
