//! Tables that are filled from a web server.

use lake_engine_testing::http::{Server, json};

use super::tables::rows;
use super::*;

#[tokio::test]
async fn each_run_appends_what_the_web_server_has() {
    let folder = folder();
    let body = "{\"items\": [{\"id\": 1, \"word\": \"one\"}, {\"id\": 2, \"word\": \"two\"}]}";
    let server = Server::start(move |_, _| json(body)).await;
    let text = format!(
        "[job]\nname = \"j\"\n[warehouse]\nroot = \"lake\"\n\
         [[source]]\nname = \"api\"\nurl = \"{}/words\"\nformat = \"json\"\nrecords = \"items\"\n\
         [[table]]\nname = \"bronze.numbers\"\nsql = \"SELECT id, word FROM api\"\nmode = \"append\"\n",
        server.url
    );
    let options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), folder.path());
    let pipeline =
        lake_job_file::parse("job.toml", &text, &options, &|_| Err("there is no such file".to_owned())).unwrap();
    for run_number in 1..=2 {
        run_job(&folder, pipeline.clone(), run_number, Arc::new(Alone)).await.0.unwrap();
    }
    assert_eq!(rows(&folder).await, ["1|one", "1|one", "2|two", "2|two"]);
}
