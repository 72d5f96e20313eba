# Container image for passby, run by compose.yaml. `make image` tests each step without a container
# engine.

FROM python:3.12-slim AS build
# fastecdsa has no wheel, so pip compiles it. The packages are not pinned, because Debian removes
# old versions from its archive.
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends gcc libc6-dev libgmp-dev \
    && rm -rf /var/lib/apt/lists/*
WORKDIR /source
COPY . .
# Afterwards remove pip and the type stubs, which only developers need.
RUN python -m venv /opt/passby \
    && /opt/passby/bin/pip install --no-cache-dir --constraint constraints.txt pip \
    && /opt/passby/bin/pip install --no-cache-dir --constraint constraints.txt \
        --build-constraint constraints.txt . \
    && /opt/passby/bin/pip uninstall --yes pip \
    && rm -rf /opt/passby/lib/python3.12/site-packages/*-stubs \
    && cp scripts/container.sh /opt/passby/bin/start-container \
    && chmod 755 /opt/passby/bin/start-container

FROM python:3.12-slim
# hadolint ignore=DL3008
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates libgmp10 tzdata \
    && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 10001 --user-group --home-dir /data --no-create-home passby \
    && install -d -m 700 -o passby -g passby /data
COPY --from=build /opt/passby /opt/passby
ENV PATH=/opt/passby/bin:$PATH PASSBY_HOME=/data
USER 10001:10001
WORKDIR /data
VOLUME /data
EXPOSE 4411
STOPSIGNAL SIGTERM
# The start period is long because a large ledger is migrated before the node first responds.
HEALTHCHECK --interval=60s --timeout=20s --start-period=600s CMD ["passby", "health"]
CMD ["start-container"]
