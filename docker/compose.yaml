# The whole platform. `scripts/up` starts it; so do, once it has made the images and the tokens in LAKE_SECRETS:
#
#   docker compose -f docker/compose.yaml up -d                              masters, workers, S3, PostgreSQL, submitter
#   docker compose -f docker/compose.yaml --profile airflow --profile monitoring --profile grafana up -d
#
# The profile gateway needs a file of users (GATEWAY_USERS_FILE), which `scripts/up --with gateway` makes.
#
# Settings are in .env. Written for Compose v2 and for docker-compose 1.29 alike. Data is in named volumes: `down` keeps
# it, `down -v` removes it. The option `z` lets containers read a mount on hosts with SELinux.

x-lake: &lake
  image: ${LAKE_IMAGE:-lake:latest}
  restart: ${LAKE_RESTART:-on-failure:5}
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging: &logging
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

# Where tables are, for masters, workers, drivers and clients.
x-store: &store
  AWS_ENDPOINT: ${S3_ENDPOINT:?set S3_ENDPOINT to the URL of the store, for example S3_ENDPOINT=http://s3:9000}
  AWS_REGION: ${S3_REGION:-us-east-1}
  AWS_ACCESS_KEY_ID: ${S3_ACCESS_KEY:?set S3_ACCESS_KEY to the access key of the store, for example S3_ACCESS_KEY=lake-local}
  AWS_SECRET_ACCESS_KEY: ${S3_SECRET_KEY:?set S3_SECRET_KEY to the secret key of the store, for example S3_SECRET_KEY=lake-local-secret}
  AWS_ALLOW_HTTP: "true"
  LAKE_JAVA_VERSION: ${LAKE_JAVA_VERSION:-}
  # Docker gives containers the proxy of its own configuration, which does not reach the services.
  NO_PROXY: &direct localhost,127.0.0.1,s3,gateway,master,master-1,master-2,master-3,${LAKE_NO_PROXY:-}
  no_proxy: *direct

x-master: &master
  <<: *lake
  command: [lake-master]
  stop_grace_period: 15s
  secrets: [lake-master, lake-admin]

x-master-environment: &master-environment
  LAKE_MASTER_PEERS: 1@master-1:7077,2@master-2:7077,3@master-3:7077
  LAKE_MASTER_LOG_FORMAT: ${LAKE_LOG_FORMAT:-text}
  LAKE_MASTER_SECURITY: ${LAKE_SECURITY:-required}
  LAKE_MASTER_SECRETS_FILE: /run/secrets/lake-master
  # For `lake master members` in the container.
  LAKE_TOKEN_FILE: /run/secrets/lake-admin
  # Tokens come to these ports over the network of the stack, and from LAKE_BIND.
  LAKE_MASTER_WEBUI_PLAIN: "true"
  LAKE_MASTER_REST_PORT: "6066"
  # Masters answer requests for their own names, and for those that are given here.
  LAKE_MASTER_WEBUI_ALLOWED_HOSTS: master,${LAKE_UI_HOSTS:-}

services:
  master-1:
    <<: *master
    hostname: master-1
    environment: {<<: *master-environment, LAKE_MASTER_ID: "1"}
    volumes: ["master-1:/var/lib/lake/master"]
    ports:
      - ${LAKE_BIND:-127.0.0.1}:${LAKE_UI_PORT:-8080}:8080
      - ${LAKE_BIND:-127.0.0.1}:${LAKE_PORT:-7077}:7077
      - ${LAKE_BIND:-127.0.0.1}:${LAKE_REST_PORT:-6066}:6066
    networks:
      default:
        # One name for whichever master is there: spark://master:7077.
        aliases: [master]

  master-2:
    <<: *master
    hostname: master-2
    environment: {<<: *master-environment, LAKE_MASTER_ID: "2"}
    volumes: ["master-2:/var/lib/lake/master"]
    ports: ["${LAKE_BIND:-127.0.0.1}:${LAKE_UI_PORT_2:-8180}:8080"]
    networks:
      default:
        aliases: [master]

  master-3:
    <<: *master
    hostname: master-3
    environment: {<<: *master-environment, LAKE_MASTER_ID: "3"}
    volumes: ["master-3:/var/lib/lake/master"]
    ports: ["${LAKE_BIND:-127.0.0.1}:${LAKE_UI_PORT_3:-8280}:8080"]
    networks:
      default:
        aliases: [master]

  worker:
    <<: *lake
    command: [lake-worker]
    # Others reach a worker by the name of its container. More than the drain timeout: drivers end in it.
    stop_grace_period: 90s
    mem_limit: ${LAKE_WORKER_MEMORY_LIMIT:-3g}
    scale: 2
    environment:
      <<: *store
      LAKE_MASTER: lake://master-1:7077,master-2:7077,master-3:7077
      LAKE_WORKER_SECURITY: ${LAKE_SECURITY:-required}
      LAKE_TOKEN_FILE: /run/secrets/lake-worker
      LAKE_WORKER_WEBUI_PLAIN: "true"
      LAKE_WORKER_CORES: ${LAKE_WORKER_CORES:-2}
      LAKE_WORKER_MEMORY: ${LAKE_WORKER_MEMORY:-2g}
      LAKE_WORKER_DRAIN_TIMEOUT: ${LAKE_WORKER_DRAIN_TIMEOUT:-60s}
      LAKE_WORKER_PYTHON: ${LAKE_WORKER_PYTHON:-}
      LAKE_WORKER_ALLOW_LOCAL: ${LAKE_WORKER_ALLOW_LOCAL:-/jobs,/data}
      LAKE_WORKER_ALLOW_SECRET: ${LAKE_WORKER_ALLOW_SECRET:-AWS_*,CRM_URL,SHOP_URL}
      LAKE_LOG_FORMAT: ${LAKE_LOG_FORMAT:-text}
      LAKE_WORKER_WEBUI_ALLOWED_HOSTS: worker,${LAKE_UI_HOSTS:-}
      CRM_URL: &crm-url postgres://${CRM_USER:-lake}:${CRM_PASSWORD:?set CRM_PASSWORD to the password of the sample database, for example CRM_PASSWORD=lake-local-password}@${CRM_HOST:-postgres}:${CRM_PORT:-5432}/${CRM_DATABASE:-crm}
      # Of examples/live, whose shop is in the same database.
      SHOP_URL: *crm-url
    secrets: [lake-worker]
    volumes:
      # The workers of a host share it, and read each other's files without a connection.
      - work:/var/lib/lake/work
      # Sources that are files are read by the workers, under the path that the submitter sees.
      - ../examples:/jobs:ro,z
      - &data ${LAKE_DATA:-../data}:/data:ro,z
    ports: ["${LAKE_BIND:-127.0.0.1}:${LAKE_WORKER_UI_PORTS:-8101-8119}:8081"]
    depends_on:
      master-1: {condition: service_healthy}
      master-2: {condition: service_healthy}
      master-3: {condition: service_healthy}
      postgres: {condition: service_healthy}
      buckets: {condition: service_completed_successfully}

  # `docker compose exec submitter lake submit /jobs/customers/job.toml`, or scripts/submit.
  submitter:
    <<: *lake
    command: [sleep, infinity]
    working_dir: /jobs
    environment:
      <<: *store
      LAKE_MASTER: lake://master-1:7077,master-2:7077,master-3:7077
      LAKE_TOKEN_FILE: &submitting /run/secrets/lake-submit
      LAKE_DEFAULT_WAREHOUSE: &warehouse ${LAKE_DEFAULT_WAREHOUSE:-s3://lakehouse}
      CRM_URL: *crm-url
      SHOP_URL: *crm-url
    secrets: [lake-submit]
    volumes: ["../examples:/jobs:ro,z", *data]
    depends_on:
      worker: {condition: service_healthy}

  # For clients of PostgreSQL, Flight SQL, Spark Connect and Iceberg. Without users it does not start.
  gateway:
    <<: *lake
    profiles: [gateway]
    command: [lake-gateway]
    stop_grace_period: 15s
    mem_limit: ${GATEWAY_MEMORY_LIMIT:-1g}
    environment:
      <<: *store
      LAKE_GATEWAY_WAREHOUSE: ${GATEWAY_WAREHOUSE:-s3://lakehouse}
      LAKE_GATEWAY_USERS: /run/secrets/gateway-users
      LAKE_GATEWAY_MASTER: lake://master-1:7077,master-2:7077,master-3:7077
      LAKE_TOKEN_FILE: *submitting
      LAKE_GATEWAY_MEMORY: ${GATEWAY_MEMORY:-704m}
      LAKE_GATEWAY_WEBUI_ALLOWED_HOSTS: gateway,${LAKE_UI_HOSTS:-}
      LAKE_LOG_FORMAT: ${LAKE_LOG_FORMAT:-text}
    secrets: [gateway-users, lake-submit]
    volumes: ["gateway:/var/lib/lake/work"]
    ports:
      - ${LAKE_BIND:-127.0.0.1}:${GATEWAY_PORT:-5433}:5432
      - ${LAKE_BIND:-127.0.0.1}:${GATEWAY_FLIGHT_PORT:-32010}:32010
      - ${LAKE_BIND:-127.0.0.1}:${GATEWAY_CONNECT_PORT:-15002}:15002
      - ${LAKE_BIND:-127.0.0.1}:${GATEWAY_HTTP_PORT:-8090}:8082
    depends_on:
      worker: {condition: service_healthy}

  postgres:
    image: ${POSTGRES_IMAGE:-postgres:17.5-bookworm}
    restart: ${LAKE_RESTART:-on-failure:5}
    logging: *logging
    # So that jobs can follow its tables.
    command: [postgres, -c, wal_level=logical]
    shm_size: 128m
    environment:
      POSTGRES_USER: ${CRM_USER:-lake}
      POSTGRES_PASSWORD: ${CRM_PASSWORD}
      POSTGRES_DB: ${CRM_DATABASE:-crm}
    volumes:
      - postgres:${POSTGRES_VOLUME_PATH:-/var/lib/postgresql/data}
      - ../examples/customers/setup.sql:/docker-entrypoint-initdb.d/10-customers.sql:ro,z
      - ../examples/shop/setup.sql:/docker-entrypoint-initdb.d/20-shop.sql:ro,z
      - ./postgres/airflow.sql:/docker-entrypoint-initdb.d/30-airflow.sql:ro,z
      - ../examples/live/setup.sql:/docker-entrypoint-initdb.d/40-live.sql:ro,z
    ports: ["${LAKE_BIND:-127.0.0.1}:${CRM_PUBLISHED_PORT:-5432}:5432"]
    healthcheck:
      # Over TCP: while the first start fills the database it listens on its socket only.
      test: [CMD-SHELL, "pg_isready --quiet --host 127.0.0.1 --username $$POSTGRES_USER --dbname $$POSTGRES_DB"]
      interval: 5s
      timeout: 10s
      retries: 5
      # The first start fills the database, which takes a busy host its time.
      start_period: 300s

  s3:
    image: ${S3_IMAGE:-rustfs/rustfs:1.0.0-rc.5}
    restart: ${LAKE_RESTART:-on-failure:5}
    logging: *logging
    security_opt: ["no-new-privileges:true"]
    environment:
      RUSTFS_VOLUMES: /data
      RUSTFS_ADDRESS: 0.0.0.0:9000
      RUSTFS_ACCESS_KEY: ${S3_ACCESS_KEY}
      RUSTFS_SECRET_KEY: ${S3_SECRET_KEY}
      RUSTFS_CONSOLE_ENABLE: "false"
    volumes: ["s3:/data"]
    ports: ["${LAKE_BIND:-127.0.0.1}:${S3_PORT:-9000}:9000"]
    healthcheck:
      test: [CMD-SHELL, "curl --noproxy 127.0.0.1 --fail --silent --output /dev/null http://127.0.0.1:9000/health"]
      interval: 5s
      timeout: 10s
      retries: 5
      start_period: 60s

  # Makes the buckets that are missing, and ends.
  buckets:
    image: ${LAKE_TOOLS_IMAGE:-lake-tools:latest}
    command: [make-buckets]
    restart: "no"
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    logging: *logging
    environment:
      <<: *store
      S3_BUCKETS: ${S3_BUCKETS:-bronze silver gold lakehouse}
    depends_on:
      s3: {condition: service_healthy}

  airflow:
    image: ${LAKE_AIRFLOW_IMAGE:-lake-airflow:latest}
    profiles: [airflow]
    restart: ${LAKE_RESTART:-on-failure:5}
    init: true
    logging: *logging
    environment:
      <<: *store
      LAKE_MASTER: lake://master-1:7077,master-2:7077,master-3:7077
      LAKE_TOKEN_FILE: *submitting
      # Spark's operator asks one master after the other about a driver that outlived a crash, with what this file has for it.
      NETRC: /run/secrets/lake-netrc
      AIRFLOW_CONN_SPARK_DEFAULT: '{"conn_type": "spark", "host": "spark://master-1:7077,master-2:7077,master-3", "port": 7077, "extra": {"deploy-mode": "cluster"}}'
      LAKE_DEFAULT_WAREHOUSE: *warehouse
      CRM_URL: *crm-url
      LAKE_ALERT_WEBHOOK: ${LAKE_ALERT_WEBHOOK:-}
      # Of the profile gateway, for the DAG that reads tables.
      LAKE_GATEWAY: postgresql://${GATEWAY_USER:-lake}@gateway:5432/lake
      # Outside the URL, so that it may have any characters.
      PGPASSWORD: ${GATEWAY_PASSWORD:-}
      # There is no sign-in. Anyone who can reach the port is an administrator, as on the other ports of the stack.
      AIRFLOW__CORE__SIMPLE_AUTH_MANAGER_ALL_ADMINS: "True"
      # For one small host: each process of Airflow takes 150 MB.
      AIRFLOW__CORE__PARALLELISM: "4"
      AIRFLOW__API__WORKERS: "1"
      AIRFLOW__DAG_PROCESSOR__PARSING_PROCESSES: "1"
      AIRFLOW__SCHEDULER__TASK_INSTANCE_HEARTBEAT_TIMEOUT: ${AIRFLOW_HEARTBEAT_TIMEOUT:-60}
      # The same after a crash of all of Airflow, its scheduler included.
      AIRFLOW__SCHEDULER__ORPHANED_TASKS_CHECK_INTERVAL: ${AIRFLOW_HEARTBEAT_TIMEOUT:-60}
      # After a restart, the scheduler starts tasks before the API server listens. With the default of 5, that can cost them a try.
      AIRFLOW__WORKERS__EXECUTION_API_RETRIES: "10"
      AIRFLOW__DATABASE__SQL_ALCHEMY_CONN: postgresql+psycopg2://${CRM_USER:-lake}:${CRM_PASSWORD}@postgres:5432/airflow
    secrets: [lake-submit, lake-netrc]
    volumes:
      - ./airflow/dags:/opt/airflow/dags:ro,z
      - ../examples:/jobs:ro,z
      - *data
      - airflow:/opt/airflow/logs
    ports: ["${LAKE_BIND:-127.0.0.1}:${AIRFLOW_PORT:-8085}:8080"]
    healthcheck:
      test: [CMD, python, -c, "import urllib.request as r; r.urlopen('http://127.0.0.1:8080/api/v2/monitor/health', timeout=5)"]
      interval: 10s
      timeout: 10s
      retries: 6
      start_period: 180s
    depends_on:
      worker: {condition: service_healthy}
      postgres: {condition: service_healthy}

  # The profile cdc is examples/cdc: this program, the two services that feed it, and customers who buy.
  cdc:
    <<: *lake
    profiles: [cdc]
    command: [spark-submit, --master, "local[2]", /jobs/cdc/pipeline.py, "kafka:9092", "s3a://lakehouse/cdc"]
    working_dir: /tmp
    environment: {<<: *store, HOME: /tmp}
    volumes: ["../examples:/jobs:ro,z"]
    depends_on:
      kafka: {condition: service_healthy}
      buckets: {condition: service_completed_successfully}

  kafka:
    image: ${KAFKA_IMAGE:-apache/kafka:4.0.0}
    profiles: [cdc]
    restart: ${LAKE_RESTART:-on-failure:5}
    logging: *logging
    environment:
      KAFKA_NODE_ID: "1"
      KAFKA_PROCESS_ROLES: broker,controller
      KAFKA_LISTENERS: PLAINTEXT://:9092,CONTROLLER://:9093
      KAFKA_ADVERTISED_LISTENERS: PLAINTEXT://kafka:9092
      KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER
      KAFKA_CONTROLLER_QUORUM_VOTERS: 1@localhost:9093
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: "1"
      KAFKA_LOG_DIRS: /var/lib/kafka/data
    volumes: ["kafka:/var/lib/kafka/data"]
    healthcheck:
      test: [CMD, bash, -c, "exec 3<>/dev/tcp/127.0.0.1/9092"]
      interval: 5s
      timeout: 10s
      retries: 5
      start_period: 120s

  debezium:
    image: ${DEBEZIUM_IMAGE:-debezium/server:3.0.0.Final}
    profiles: [cdc]
    restart: ${LAKE_RESTART:-on-failure:5}
    logging: *logging
    environment:
      QUARKUS_CONFIG_LOCATIONS: /jobs/cdc/debezium.properties
      CRM_USER: ${CRM_USER:-lake}
      CRM_PASSWORD: ${CRM_PASSWORD}
      CRM_DATABASE: ${CRM_DATABASE:-crm}
    volumes: ["../examples:/jobs:ro,z", "debezium:/debezium/data"]
    depends_on:
      kafka: {condition: service_healthy}
      postgres: {condition: service_healthy}

  customers:
    image: ${POSTGRES_IMAGE:-postgres:17.5-bookworm}
    profiles: [cdc]
    restart: ${LAKE_RESTART:-on-failure:5}
    init: true
    logging: *logging
    entrypoint: [pgbench, --no-vacuum, --rate, "20", --time, "1000000", --file, /jobs/live/load.sql]
    environment:
      PGHOST: postgres
      PGUSER: ${CRM_USER:-lake}
      PGPASSWORD: ${CRM_PASSWORD}
      PGDATABASE: ${CRM_DATABASE:-crm}
    volumes: ["../examples:/jobs:ro,z"]
    depends_on:
      postgres: {condition: service_healthy}

  prometheus:
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    profiles: [monitoring]
    restart: ${LAKE_RESTART:-on-failure:5}
    logging: *logging
    command: [--config.file=/etc/lake/prometheus.yml, --storage.tsdb.path=/prometheus, --storage.tsdb.retention.time=15d]
    secrets: [lake-view]
    volumes:
      - ./prometheus:/etc/lake:ro,z
      - prometheus:/prometheus
    ports: ["${LAKE_BIND:-127.0.0.1}:${PROMETHEUS_PORT:-9090}:9090"]

  grafana:
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.1.0}
    profiles: [grafana]
    restart: ${LAKE_RESTART:-on-failure:5}
    logging: *logging
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:-}
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/lake/dashboards/lake.json
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro,z
      - ./grafana/dashboard.json:/etc/lake/dashboards/lake.json:ro,z
      - grafana:/var/lib/grafana
    ports: ["${LAKE_BIND:-127.0.0.1}:${GRAFANA_PORT:-3000}:3000"]

secrets:
  gateway-users:
    file: ${GATEWAY_USERS_FILE:-./secrets/gateway-users}
  # Of `lake master init`: for the masters, and a token of each role.
  lake-master:
    file: ${LAKE_SECRETS:-./secrets/lake}/master.json
  lake-admin:
    file: ${LAKE_SECRETS:-./secrets/lake}/admin.token
  lake-submit:
    file: ${LAKE_SECRETS:-./secrets/lake}/submit.token
  lake-view:
    file: ${LAKE_SECRETS:-./secrets/lake}/view.token
  lake-worker:
    file: ${LAKE_SECRETS:-./secrets/lake}/worker.token
  # The token of the role submit, for programs that know only users and passwords.
  lake-netrc:
    file: ${LAKE_SECRETS:-./secrets/lake}/netrc

volumes:
  master-1:
  master-2:
  master-3:
  work:
  gateway:
  postgres:
  s3:
  airflow:
  kafka:
  debezium:
  prometheus:
  grafana:
