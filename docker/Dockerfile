# The runtime image: masters, workers, gateway and client, and what they need of Debian. The programs come from
# another image, `lake-binaries`, which is made of what was built on the host or of the sources (source.Dockerfile):
#
#   scripts/image                   both steps, with the programs of the release build of this host
#   scripts/image --source          both steps, compiled inside Docker
#
# Works with BuildKit and with the legacy builder. With the latter, a step takes longer the larger the image is by then, so
# the programs come last.
#
# The base is made by python/Dockerfile. With debian:bookworm-slim the image has no Python.
ARG BASE=lake-python:4.3
ARG BINARIES=lake-binaries:latest

FROM ${BINARIES} AS binaries

FROM ${BASE}
LABEL org.opencontainers.image.title="lake" \
      org.opencontainers.image.description="Medallion jobs on Delta Lake: masters, workers and the client" \
      org.opencontainers.image.licenses="Apache-2.0"
ENV LANG=C.UTF-8 \
    LAKE_MASTER_HOST=0.0.0.0 \
    LAKE_MASTER_DATA_DIR=/var/lib/lake/master \
    LAKE_WORKER_DIR=/var/lib/lake/work \
    LAKE_GATEWAY_HOST=0.0.0.0 \
    LAKE_GATEWAY_DIR=/var/lib/lake/work
EXPOSE 5432 6066 7077 7078 7079 8080 8081 8082 15002 32010

# Each check costs the engine some tens of milliseconds: rarer, and what waits for this one starts later. Patient, because
# a host with too much to do is slow to start a check, too.
HEALTHCHECK --interval=5s --timeout=10s --start-period=120s --retries=5 CMD ["lake-health"]

ENTRYPOINT ["tini", "--", "lake-entrypoint"]
CMD ["lake-submit", "--help"]

# tini is process 1: it reaps what drivers leave behind, and hands SIGTERM on, so that a stopped worker drains.
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates tini \
    && rm -rf /var/lib/apt/lists/* /var/cache/apt /var/cache/debconf/*-old /var/log/apt /var/log/dpkg.log \
    && groupadd --gid 10001 lake \
    && useradd --uid 10001 --gid lake --home-dir /var/lib/lake --no-create-home --shell /usr/sbin/nologin lake \
    # Named volumes that are mounted here take this owner over.
    && install -d -o lake -g lake -m 0750 /var/lib/lake /var/lib/lake/master /var/lib/lake/work
WORKDIR /var/lib/lake
USER 10001:10001

COPY image/ /usr/local/bin/
# One program under several names: what links share is there once. Called spark-submit it understands Spark's spelling, which
# is what Airflow's operator speaks.
COPY --from=binaries / /
