//! Reads and runs the probes of `probes.toml`, whose keys `docs/workarounds.md` explains. Edge.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use datafusion::prelude::SessionConfig;
use serde::Deserialize;

use crate::calls::Call;
use crate::verdict::{Answer, Verdict};
use crate::{sql, stages};

#[derive(Deserialize)]
pub(crate) struct Catalog {
    /// Statements that run before each query.
    pub(crate) tables: Vec<String>,
    /// The keys are the names of workarounds.
    #[serde(flatten)]
    pub(crate) probes: BTreeMap<String, Vec<Probe>>,
}

impl Catalog {
    pub(crate) fn read() -> Self {
        toml::from_str(&crate::read("tests/upstream/probes.toml"))
            .unwrap_or_else(|error| panic!("probes.toml: {error}"))
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Probe {
    #[serde(default)]
    setup: Vec<String>,
    sql: Option<String>,
    #[serde(default)]
    run: Execution,
    call: Option<Call>,
    fault: Answer,
    right: Answer,
}

#[derive(Deserialize, Default, Clone, Copy, PartialEq)]
#[serde(rename_all = "snake_case")]
enum Execution {
    #[default]
    Local,
    Decoded,
    Stages,
}

impl Probe {
    pub(crate) async fn check(&self, tables: &[String]) -> Verdict {
        match Box::pin(self.answer(tables)).await {
            Ok(found) => Verdict::new(&found, &self.fault, &self.right),
            Err(error) => Verdict::Unclear(format!("{error:#}")),
        }
    }

    /// An error means that the probe is broken. An error of its query is an answer.
    async fn answer(&self, tables: &[String]) -> Result<Answer> {
        let query = match (&self.sql, self.call) {
            (Some(query), None) => query,
            (None, Some(call)) => return Ok(call.run().await.into()),
            _ => bail!("expected either `sql` or `call`"),
        };
        let config = if self.run == Execution::Stages { stages::config() } else { SessionConfig::new() };
        let directory = tempfile::tempdir()?;
        let path = directory.path().to_string_lossy();
        let setup: Vec<String> = tables.iter().chain(&self.setup).map(|text| text.replace("$DIR", &path)).collect();
        let session = sql::session(config, &setup).await?;
        let local = sql::run(&session, query).await;
        let remote = match self.run {
            Execution::Local => return Ok(local.into()),
            Execution::Decoded => sql::run_decoded(&session, query).await,
            Execution::Stages => stages::run(&session, query).await,
        };
        let local = Answer::Rows(local.context("the query fails in one process")?);
        ensure!(local.matches(&self.right), "expected {:?} in one process, found {local:?}", self.right);
        Ok(remote.into())
    }
}
