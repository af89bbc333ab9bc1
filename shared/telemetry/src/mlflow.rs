//! Models that runs have trained, for a tracking server of MLflow (REST API 2.0). Edge: sends them.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use chrono::Utc;
use reqwest::{Method, Url};
use serde_json::{Value, json};

use crate::config::{self, below};
use crate::post::{self, Address, Found, Habits, Http, Post, Receipt, Slot};

/// A server writes each part of a version into its database, and the last step of a run may be the one that trains.
const HABITS: Habits = Habits {
    name: "lake-models",
    goods: "trained models",
    bound: 64,
    batch: 1,
    linger: Duration::ZERO,
    last: Duration::from_secs(15),
};
/// Of a parameter. Servers refuse longer ones.
const MOST_CHARACTERS: usize = 500;
/// Names that are tried for the experiment of one job.
const MAX_EXPERIMENTS: usize = 100;
/// The files by which MLflow loads and serves a model.
const PACKAGING: [(&str, &str); 3] = [
    ("code/lake_onnx.py", include_str!("mlflow/lake_onnx.py")),
    ("python_env.yaml", include_str!("mlflow/python_env.yaml")),
    ("MLmodel", include_str!("mlflow/MLmodel")),
];

/// A version of a model.
#[derive(Debug, Clone)]
pub struct Trained {
    /// The job that has trained it: the experiment of its runs.
    pub job: String,
    /// Its name, under which its versions are registered.
    pub model: String,
    /// The run of the job.
    pub run_id: String,
    /// URL of the table that has it.
    pub table: String,
    /// When it was trained.
    pub trained_at_ms: i64,
    /// How.
    pub parameters: Vec<(String, String)>,
    /// How good it is.
    pub measures: Vec<(String, f64)>,
    /// The model itself, as JSON.
    pub document: String,
    /// The same as a file of ONNX.
    pub onnx: Vec<u8>,
}

/// The server that gets them.
#[derive(Debug)]
pub struct Tracking {
    slot: Slot<Trained>,
    post: Post,
}

impl Tracking {
    /// As the environment says: none when it names none, or one that cannot be used, which is logged.
    pub(crate) fn of_environment() -> Option<Self> {
        let address = config::models().unwrap_or_else(|why| {
            tracing::warn!("models are not logged: {why}");
            None
        });
        address.map(Self::start)
    }

    /// Hands a version over. Never waits and never fails.
    pub fn report(&self, trained: Trained) {
        self.slot.put(trained);
    }

    /// Waits a moment for versions under way; later ones are dropped.
    pub(crate) fn close(&self) {
        self.post.close();
    }

    fn start(address: Address) -> Self {
        let server = Arc::new(Server { url: address.url.clone(), http: Http::new(address) });
        let (slot, post) = post::start(HABITS, move |versions: Vec<Trained>| {
            let server = server.clone();
            async move {
                for version in &versions {
                    server.log(version).await?;
                }
                Ok(Receipt::default())
            }
        });
        Self { slot, post }
    }
}

struct Server {
    url: Url,
    http: Http,
}

impl Server {
    /// Logs a version as a run of its own, and registers it.
    async fn log(&self, trained: &Trained) -> Result<(), String> {
        let experiment = self.experiment(&trained.job).await?;
        let tag = |key: &str, value: &str| json!({"key": key, "value": value});
        let run = json!({
            "experiment_id": experiment,
            "run_name": trained.model,
            "start_time": trained.trained_at_ms,
            "tags": [tag("lake.run_id", &trained.run_id), tag("lake.table", &trained.table)],
        });
        let run = self.create("runs/create", &run, || self.find_run(&experiment, trained)).await?;
        let (run_id, artifacts) = (text(&run, "/run/info/run_id")?, text(&run, "/run/info/artifact_uri")?);
        let at = trained.trained_at_ms;
        let measure = |(key, value): &(String, f64)| json!({"key": key, "value": value, "timestamp": at, "step": 0});
        let parameter = |(key, value): &(String, String)| {
            let value: String = value.chars().take(MOST_CHARACTERS).collect();
            json!({"key": key, "value": value})
        };
        let known = json!({
            "run_id": run_id,
            "metrics": trained.measures.iter().map(measure).collect::<Vec<_>>(),
            "params": trained.parameters.iter().map(parameter).collect::<Vec<_>>(),
        });
        self.call("runs/log-batch", &known).await?;
        let source = self.upload(&artifacts, trained).await?;
        let ended = json!({"run_id": run_id, "status": "FINISHED", "end_time": Utc::now().timestamp_millis()});
        self.call("runs/update", &ended).await?;
        // Refused from the second version on. What else may be wrong is wrong with the version, too.
        let _ = self.call("registered-models/create", &json!({"name": trained.model})).await;
        let version = json!({"name": trained.model, "source": source, "run_id": run_id});
        self.create("model-versions/create", &version, || self.find_version(&run_id)).await.map(drop)
    }

    /// The run of this version, if the server has it.
    async fn find_run(&self, experiment: &str, trained: &Trained) -> Found {
        let Trained { run_id, model, trained_at_ms, .. } = trained;
        let filter = format!(
            "tags.`lake.run_id` = '{run_id}' AND attributes.run_name = '{model}' AND attributes.start_time = {trained_at_ms}"
        );
        let wanted = json!({"experiment_ids": [experiment], "filter": filter, "max_results": 1});
        let found = self.call("runs/search", &wanted).await?;
        Ok(found.pointer("/runs/0").map(|run| json!({"run": run}).to_string().into_bytes()))
    }

    /// The registered version of this run of MLflow, if the server has it.
    async fn find_version(&self, run_id: &str) -> Found {
        let path = "model-versions/search";
        let mut url = self.url_of(path);
        url.query_pairs_mut().append_pair("filter", &format!("run_id = '{run_id}'"));
        let found = parsed(path, self.http.send(Method::GET, url, Vec::new()).await)?;
        Ok(found.pointer("/model_versions/0").map(|version| json!({"model_version": version}).to_string().into_bytes()))
    }

    /// The id of the job's experiment, which is made when it is not there. A deleted one keeps its name, and restoring it would
    /// bring back its runs, so `shop (2)` follows `shop`.
    async fn experiment(&self, job: &str) -> Result<String, String> {
        for number in 1..=MAX_EXPERIMENTS {
            let name = if number == 1 { job.to_owned() } else { format!("{job} ({number})") };
            let wanted = json!({"filter": format!("name = '{name}'"), "max_results": 1, "view_type": "ALL"});
            let found = self.call("experiments/search", &wanted).await?;
            if text(&found, "/experiments/0/lifecycle_stage").is_ok_and(|stage| stage == "deleted") {
                continue;
            }
            return match text(&found, "/experiments/0/experiment_id") {
                Ok(id) => Ok(id),
                Err(_) => text(&self.call("experiments/create", &json!({"name": name})).await?, "/experiment_id"),
            };
        }
        Err(format!("{MAX_EXPERIMENTS} experiments of '{job}' are deleted: restore one, or run mlflow gc"))
    }

    /// Puts the model among the artifacts of its run, where the server takes them itself. Gives the source of its version.
    async fn upload(&self, artifacts: &str, trained: &Trained) -> Result<String, String> {
        let Some(place) = Url::parse(artifacts).ok().filter(|place| place.scheme() == "mlflow-artifacts") else {
            return Ok(source_without_files(&trained.table, artifacts).to_owned());
        };
        let mut files = vec![("model.json", trained.document.as_bytes()), ("model.onnx", trained.onnx.as_slice())];
        files.extend(PACKAGING.map(|(name, content)| (name, content.as_bytes())));
        for (name, content) in files {
            let path = format!("api/2.0/mlflow-artifacts/artifacts{}/model/{name}", place.path());
            let sent = self.http.send(Method::PUT, below(self.url.clone(), &path), content.to_vec());
            sent.await.map_err(|why| format!("{name}: {why}"))?;
        }
        Ok(format!("{artifacts}/model"))
    }

    async fn call(&self, path: &str, document: &Value) -> Result<Value, String> {
        let body = document.to_string().into_bytes();
        parsed(path, self.http.send(Method::POST, self.url_of(path), body).await)
    }

    /// A call that makes something new each time. It is repeated only when `find` does not find that.
    async fn create<F: Future<Output = Found>>(
        &self,
        path: &str,
        document: &Value,
        find: impl Fn() -> F,
    ) -> Result<Value, String> {
        let body = document.to_string().into_bytes();
        parsed(path, Box::pin(self.http.send_unless(Method::POST, self.url_of(path), body, find)).await)
    }

    fn url_of(&self, path: &str) -> Url {
        below(self.url.clone(), &format!("api/2.0/mlflow/{path}"))
    }
}

/// The table, unless it is in a local folder: servers refuse such a source outside the artifacts of the run.
fn source_without_files<'a>(table: &'a str, artifacts: &'a str) -> &'a str {
    let is_in_a_store = Url::parse(table).is_ok_and(|url| url.scheme() != "file");
    if is_in_a_store { table } else { artifacts }
}

fn parsed(path: &str, answer: Result<Vec<u8>, String>) -> Result<Value, String> {
    let answer = answer.map_err(|why| format!("{path}: {why}"))?;
    serde_json::from_slice(&answer).map_err(|error| format!("{path}: {error}"))
}

fn text(answer: &Value, pointer: &str) -> Result<String, String> {
    let found = answer.pointer(pointer).and_then(Value::as_str);
    found.map(str::to_owned).ok_or_else(|| format!("the answer has no {pointer}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::post::tests::Server as Mock;

    fn trained() -> Trained {
        Trained {
            job: "shop".to_owned(),
            model: "churn".to_owned(),
            run_id: "app-1".to_owned(),
            table: "s3://lake/models/churn".to_owned(),
            trained_at_ms: 1_700_000_000_000,
            parameters: vec![("kind".to_owned(), "linear".to_owned()), ("features".to_owned(), "x".repeat(600))],
            measures: vec![("r2".to_owned(), 0.75)],
            document: "{\"format\":1}".to_owned(),
            // Any bytes will do, and the server of these tests reads JSON.
            onnx: b"[8]".to_vec(),
        }
    }

    /// The first requests that a server gets when it answers like this: their lines and documents.
    fn logged(answers: &[(u16, &'static str)], requests: usize) -> Vec<(String, Value)> {
        let mock = Mock::answering(answers.to_vec());
        let url = Url::parse(&format!("http://{}/ml/", mock.address)).unwrap();
        let tracking = Tracking::start(Address { url, headers: Vec::new(), timeout: Duration::from_secs(5) });
        tracking.report(trained());
        drop(tracking);
        let request = |_| {
            let request = mock.next();
            let (head, body) = request.split_once("\r\n\r\n").unwrap();
            let line = head.lines().next().unwrap().trim_end_matches(" HTTP/1.1").to_owned();
            let document: Value = if line.starts_with("GET ") || PACKAGING.iter().any(|(name, _)| line.ends_with(*name))
            {
                Value::Null
            } else {
                serde_json::from_str(body).unwrap()
            };
            (line, document)
        };
        (0..requests).map(request).collect()
    }

    #[test]
    fn a_version_is_a_run_with_its_measures_and_its_model() {
        let run = r#"{"run":{"info":{"run_id":"r","artifact_uri":"mlflow-artifacts:/7/r/artifacts"}}}"#;
        let made = r#"{"experiment_id":"7"}"#;
        let done = (200, "{}");
        let found =
            logged(&[done, (200, made), (200, run), done, done, done, done, done, done, done, (400, "{}"), done], 12);
        let lines: Vec<&str> = found.iter().map(|(line, _)| line.as_str()).collect();
        let expected = [
            "POST /ml/api/2.0/mlflow/experiments/search",
            "POST /ml/api/2.0/mlflow/experiments/create",
            "POST /ml/api/2.0/mlflow/runs/create",
            "POST /ml/api/2.0/mlflow/runs/log-batch",
            "PUT /ml/api/2.0/mlflow-artifacts/artifacts/7/r/artifacts/model/model.json",
            "PUT /ml/api/2.0/mlflow-artifacts/artifacts/7/r/artifacts/model/model.onnx",
            "PUT /ml/api/2.0/mlflow-artifacts/artifacts/7/r/artifacts/model/code/lake_onnx.py",
            "PUT /ml/api/2.0/mlflow-artifacts/artifacts/7/r/artifacts/model/python_env.yaml",
            "PUT /ml/api/2.0/mlflow-artifacts/artifacts/7/r/artifacts/model/MLmodel",
            "POST /ml/api/2.0/mlflow/runs/update",
            "POST /ml/api/2.0/mlflow/registered-models/create",
            "POST /ml/api/2.0/mlflow/model-versions/create",
        ];
        assert_eq!(lines, expected);
        let known = &found[3].1;
        assert_eq!(known.pointer("/metrics/0/value"), Some(&json!(0.75)));
        assert_eq!(known.pointer("/params/1/value").and_then(Value::as_str).map(str::len), Some(MOST_CHARACTERS));
        assert_eq!(found[4].1, json!({"format": 1}));
        assert_eq!(found[5].1, json!([8]));
        let version = json!({"name": "churn", "source": "mlflow-artifacts:/7/r/artifacts/model", "run_id": "r"});
        assert_eq!(found[11].1, version);
    }

    #[test]
    fn what_was_made_before_its_answer_was_lost_is_not_made_again() {
        let experiments = (200, r#"{"experiments":[{"experiment_id":"7"}]}"#);
        let runs = (200, r#"{"runs":[{"info":{"run_id":"r","artifact_uri":"s3://ml/7/r"}}]}"#);
        let (done, lost) = ((200, "{}"), (504, "{}"));
        // The run was made. The version was not: it is not found, and is asked for again.
        let found = logged(&[experiments, lost, runs, done, done, done, lost, done, done], 9);
        let lines: Vec<String> = found.iter().map(|(line, _)| line.replace("/ml/api/2.0/mlflow/", "")).collect();
        let expected = [
            "POST experiments/search",
            "POST runs/create",
            "POST runs/search",
            "POST runs/log-batch",
            "POST runs/update",
            "POST registered-models/create",
            "POST model-versions/create",
            "GET model-versions/search?filter=run_id+%3D+%27r%27",
            "POST model-versions/create",
        ];
        assert_eq!(lines, expected);
        assert_eq!(found[3].1.pointer("/run_id"), Some(&json!("r")));
    }

    #[test]
    fn a_server_that_keeps_no_artifacts_gets_the_place_of_the_table() {
        let all =
            r#"{"experiments":[{"experiment_id":"7"}],"run":{"info":{"run_id":"r","artifact_uri":"s3://ml/7/r"}}}"#;
        let found = logged(&[(200, all)], 6);
        assert!(found.iter().all(|(line, _)| line.starts_with("POST ")), "{found:?}");
        assert_eq!(found.last().unwrap().1.pointer("/source"), Some(&json!("s3://lake/models/churn")));
    }

    #[test]
    fn a_table_in_a_local_folder_is_no_source_of_a_version() {
        for table in ["/lake/models/churn", "file:///lake/models/churn"] {
            assert_eq!(source_without_files(table, "s3://ml/7/r"), "s3://ml/7/r");
        }
    }
}
