//! The brokers of a cluster: idle connections to them, and which one leads a partition. Edge.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseBroker;
use kafka_protocol::messages::{MetadataRequest, MetadataResponse, TopicName};
use kafka_protocol::protocol::{Request, StrBytes};
use lake_engine_base::Result;
use lake_engine_stores::Brokers;
use lake_proto::ErrorClass;
use parking_lot::Mutex;

use super::connection::{Connection, Connector};
use super::errors::{check, missing_topic, unavailable};

/// New partitions are found, and a topic that was made anew, when what is known of it has this age.
const MAX_METADATA_AGE: Duration = Duration::from_secs(5);
const MAX_IDLE_CONNECTIONS: usize = 64;

/// No request is repeated here.
pub(super) struct Cluster {
    /// Names it in messages.
    pub(super) what: String,
    connector: Connector,
    /// The bootstrap servers, and then also those that they advertise.
    addresses: Mutex<BTreeSet<String>>,
    /// Of the latest metadata. After an error the next one is asked: a broker that is cut off goes on naming itself as leader.
    advertised: Mutex<VecDeque<String>>,
    doubts_metadata: AtomicBool,
    idle: Mutex<Vec<Connection>>,
    topics: Mutex<BTreeMap<String, Arc<TopicMetadata>>>,
}

pub(super) struct TopicMetadata {
    pub(super) name: String,
    pub(super) id: String,
    /// By partition; `None` during an election.
    pub(super) leaders: BTreeMap<i32, Option<Leader>>,
    fetched: Instant,
}

pub(super) struct Leader {
    pub(super) address: String,
    /// -1 where brokers have none.
    pub(super) epoch: i32,
}

impl Cluster {
    pub(super) async fn connect(brokers: &Brokers, what: String) -> Result<Self> {
        let connector = Connector::new(brokers).map_err(|error| error.within(&what))?;
        let addresses = Mutex::new(brokers.servers.split(',').map(str::to_owned).collect());
        let cluster = Self {
            what,
            connector,
            addresses,
            advertised: Mutex::default(),
            doubts_metadata: AtomicBool::default(),
            idle: Mutex::default(),
            topics: Mutex::default(),
        };
        // A broker that wants a login tells its versions without one.
        let nothing = MetadataRequest::default().with_topics(Some(Vec::new()));
        cluster.send_to_any(&nothing, 4..=12).await.map_err(|error| error.within(&cluster.what))?;
        Ok(cluster)
    }

    pub(super) async fn send<R: Request>(
        &self,
        address: &str,
        request: &R,
        versions: RangeInclusive<i16>,
    ) -> Result<R::Response> {
        let connection = match self.take_idle(Some(address)) {
            Some(connection) => connection,
            None => self.connector.connect(address).await?,
        };
        self.send_over(connection, request, versions).await
    }

    pub(super) async fn send_to_any<R: Request>(
        &self,
        request: &R,
        versions: RangeInclusive<i16>,
    ) -> Result<R::Response> {
        let connection = match self.take_idle(None) {
            Some(connection) => connection,
            None => self.connect_to_any().await?,
        };
        self.send_over(connection, request, versions).await
    }

    pub(super) async fn topic_names(&self) -> Result<Vec<String>> {
        let response = self.send_to_any(&MetadataRequest::default().with_topics(None), 4..=12).await?;
        let topics = response.topics.into_iter().filter(|topic| !topic.is_internal);
        Ok(topics.filter_map(|topic| Some(topic.name?.0.to_string())).collect())
    }

    /// What is known of the topic, unless it is old.
    pub(super) async fn metadata(&self, topic: &str) -> Result<Arc<TopicMetadata>> {
        let known = self.topics.lock().get(topic).cloned();
        match known.filter(|known| known.fetched.elapsed() < MAX_METADATA_AGE) {
            Some(known) => Ok(known),
            None => self.refresh(topic).await,
        }
    }

    pub(super) async fn refresh(&self, topic: &str) -> Result<Arc<TopicMetadata>> {
        self.fetch_metadata(topic, metadata_request(topic).with_allow_auto_topic_creation(false)).await
    }

    /// Has the brokers make the topic if they are set to do so. They answer before it is there.
    pub(super) async fn create(&self, topic: &str) -> Result<Arc<TopicMetadata>> {
        self.fetch_metadata(topic, metadata_request(topic).with_allow_auto_topic_creation(true)).await
    }

    /// After an error.
    pub(super) fn forget(&self, topic: &str) {
        self.topics.lock().remove(topic);
        self.doubts_metadata.store(true, Ordering::Relaxed);
    }

    async fn fetch_metadata(&self, topic: &str, request: MetadataRequest) -> Result<Arc<TopicMetadata>> {
        self.topics.lock().remove(topic);
        let mut answer = None;
        if let Some(address) = self.next_to_ask() {
            answer = Box::pin(self.send(&address, &request, 4..=12)).await.ok();
        }
        let response = match answer {
            Some(response) => response,
            None => self.send_to_any(&request, 4..=12).await?,
        };
        self.note_brokers(&response);
        let metadata = Arc::new(TopicMetadata::new(topic, &response)?);
        self.topics.lock().insert(topic.to_owned(), metadata.clone());
        Ok(metadata)
    }

    fn next_to_ask(&self) -> Option<String> {
        let mut advertised = self.advertised.lock();
        if !self.doubts_metadata.swap(false, Ordering::Relaxed) || advertised.len() < 2 {
            return None;
        }
        advertised.rotate_left(1);
        advertised.front().cloned()
    }

    /// Those that stay keep their turns.
    fn note_brokers(&self, response: &MetadataResponse) {
        let mut current: BTreeSet<String> = response.brokers.iter().map(address_of).collect();
        self.addresses.lock().extend(current.iter().cloned());
        let mut advertised = self.advertised.lock();
        advertised.retain(|address| current.remove(address));
        advertised.extend(current);
    }

    async fn send_over<R: Request>(
        &self,
        mut connection: Connection,
        request: &R,
        versions: RangeInclusive<i16>,
    ) -> Result<R::Response> {
        let response = Box::pin(connection.send(request, versions)).await;
        let mut idle = self.idle.lock();
        if response.is_err() {
            // A broker that has restarted has ended the others too.
            idle.retain(|other| other.address != connection.address);
        } else if idle.len() < MAX_IDLE_CONNECTIONS {
            idle.push(connection);
        }
        response
    }

    fn take_idle(&self, address: Option<&str>) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(Connection::is_usable);
        let at = idle.iter().rposition(|connection| address.is_none_or(|address| connection.address == address))?;
        Some(idle.remove(at))
    }

    /// The first broker that answers. A refusal says more than the silence of another one.
    async fn connect_to_any(&self) -> Result<Connection> {
        let addresses = self.addresses.lock().clone();
        let mut attempts = FuturesUnordered::new();
        for address in &addresses {
            attempts.push(self.connector.connect(address));
        }
        let mut failure = unavailable("none is named");
        while let Some(attempt) = attempts.next().await {
            match attempt {
                Ok(connection) => return Ok(connection),
                Err(error) if failure.class() == ErrorClass::Unavailable => failure = error,
                Err(_) => {}
            }
        }
        Err(failure)
    }
}

impl TopicMetadata {
    fn new(name: &str, response: &MetadataResponse) -> Result<Self> {
        let topic = response.topics.first();
        let topic = topic.filter(|topic| topic.error_code != ResponseError::UnknownTopicOrPartition.code());
        let topic = topic.ok_or_else(|| missing_topic(name))?;
        check(topic.error_code, name)?;
        let mut leaders = BTreeMap::new();
        for partition in &topic.partitions {
            let broker = response.brokers.iter().find(|broker| broker.node_id == partition.leader_id);
            let leader = broker.map(|broker| Leader { address: address_of(broker), epoch: partition.leader_epoch });
            leaders.insert(partition.partition_index, leader);
        }
        if leaders.is_empty() {
            return Err(unavailable(format!("topic '{name}' has no partitions yet")));
        }
        Ok(Self { name: name.to_owned(), id: topic.topic_id.simple().to_string(), leaders, fetched: Instant::now() })
    }

    pub(super) fn leader(&self, partition: i32) -> Result<&Leader> {
        let leader = self.leaders.get(&partition).and_then(Option::as_ref);
        leader.ok_or_else(|| unavailable(format!("partition {partition} of topic '{}' has no leader", self.name)))
    }
}

pub(super) fn topic_name(topic: &str) -> TopicName {
    TopicName(StrBytes::from_string(topic.to_owned()))
}

fn address_of(broker: &MetadataResponseBroker) -> String {
    let (host, port) = (broker.host.as_str(), broker.port);
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

fn metadata_request(topic: &str) -> MetadataRequest {
    MetadataRequest::default()
        .with_topics(Some(vec![MetadataRequestTopic::default().with_name(Some(topic_name(topic)))]))
}
