# Container image for passby, run by compose.yaml. `make image` tests each step without a container
# engine.

FROM python:3.12-slim AS build
WORKDIR /source
COPY . .
# Afterwards remove the build tools and the type stubs, which only developers need.
RUN python -m venv /opt/passby \
    && /opt/passby/bin/python scripts/dependencies.py build runtime optional --passby wheel \
    && /opt/passby/bin/pip uninstall --yes pip setuptools \
    && rm -rf /opt/passby/lib/python3.12/site-packages/*-stubs \
    && cp scripts/container.sh /opt/passby/bin/start-container \
    && chmod 755 /opt/passby/bin/start-container

FROM python:3.12-slim
RUN useradd --uid 10001 --user-group --home-dir /data --no-create-home passby \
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
