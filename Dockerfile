# One member of a Manifest cluster. See docs/containers.md.
#
#   docker build -t chora-manifest .
#
# Where packages come from a mirror, hand in your package manager's configuration. Only stages that do not ship see it, but
# they stay in this machine's build cache:
#   docker build --build-arg NPMRC="$(cat ~/.npmrc)" -t chora-manifest .
# NODE_IMAGE names a Debian image with Node.js and a user with id 1000. With Compose, set the variables MANIFEST_NODE_IMAGE
# and MANIFEST_NPMRC instead of the two build arguments.

ARG NODE_IMAGE=node:26-bookworm-slim

FROM ${NODE_IMAGE} AS packages
WORKDIR /app
COPY package.json package-lock.json ./
ARG NPMRC=
RUN printf '%s\n' "$NPMRC" > /root/.npmrc && npm ci --no-audit --no-fund

FROM packages AS dependencies
RUN npm prune --omit=dev --no-audit --no-fund

FROM packages AS build
# Docker without BuildKit keeps the image of this stage. The label finds it:
#   docker image prune --filter "label=org.opencontainers.image.title=chora-manifest build"
LABEL org.opencontainers.image.title="chora-manifest build"
COPY tsconfig.json tsconfig.build.json ./
COPY proto ./proto
COPY scripts/build.ts scripts/bundle.ts scripts/embed-schema.mjs ./scripts/
COPY scripts/release ./scripts/release
COPY bin ./bin
COPY src ./src
# The manual shows the files that its pages link to.
COPY scripts/manual ./scripts/manual
COPY docs ./docs
COPY deploy ./deploy
COPY examples ./examples
COPY clients/python/README.md ./clients/python/
COPY scripts/bench/RESULTS.md ./scripts/bench/
COPY README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE ./
RUN npm run build

FROM ${NODE_IMAGE}
LABEL org.opencontainers.image.title="chora-manifest" \
      org.opencontainers.image.description="A strongly consistent service registry" \
      org.opencontainers.image.licenses="MIT"
# With fewer arenas, the threads of a process share their free memory.
ENV NODE_ENV=production \
    MALLOC_ARENA_MAX=2 \
    MANIFEST_HOST=0.0.0.0 \
    MANIFEST_DATA_DIR=/var/lib/manifest
WORKDIR /app
COPY --from=dependencies /app/node_modules ./node_modules
COPY --from=build /app/dist ./dist
COPY package.json LICENSE ./
COPY proto ./proto
COPY docs ./docs
COPY bin ./bin
RUN ln -s /app/bin/chora-manifest.js /usr/local/bin/chora-manifest
# /run/manifest is for the cluster secret, which must not be lost together with the data.
RUN install -d -o 1000 -g 1000 -m 700 /var/lib/manifest /run/manifest
# These are the ids of the user `node`. With runAsNonRoot, Kubernetes refuses an image whose user is a name.
USER 1000:1000
VOLUME /var/lib/manifest
# REST and gRPC for clients, the port for other members, and DNS with MANIFEST_DNS_PORT=8600.
EXPOSE 8500 8502 8503 8600 8600/udp
# Alive, not ready: a member that waits for a majority must not be restarted for it. /livez needs no TLS and no token.
# On a busy machine it takes seconds to start Node.js. With `fetch`, each check would take four times the CPU time.
HEALTHCHECK --interval=5s --timeout=20s --start-period=30s --retries=3 \
  CMD ["node", "-e", "require('node:http').get(`http://127.0.0.1:${process.env.MANIFEST_REST_PORT || 8500}/livez`, (r) => process.exit(r.statusCode === 200 ? 0 : 1)).on('error', () => process.exit(1))"]
ENTRYPOINT ["chora-manifest"]
CMD ["serve"]
