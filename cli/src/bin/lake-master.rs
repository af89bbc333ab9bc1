//! `lake-master`: starts the `lake` beside it. Edge.

mod launcher;

fn main() -> std::process::ExitCode {
    launcher::exec_lake(&[])
}
