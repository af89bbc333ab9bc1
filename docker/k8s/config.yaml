# Settings of all components. Secrets are in Secrets: see secrets.example.yaml.
apiVersion: v1
kind: ConfigMap
metadata:
  name: lake
  namespace: lake
data:
  LAKE_MASTER: lake://master-0.master:7077,master-1.master:7077,master-2.master:7077
  LAKE_MASTER_PEERS: 1@master-0.master:7077,2@master-1.master:7077,3@master-2.master:7077
  # Every call needs a token or certificate.
  LAKE_MASTER_SECURITY: required
  LAKE_WORKER_SECURITY: required
  LAKE_MASTER_REST_PORT: "6066"
  # Prometheus, proxies and REST clients come from other pods. For their tokens, mount a certificate, name it in
  # LAKE_MASTER_WEBUI_CERT and LAKE_MASTER_WEBUI_KEY, and add `scheme: HTTPS` to the probes in masters.yaml: without it they
  # fail, and the pods are ended. Or say that something else encrypts the network of the pods:
  #LAKE_MASTER_WEBUI_PLAIN: "true"
  #LAKE_WORKER_WEBUI_PLAIN: "true"
  # SQL and the rows of tables in the console (docs/console.md). Logins and rows go this way too, so masters refuse to start with
  # http:// unless LAKE_MASTER_WEBUI_PLAIN is set. For https://, give the gateway LAKE_GATEWAY_TLS_CERT and LAKE_GATEWAY_TLS_KEY.
  #LAKE_MASTER_GATEWAY: http://gateway:8082
  LAKE_MASTER_LOG_FORMAT: json
  # Names under which pages and the REST port are asked for, beside the masters' own; add the one of your ingress.
  LAKE_MASTER_WEBUI_ALLOWED_HOSTS: lake,master,lake.lake,master.lake,lake.lake.svc,master.lake.svc,.svc.cluster.local
  LAKE_LOG_FORMAT: json
  # What jobs may use of the workers: these variables. Folders with files are named in LAKE_WORKER_ALLOW_LOCAL.
  LAKE_WORKER_ALLOW_SECRET: AWS_*,CRM_URL
  # Runs scripts of jobs and PySpark programs, which can use all that is in a worker's pod.
  #LAKE_WORKER_PYTHON: /opt/python/bin/python
  # Of PySpark programs, and of jobs whose warehouse.root is missing or a relative path.
  LAKE_DEFAULT_WAREHOUSE: s3://lakehouse
  LAKE_GATEWAY_WAREHOUSE: s3://lakehouse
  LAKE_GATEWAY_MASTER: lake://master-0.master:7077,master-1.master:7077,master-2.master:7077
  LAKE_GATEWAY_WEBUI_ALLOWED_HOSTS: gateway,gateway.lake,gateway.lake.svc,.svc.cluster.local
  AWS_ENDPOINT: http://s3:9000
  AWS_REGION: us-east-1
  AWS_ALLOW_HTTP: "true"
