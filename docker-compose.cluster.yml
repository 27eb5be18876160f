# A cluster of three on one machine. REST is published on loopback, at 8500, 8510 and 8520, and DNS at 8600, 8610 and
# 8620; see docs/containers.md.
#
#   docker compose -f docker-compose.cluster.yml up --build
#
# Add `--profile gateway` before `up` for the separate REST gateway, at 8700.
#
# This file opens the members to clients without TLS and tokens. Set MANIFEST_SECURE=true before you publish a port
# beyond loopback.

# No image name is shared: builds run at the same time, and the second to finish cannot take a name that the first has
# just taken. Members get images of their own, from the same layers.
x-image: &image
  build:
    context: .
    args:
      NODE_IMAGE: ${MANIFEST_NODE_IMAGE:-node:26-bookworm-slim}
      NPMRC: ${MANIFEST_NPMRC:-}
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# The image only checks that its process is alive. Compose restarts no unhealthy container, so here healthy can mean
# ready, and `depends_on` with `service_healthy` waits until the registry serves.
x-ready: &ready
  test:
    - CMD
    - node
    - -e
    - "require('node:http').get('http://127.0.0.1:8500/readyz', (r) => process.exit(r.statusCode === 200 ? 0 : 1))"
  interval: 5s
  timeout: 20s
  start_period: 2m
  retries: 3

x-member: &member
  <<: *image
  healthcheck: *ready
  # DNS has no tokens. So a secure cluster serves it only if MANIFEST_DNS_ALLOW names the networks that may read.
  entrypoint:
    - sh
    - -c
    - |
      if [ "$$MANIFEST_SECURE" = false ] || [ -n "$$MANIFEST_DNS_ALLOW" ]; then export MANIFEST_DNS_PORT=8600; fi
      exec chora-manifest "$$@"
    - sh
  command: ["serve"]
  restart: unless-stopped
  stop_grace_period: 15s
  depends_on:
    secret:
      condition: service_completed_successfully

x-environment: &environment
  MANIFEST_CLUSTER_ID: compose
  MANIFEST_PEERS: node-1=node-1:8503,node-2=node-2:8503,node-3=node-3:8503
  MANIFEST_SECURE: ${MANIFEST_SECURE:-false}
  MANIFEST_ANONYMOUS: ${MANIFEST_ANONYMOUS:-}
  # If this is set before `up`, writes need it as the shared token (docs/access.md).
  MANIFEST_AUTH_TOKEN: ${MANIFEST_AUTH_TOKEN:-}
  MANIFEST_DNS_ALLOW: ${MANIFEST_DNS_ALLOW:-}
  MANIFEST_CHECK_ALLOW: ${MANIFEST_CHECK_ALLOW:-}
  MANIFEST_CLUSTER_SECRET_FILE: /run/manifest/cluster-secret

services:
  # Creates the secret with which the members authenticate each other, unless it exists, and ends.
  secret:
    <<: *image
    command: ["secret", "--file", "/run/manifest/cluster-secret"]
    healthcheck: { disable: true }
    volumes: ["secret:/run/manifest"]

  node-1:
    <<: *member
    environment:
      <<: *environment
      MANIFEST_NODE_ID: node-1
      MANIFEST_REST_ADDRESS: http://localhost:${MANIFEST_REST_PORT_1:-8500}
      MANIFEST_GRPC_ADDRESS: localhost:${MANIFEST_GRPC_PORT_1:-8502}
    volumes: ["node-1:/var/lib/manifest", "secret:/run/manifest:ro"]
    ports:
      - "127.0.0.1:${MANIFEST_REST_PORT_1:-8500}:8500"
      - "127.0.0.1:${MANIFEST_GRPC_PORT_1:-8502}:8502"
      - "127.0.0.1:${MANIFEST_DNS_PORT_1:-8600}:8600/udp"
      - "127.0.0.1:${MANIFEST_DNS_PORT_1:-8600}:8600/tcp"

  node-2:
    <<: *member
    environment:
      <<: *environment
      MANIFEST_NODE_ID: node-2
      MANIFEST_REST_ADDRESS: http://localhost:${MANIFEST_REST_PORT_2:-8510}
      MANIFEST_GRPC_ADDRESS: localhost:${MANIFEST_GRPC_PORT_2:-8512}
    volumes: ["node-2:/var/lib/manifest", "secret:/run/manifest:ro"]
    ports:
      - "127.0.0.1:${MANIFEST_REST_PORT_2:-8510}:8500"
      - "127.0.0.1:${MANIFEST_GRPC_PORT_2:-8512}:8502"
      - "127.0.0.1:${MANIFEST_DNS_PORT_2:-8610}:8600/udp"
      - "127.0.0.1:${MANIFEST_DNS_PORT_2:-8610}:8600/tcp"

  node-3:
    <<: *member
    environment:
      <<: *environment
      MANIFEST_NODE_ID: node-3
      MANIFEST_REST_ADDRESS: http://localhost:${MANIFEST_REST_PORT_3:-8520}
      MANIFEST_GRPC_ADDRESS: localhost:${MANIFEST_GRPC_PORT_3:-8522}
    volumes: ["node-3:/var/lib/manifest", "secret:/run/manifest:ro"]
    ports:
      - "127.0.0.1:${MANIFEST_REST_PORT_3:-8520}:8500"
      - "127.0.0.1:${MANIFEST_GRPC_PORT_3:-8522}:8502"
      - "127.0.0.1:${MANIFEST_DNS_PORT_3:-8620}:8600/udp"
      - "127.0.0.1:${MANIFEST_DNS_PORT_3:-8620}:8600/tcp"

  # Writes the CA of a secure cluster for the gateway, which so needs no access to the secret, and ends.
  ca:
    <<: *image
    profiles: [gateway]
    entrypoint:
      [sh, -c, "chora-manifest ca --cluster-secret-file /run/manifest/cluster-secret > /var/lib/manifest/ca.pem"]
    healthcheck: { disable: true }
    volumes: ["ca:/var/lib/manifest", "secret:/run/manifest:ro"]
    depends_on:
      secret:
        condition: service_completed_successfully

  # Serves REST without TLS, and forwards each request to a member that works.
  gateway:
    <<: *image
    profiles: [gateway]
    entrypoint:
      - sh
      - -c
      - |
        if [ "$$MANIFEST_SECURE" != false ]; then export MANIFEST_CA_FILE=/var/lib/manifest/ca.pem; fi
        exec chora-manifest gateway --host 0.0.0.0
    environment:
      MANIFEST_SECURE: ${MANIFEST_SECURE:-false}
      MANIFEST_ENDPOINTS: node-1:8502,node-2:8502,node-3:8502
    healthcheck: *ready
    restart: unless-stopped
    stop_grace_period: 15s
    volumes: ["ca:/var/lib/manifest:ro"]
    ports: ["127.0.0.1:${MANIFEST_GATEWAY_PORT:-8700}:8500"]
    # The gateway must also start while one member is down, so it does not wait until all are healthy.
    depends_on:
      ca: { condition: service_completed_successfully }
      node-1: { condition: service_started }
      node-2: { condition: service_started }
      node-3: { condition: service_started }

volumes:
  secret:
  ca:
  node-1:
  node-2:
  node-3:
