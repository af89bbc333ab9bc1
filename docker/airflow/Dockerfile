# Airflow with what it needs to drive a lake cluster: the client, under both of its names, and Spark's operator.
ARG LAKE_IMAGE=lake:latest
ARG AIRFLOW_IMAGE=apache/airflow:3.3.2-python3.11

FROM ${LAKE_IMAGE} AS lake

FROM ${AIRFLOW_IMAGE}
USER root
COPY --from=lake /usr/local/bin/lake /usr/local/bin/lake
COPY --from=lake /usr/share/doc/lake /usr/share/doc/lake
RUN for name in lake-submit spark-submit; do ln -s lake "/usr/local/bin/$name"; done
USER airflow
COPY requirements.txt /tmp/requirements.txt
RUN pip install --no-cache-dir -r /tmp/requirements.txt

ENV AIRFLOW__CORE__LOAD_EXAMPLES=False \
    # Spark's operator keeps the driver's id beyond success, and would then not run a task that is cleared.
    AIRFLOW__STATE_STORE__CLEAR_ON_SUCCESS=True \
    # Where the operators of the examples find the masters: any of them answers to the name.
    AIRFLOW_CONN_SPARK_DEFAULT='{"conn_type": "spark", "host": "spark://master", "port": 7077, "extra": {"deploy-mode": "cluster"}}'
CMD ["airflow", "standalone"]
