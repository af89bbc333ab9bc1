# Debian with a Python that has PySpark's client and no JVM: the base of the runtime image (../Dockerfile).
FROM debian:bookworm-slim AS python
RUN apt-get update \
    && apt-get install -y --no-install-recommends python3 \
    && rm -rf /var/lib/apt/lists/* /var/cache/apt /var/cache/debconf/*-old /var/log/apt /var/log/dpkg.log
ENV PATH=/opt/python/bin:$PATH

FROM python AS packages
# docker/base/build adds the pip.conf and the certificates of its host, which stay in this stage.
COPY . /context
RUN export PIP_CONFIG_FILE=/context/pip.conf PIP_NO_CACHE_DIR=1 \
    && apt-get update \
    && apt-get install -y --no-install-recommends python3-venv \
    && python3 -m venv /opt/python \
    && pip install --no-compile -r /context/requirements.txt \
    # Its dependency is the PySpark that has JAR files.
    && pip install --no-compile --no-deps delta-spark==4.4.1 \
    && rm -rf /opt/python/lib/*/site-packages/pandas/tests /opt/python/lib/*/site-packages/pyarrow/tests \
    # Containers are read-only, so this compiles what each program imports. Without a prompt, PySpark would start its doctests.
    && python -c 'import sys; sys.ps1 = ""; import pyspark.sql.connect.session'

FROM python
COPY --from=packages /opt/python /opt/python
