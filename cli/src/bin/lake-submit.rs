//! `lake-submit`: starts the `lake` beside it. Edge.

mod launcher;

fn main() -> std::process::ExitCode {
    launcher::exec_lake(&["spark-submit", "spark2-submit", "spark3-submit"])
}
