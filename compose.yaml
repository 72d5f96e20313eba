# Runs one node and restarts it at boot. See docs/guides/daemon.md, "Running in a container".
services:
  passby:
    build: .
    image: passby
    init: true
    restart: unless-stopped
    # If no home can be made, it says why and stays, unhealthy: else it would begin again for ever.
    command: ["start-container", "--stay"]
    # The machine's own network: on another, no neighbour at home is found, the router opens no port,
    # and the pages, which are for this machine alone, open nowhere. Docker Desktop gives it only
    # with "Enable host networking" in its settings.
    network_mode: host
    environment:
      # The file .env has them. The first two are read at the first start, when the home is made.
      PASSBY_NAME: ${PASSBY_NAME:-}
      PASSBY_PLACE: ${PASSBY_PLACE:-}
      TZ: ${TZ:-UTC}
    # As in the Dockerfile: Podman's own format of images keeps no HEALTHCHECK.
    healthcheck:
      test: ["CMD", "passby", "health"]
      interval: 60s
      timeout: 20s
      start_period: 600s
    volumes:
      - home:/data
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    # With guests: PASSBY_MEMORY=4g
    mem_limit: ${PASSBY_MEMORY:-1g}
    ulimits:
      nofile: 4096
    # Guests' nodes end first, which may take 12 s.
    stop_grace_period: 30s

volumes:
  home:
