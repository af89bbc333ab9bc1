//! As much of the API of Kubernetes as `lake controller` uses: objects of one kind, which are listed and changed by merge
//! patches.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::{Value, json};

const READ_TIMEOUT: Duration = Duration::from_secs(10);
const OBJECTS: &str = "/apis/lake.internal/v1/namespaces/lake/lakejobs";

/// The server, with the namespace `lake`. Its thread ends with the process.
#[derive(Debug)]
pub struct Kubernetes {
    address: SocketAddr,
    objects: Arc<Mutex<Vec<Value>>>,
}

impl Kubernetes {
    /// Listens on loopback.
    ///
    /// # Errors
    /// When it cannot listen.
    pub fn start() -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let address = listener.local_addr()?;
        let objects: Arc<Mutex<Vec<Value>>> = Arc::default();
        let kept = objects.clone();
        std::thread::Builder::new().name("kubernetes".to_owned()).spawn(move || {
            for stream in listener.incoming().map_while(std::io::Result::ok) {
                // A client that goes away in the middle has asked for nothing.
                let _ = answer(stream, &kept);
            }
        })?;
        Ok(Self { address, objects })
    }

    /// `http://host:port`
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Makes an object with this job.toml.
    pub fn apply(&self, name: &str, job: &str) {
        let mut objects = locked(&self.objects);
        let uid = format!("0b0c6d1e-0000-4000-8000-{:012x}", objects.len() << 16);
        let metadata = json!({"name": name, "uid": uid, "generation": 1, "resourceVersion": "1"});
        objects.push(json!({"metadata": metadata, "spec": {"job": job}}));
    }

    /// Asks for the end of an object. It goes when no finalizer holds it.
    pub fn delete(&self, name: &str) {
        for object in locked(&self.objects).iter_mut().filter(|object| object["metadata"]["name"] == name) {
            object["metadata"]["deletionTimestamp"] = json!("2026-12-21T10:00:00Z");
            // As the API counts it, too.
            object["metadata"]["generation"] = json!(2);
        }
    }

    /// The object as it is.
    pub fn object(&self, name: &str) -> Option<Value> {
        locked(&self.objects).iter().find(|object| object["metadata"]["name"] == name).cloned()
    }
}

fn locked(objects: &Mutex<Vec<Value>>) -> MutexGuard<'_, Vec<Value>> {
    objects.lock().unwrap_or_else(PoisonError::into_inner)
}

fn answer(stream: TcpStream, objects: &Mutex<Vec<Value>>) -> Result<()> {
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    let mut reader = BufReader::new(stream);
    let (mut request, mut length) = (String::new(), 0);
    reader.read_line(&mut request)?;
    loop {
        let mut line = String::new();
        reader.read_line(&mut line)?;
        let line = line.trim_end().to_ascii_lowercase();
        if line.is_empty() {
            break;
        }
        if let Some(bytes) = line.strip_prefix("content-length: ") {
            length = bytes.parse()?;
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    let mut words = request.split(' ');
    let (method, path) = words.next().zip(words.next()).context("no request")?;
    let (status, answer) = match (method, path.strip_prefix(OBJECTS)) {
        ("GET", Some("")) => ("200 OK", json!({"items": *locked(objects)})),
        ("PATCH", Some(place)) => changed(place.trim_start_matches('/'), &serde_json::from_slice(&body)?, objects),
        _ => ("404 Not Found", json!({"message": format!("there is no {path}")})),
    };
    let answer = answer.to_string();
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: application/json\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        answer.len()
    );
    reader.into_inner().write_all([head, answer].concat().as_bytes())?;
    Ok(())
}

/// As the API does it: `status` is changed at a place of its own, and a change of an older version is refused.
fn changed(place: &str, change: &Value, objects: &Mutex<Vec<Value>>) -> (&'static str, Value) {
    let (name, part) = place.split_once('/').unwrap_or((place, "metadata"));
    let mut objects = locked(objects);
    let Some(object) = objects.iter_mut().find(|object| object["metadata"]["name"] == name) else {
        return ("404 Not Found", json!({"message": format!("there is no object {name}")}));
    };
    let version = &change["metadata"]["resourceVersion"];
    if !version.is_null() && *version != object["metadata"]["resourceVersion"] {
        return ("409 Conflict", json!({"message": "the object has been modified"}));
    }
    for (key, value) in change[part].as_object().into_iter().flatten() {
        object[part][key] = value.clone();
    }
    let next = object["metadata"]["resourceVersion"].as_str().and_then(|version| version.parse::<u64>().ok());
    object["metadata"]["resourceVersion"] = json!((next.unwrap_or(0) + 1).to_string());
    let answer = object.clone();
    let is_gone = |object: &Value| {
        let holds = object["metadata"]["finalizers"].as_array().is_some_and(|names| !names.is_empty());
        !object["metadata"]["deletionTimestamp"].is_null() && !holds
    };
    objects.retain(|object| !is_gone(object));
    ("200 OK", answer)
}
