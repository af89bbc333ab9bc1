//! A client ends its statement over a second connection, which names the first one by its number and secret. Edge.

use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use lake_gateway_base::interrupts::Interrupts;
use parking_lot::Mutex;
use pgwire::api::cancel::CancelHandler;
use pgwire::messages::cancel::CancelRequest;
use pgwire::messages::startup::SecretKey;

type Key = (i32, Bytes);

/// All connections of the gateway.
#[derive(Debug, Default)]
pub struct Cancels(Mutex<HashMap<Key, Arc<Interrupts>>>);

/// A connection in the list, until it is dropped.
#[derive(Debug)]
pub(super) struct Listed {
    key: Key,
    cancels: Arc<Cancels>,
}

impl Cancels {
    pub(super) fn add(self: &Arc<Self>, process: i32, secret: &SecretKey, interrupts: Arc<Interrupts>) -> Listed {
        let key = (process, secret.to_bytes());
        self.0.lock().insert(key.clone(), interrupts);
        Listed { key, cancels: self.clone() }
    }

    fn find(&self, request: &CancelRequest) -> Option<Arc<Interrupts>> {
        let key = (request.pid, request.secret_key.to_bytes());
        self.0.lock().get(&key).cloned()
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        self.cancels.0.lock().remove(&self.key);
    }
}

/// Clients get no answer to a request, whether it is right or not.
#[async_trait]
impl CancelHandler for Cancels {
    async fn on_cancel_request(&self, request: CancelRequest) {
        match self.find(&request) {
            Some(interrupts) => interrupts.cancel(),
            None => tracing::debug!(process = request.pid, "a request to cancel names no connection"),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio_util::sync::CancellationToken;

    use super::*;

    #[tokio::test]
    async fn a_request_needs_number_and_secret_of_a_connection_that_is_there() {
        let cancels = Arc::new(Cancels::default());
        let interrupts = Arc::new(Interrupts::new(&CancellationToken::new()));
        let listed = cancels.add(7, &SecretKey::I32(42), interrupts);
        let request = |process, secret| CancelRequest::new(process, SecretKey::I32(secret));
        assert!(cancels.find(&request(7, 42)).is_some());
        assert!(cancels.find(&request(7, 43)).is_none() && cancels.find(&request(8, 42)).is_none());
        drop(listed);
        assert!(cancels.find(&request(7, 42)).is_none());
    }
}
