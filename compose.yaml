# Runs one node and restarts it at boot. See docs/guides/daemon.md, "Running in a container".
services:
  passby:
    build: .
    image: passby
    init: true
    restart: unless-stopped
    # If the data directory cannot be created, print the reason and keep running as unhealthy.
    # Exiting would cause an endless restart loop.
    command: ["start-container", "--stay"]
    # Use the host's network. On any other, LAN discovery and router port mapping fail, and the web
    # app, which listens only on localhost, is unreachable. On Docker Desktop, turn on "Enable host
    # networking" in the settings.
    network_mode: host
    environment:
      # Set these in .env. The first two are read only on first start, to create the data directory.
      PASSBY_NAME: ${PASSBY_NAME:-}
      PASSBY_PLACE: ${PASSBY_PLACE:-}
      # To host guests, set a domain name that points to this machine, and PASSBY_AGREE_TOS=yes
      # to agree to Let's Encrypt's terms. passby then gets and renews the HTTPS certificate. Ports
      # 80 and 443 must reach it: see docs/guides/hosting.md, "In a container".
      PASSBY_DOMAIN: ${PASSBY_DOMAIN:-}
      PASSBY_AGREE_TOS: ${PASSBY_AGREE_TOS:-}
      PASSBY_EMAIL: ${PASSBY_EMAIL:-}
      PASSBY_ACME_DIRECTORY: ${PASSBY_ACME_DIRECTORY:-}
      PASSBY_ACME_CA_FILE: ${PASSBY_ACME_CA_FILE:-}
      TZ: ${TZ:-UTC}
    # Repeated from the Dockerfile, because Podman's default image format drops HEALTHCHECK.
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
    # When hosting guests, set PASSBY_MEMORY=4g.
    mem_limit: ${PASSBY_MEMORY:-1g}
    ulimits:
      nofile: 4096
    # Guest nodes are stopped first, which can take 12 seconds.
    stop_grace_period: 30s

volumes:
  home:
