# A cluster of three on one machine. REST is published on loopback, at 8500, 8510 and 8520, and DNS at 8600, 8610 and
# 8620; see docs/containers.md.
#
#   docker compose -f docker-compose.cluster.yml up --build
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

x-member: &member
  <<: *image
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

volumes:
  secret:
  node-1:
  node-2:
  node-3:
