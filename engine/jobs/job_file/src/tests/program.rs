//! `[program]`.

use lake_job::{Code, Pipeline, Setting};

use crate::{LoadOptions, parse};

fn read(job: &str, program: &str) -> Result<Pipeline, Vec<(Code, String)>> {
    let text = format!(
        "[job]\nname = \"j\"\n{job}\n[params]\nday = {{ type = \"date\", default = \"today\" }}\n[warehouse]\nroot = \"w\"\n\
         [program]\n{program}\n"
    );
    let options = LoadOptions::new(chrono::NaiveDate::from_ymd_opt(2026, 3, 1).unwrap(), "/jobs");
    let parsed = parse("job.toml", &text, &options, &|_| Err(String::new()));
    parsed.map_err(|errors| errors.list().iter().map(|error| (error.code, error.message.clone())).collect())
}

#[test]
fn a_program_gets_parameters_settings_and_references() {
    let written = "main = \"./main.py\"\nargs = [\"--day\", \"${day}\"]\nfiles = [\"shop/\"]\nallow_writes = [\"out/\", \"orders\"]\n\
                   conf = { \"spark.sql.shuffle.partitions\" = 8, \"spark.hadoop.fs.s3a.secret.key\" = { env = \"KEY\" } }";
    let pipeline = read("publish = \"together\"\ntime_zone = \"Europe/Berlin\"", written).unwrap();
    let program = pipeline.program.as_ref().unwrap();
    assert_eq!((program.main.as_str(), program.folder.as_str()), ("main.py", "/jobs"));
    assert_eq!(program.arguments, ["--day", "2026-03-01"]);
    assert_eq!(program.files, ["shop"]);
    assert_eq!(program.allowed_writes, ["file:///jobs/out/", "orders"]);
    let literal = |text: &str| Setting::Literal(text.to_owned());
    let expected = [Setting::Env("KEY".to_owned()), literal("Europe/Berlin"), literal("8")];
    assert_eq!(Vec::from_iter(program.settings.values().cloned()), expected);

    let json = pipeline.to_json().unwrap();
    assert_eq!(Pipeline::from_json(&json).unwrap(), pipeline);
    assert!(
        !String::from_utf8(json).unwrap().contains("warehouse_root"),
        "an older worker would run no step, and succeed"
    );
}

#[test]
fn a_notebook_gets_all_parameters_unless_it_has_arguments() {
    let arguments = |program: &str| read("", program).unwrap().program.unwrap().arguments;
    assert_eq!(arguments("main = \"a.ipynb\""), ["day=2026-03-01"]);
    assert!(arguments("main = \"a.sql\"\nargs = []").is_empty() && arguments("main = \"a.py\"").is_empty());
}

#[test]
fn what_a_program_would_not_honour_is_refused() {
    let together = "publish = \"together\"";
    let expect = |action: &str| {
        format!(
            "[[program.table]]\nname = \"t\"\n[[program.table.expect]]\nname = \"e\"\ncheck = \"n > 0\"\naction = \"{action}\""
        )
    };
    for (job, keys, words) in [
        ("", "files = [\"../other\"]", "below the folder"),
        ("", "files = [\"/etc\"]", "below the folder"),
        ("trigger = \"5s\"", "", "is for steps"),
        ("version = 1", "", "Spark's SQL"),
        ("", "conf = { \"spark.sql.warehouse.dir\" = \"/x\" }", "warehouse.root"),
        ("", "allow_writes = [\"a\"]", "goes with publish"),
        (together, "repeatable = true", "can always start again"),
        ("", "fresh_within = \"1h\"", "in 'reads'"),
        ("", &expect("fail"), "before they are published"),
        (together, &expect("drop"), "warn or fail"),
        ("", "[[table]]\nname = \"t\"\nsql = \"SELECT 1 AS n\"\nmode = \"append\"", "[[program.table]]"),
    ] {
        let errors = read(job, &format!("main = \"a.py\"\n{keys}")).unwrap_err();
        assert!(errors.iter().any(|(_, message)| message.contains(words)), "{keys}: {errors:?}");
    }
}

#[test]
fn a_literal_secret_is_refused_and_not_repeated() {
    for keys in [
        "conf = { \"spark.hadoop.fs.s3a.secret.key\" = \"hunter2\" }",
        "conf = { \"fs.azure.account.key.shop.dfs.core.windows.net\" = \"hunter2\" }",
        "conf = { \"spark.shop.db\" = \"jdbc:postgresql://db/shop?password=hunter2\" }",
        "env = { PGPASSWORD = \"hunter2\" }",
        "env = { DSN = \"postgres://ann:hunter2@db/shop\" }",
        "args = [\"--api-key\", \"hunter2\"]",
        "args = [\"--token=hunter2\"]",
    ] {
        let errors = read("", &format!("main = \"a.py\"\n{keys}")).unwrap_err();
        assert!(matches!(&errors[..], [(Code::LiteralSecret, message)] if !message.contains("hunter2")), "{errors:?}");
    }
    let public = "conf = { \"spark.hadoop.fs.s3a.aws.credentials.provider\" = \"a.B\" }\n\
                  args = [\"--token-file\", \"t\", \"abfss://raw@shop.dfs.core.windows.net/a\"]";
    assert!(read("", &format!("main = \"a.py\"\n{public}")).is_ok());
}
