# One member, the host agent, and three services that each register with one label. It needs Linux.
# See docs/container-labels.md.
#
#   docker build -t chora-manifest .
#   cd examples/compose && docker compose up -d
#
# With Podman, set ENGINE_SOCKET=/run/podman/podman.sock, BRIDGE=10.88.0.1 and COMPOSE_PROFILES=podman.

name: demo

x-manifest: &manifest
  image: chora-manifest
  pull_policy: never
  # The agent registers published ports with the machine's address, so it must see the machine's network.
  network_mode: host
  init: true
  read_only: true
  cap_drop: [ALL]
  restart: unless-stopped
  stop_grace_period: 15s

# This web server stands for your program. It responds with its host name, and SIGUSR1 makes it crash.
x-program: &program
  image: busybox:1.37.0
  command:
    - sh
    - -c
    - trap 'exit 0' TERM; trap 'exit 7' USR1; hostname > /tmp/index.html; httpd -f -p 8080 -h /tmp & wait
  ports: ["8080"]
  dns: ["${BRIDGE:-172.17.0.1}"]

services:
  member:
    <<: *manifest
    environment:
      MANIFEST_HOST: 127.0.0.1
      # The containers call the agent without a token.
      MANIFEST_SECURE: "false"
      # The agent takes port 8500.
      MANIFEST_REST_PORT: 7500
    volumes: ["member:/var/lib/manifest"]

  agent:
    <<: *manifest
    command: >-
      agent --url http://127.0.0.1:7500 --data-dir /var/lib/agent --containers /run/engine.sock
      --serve-containers ${BRIDGE:-172.17.0.1}
    # Containers need DNS on port 53.
    cap_add: [NET_BIND_SERVICE]
    # The engine's socket belongs to root.
    user: root
    volumes: ["agent:/var/lib/agent", "${ENGINE_SOCKET:-/var/run/docker.sock}:/run/engine.sock"]
    depends_on: [member]

  # Podman has its default bridge only while a container uses it.
  bridge:
    image: busybox:1.37.0
    command: sleep inf
    stop_signal: SIGKILL
    network_mode: bridge
    restart: always
    profiles: [podman]

  shop:
    <<: *program
    hostname: shop
    depends_on: [billing]
    labels: { manifest.service: shop }

  billing:
    <<: *program
    hostname: billing
    # An address record has no port, so the callers of this service need a fixed one.
    ports: ["32800:8080"]
    depends_on: [db]
    labels: { manifest.service: billing }

  db:
    <<: *program
    hostname: db
    labels: { manifest.service: db }

volumes:
  member:
  agent:
