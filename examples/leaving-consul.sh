#!/usr/bin/env bash
# Rehearses docs/leaving-consul.md on one machine: the host web-1 moves from Consul to Manifest, and back.
#
# Run it in the root folder of a built clone. It needs consul, curl and dig. It uses ports between 9500 and 9660 on
# loopback, so it does not touch a Consul or a Manifest that runs on the default ports.
set -e
for program in consul curl dig; do
  command -v "$program" > /dev/null || { echo "The rehearsal needs $program. Install it first." >&2; exit 1; }
done

export CONSUL_HTTP_ADDR=http://127.0.0.1:9550 MANIFEST_URL=http://127.0.0.1:9500
host=http://127.0.0.1:9560 work=$(mktemp -d)
trap 'kill $(jobs -p) 2> /dev/null || true; wait; rm -r "$work"' EXIT

echo '1. Start a Consul server with a key, a web server, and the Consul agent of web-1.'
mkdir "$work/consul.d"
cat > "$work/consul.d/web.hcl" <<END
node_name = "web-1"
bind_addr = "127.0.0.1"
data_dir = "$work/consul"
retry_join = ["127.0.0.1:9552"]
disable_update_check = true
ports { http = 9560, dns = 9660, serf_lan = 9562 }
service {
  name = "web"
  port = 9580
  check { http = "http://127.0.0.1:9580/health", interval = "1s" }
}
END
node -e 'http.createServer((_, response) => response.end("ok")).listen(9580, "127.0.0.1")' &
consul agent -dev -node=server -bind=127.0.0.1 -hcl='disable_update_check = true' \
  -hcl='ports { http = 9550, dns = -1, server = 9551, serf_lan = 9552, serf_wan = -1, grpc = -1 }' > "$work/server.log" 2>&1 &
until curl -s "$CONSUL_HTTP_ADDR/v1/catalog/services" | grep -q '"consul"'; do sleep 1; done
consul agent -config-dir="$work/consul.d" > "$work/consul.log" 2>&1 &
agent_pid=$!
until curl -s "$CONSUL_HTTP_ADDR/v1/health/checks/web" | grep -q passing; do sleep 1; done
curl -fsS -o /dev/null -X PUT -d blue "$CONSUL_HTTP_ADDR/v1/kv/config/web/colour"

echo '2. Start a member and the sync, and copy the keys.'
node bin/chora-manifest.js serve --rest-port 9500 --grpc-port 9502 --peer-port 9503 --data-dir "$work/member" > "$work/member.log" 2>&1 &
until curl -fs "$MANIFEST_URL/readyz" > /dev/null; do sleep 1; done
node bin/chora-manifest.js sync consul "$CONSUL_HTTP_ADDR" --source consul > "$work/sync.log" 2>&1 &
sync_pid=$!
until curl -s "$MANIFEST_URL/v1/health/service/web?passing" | grep -q web-1; do sleep 1; done
node bin/chora-manifest.js import consul "$CONSUL_HTTP_ADDR" 2> /dev/null

echo '3. Register shop as a program would, and replace the Consul agent with the host agent.'
# Here, kill and & take the place of systemctl.
curl -fsS -X PUT -d '{"Name": "shop", "Port": 9581}' "$host/v1/agent/service/register"
node bin/chora-manifest.js agent --config-dir "$work/consul.d" --dry-run
kill $agent_pid; wait $agent_pid
node bin/chora-manifest.js agent --config-dir "$work/consul.d" --data-dir "$work/agent" > "$work/agent.log" 2>&1 &
agent_pid=$!
until curl -s "$host/v1/health/checks/web" | grep -q 'HTTP.*200'; do sleep 1; done
while curl -s "$MANIFEST_URL/v1/services/web" "$MANIFEST_URL/v1/services/shop" | grep -q '"source"'; do sleep 1; done

echo '4. The same ports of web-1 serve both services and the key. Consul lists only itself.'
dig @127.0.0.1 -p 9660 +short web.service.consul SRV
dig @127.0.0.1 -p 9660 +short shop.service.consul SRV
curl -s -w '\n' "$host/v1/kv/config/web/colour?raw"
consul catalog services

echo '5. Change the key in Manifest, and move the host back to Consul.'
curl -fsS -o /dev/null -X PUT -d green "$host/v1/kv/config/web/colour"
consul kv export -http-addr="$MANIFEST_URL" config/ > "$work/keys.json" &&
  consul kv delete -recurse config/ &&
  consul kv import @"$work/keys.json"
consul leave -http-addr="$host"
wait $agent_pid
consul agent -config-dir="$work/consul.d" > "$work/consul.log" 2>&1 &
agent_pid=$!
until curl -s "$MANIFEST_URL/v1/health/service/web?passing" | grep -q web-1; do sleep 1; done
curl -s -w '\n' "$host/v1/kv/config/web/colour?raw"
dig @127.0.0.1 -p 9660 +short web.service.consul SRV

# The sync and the agent stop before the servers, because they sign off there.
kill $sync_pid $agent_pid; wait $sync_pid $agent_pid
