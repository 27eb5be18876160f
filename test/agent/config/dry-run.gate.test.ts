import { expect, it } from 'vitest';
import { worksCompletely } from '../../../src/agent/config/dry-run.ts';
import { dryRunText } from '../../../src/cli/serve/dry-run-text.ts';
import { configOf, withoutDirectory } from './directories.ts';

it('lists the services and the settings that are not needed', async () => {
  const config = await configOf({
    'consul.hcl': 'encrypt = "secret" retry_join = ["a"] data_dir = "/opt/consul" enable_local_script_checks = true',
    'exporter.hcl': 'service { name = "exporter" check { tcp = ":9100" interval = "5s" } }',
    'db.json': {
      service: {
        name: 'pg',
        id: 'pg-primary',
        checks: [
          { http: 'http://localhost:8008/primary', interval: '2s' },
          { args: ['pg_isready'], interval: '2s' },
        ],
      },
    },
  });
  expect(dryRunText(config).split('\n')).toEqual([
    'node db-1 at 10.0.0.7, API on 127.0.0.1:8500, DNS on 127.0.0.1:8600',
    'SERVICE   ID          FILE          CHECKS',
    'pg        pg-primary  db.json       http, script',
    'exporter  exporter    exporter.hcl  tcp',
    'Not needed: encrypt, retry_join.',
    '',
  ]);
  expect(worksCompletely(config)).toBe(true);
});

it('accepts the defaults that configuration tools write for a client', async () => {
  const config = await configOf({
    'config.json': {
      server: false,
      ui: true,
      translate_wan_addrs: false,
      advertise_addr_wan: '10.0.0.7',
      default_intention_policy: 'deny',
      disable_kv_key_validation: true,
      raft_protocol: 3,
      retry_max: 0,
      log_rotate_bytes: 0,
      performance: { raft_multiplier: 1 },
      connect: { enabled: false },
      enable_script_checks: false,
      encrypt_verify_incoming: true,
      addresses: { dns: '127.0.0.1', http: '127.0.0.1', https: '127.0.0.1', grpc: '127.0.0.1' },
      ports: { dns: 8600, http: 8500, https: -1, grpc: -1, serf_lan: 8301, serf_wan: 8302, server: 8300 },
      acl: { enabled: true, default_policy: 'deny', token_ttl: '30s', tokens: { agent_master: 'a' } },
    },
  });
  expect(config).toMatchObject({ notSupported: [], warnings: [], tokens: {} });
});

it('reports a second address of the node as not supported', async () => {
  const { notSupported } = await configOf({ 'a.json': { advertise_addr_wan: '203.0.113.7' } });
  expect(notSupported).toMatchObject([{ text: expect.stringMatching(/^advertise_addr_wan has no effect/) }]);
});

it('names everything that would not work, and registers no service without its check', async () => {
  const config = await configOf({
    'a.hcl': `ports { https = 8501 }
      frobnicate = 1
      services { name = "boxed" check { docker_container_id = "f9" args = ["x"] interval = "1s" } }
      services { name = "meshed" connect { sidecar_service {} } }
      services { name = "proxy" kind = "connect-proxy" proxy { destination_service_name = "a" } }
      check { name = "other" alias_node = "db-2" }
      watches = [{ type = "event" args = ["x"] }]`,
  });
  expect(config).toMatchObject({ services: [{ id: 'meshed' }], checks: [], watches: [] });
  expect(worksCompletely(config)).toBe(false);
  expect(
    withoutDirectory(dryRunText(config))
      .match(/(?<=^Not supported: a.hcl, ).*?(?=\. |, )/gm)
      ?.sort(),
  ).toEqual([
    'line 1: ports.https has no effect',
    'line 2: "frobnicate" is no known setting of Consul',
    'line 3: The service "boxed" is not registered',
    'line 4: The service "meshed" is registered without connect',
    'line 5: The service "proxy" is not registered',
    'line 6: The check "other" is not run',
    'line 7: This watch is not run',
  ]);
});

it('prints no token of a file', async () => {
  const report = dryRunText(await configOf({ 'a.hcl': 'acl_token = "secret"' }));
  expect(report).toContain('The files have tokens');
  expect(report).not.toContain('secret');
});

it('prints no control character from a file or its name', async () => {
  const report = dryRunText(await configOf({ '\x1b[2J.json': { '\x1b[31m\nkey': 1, service: { name: 'a' } } }));
  expect(report.trimEnd().split('\n')).toHaveLength(4);
  expect(report).not.toContain('\x1b');
});

it('warns of a min_up that guards nothing', async () => {
  const textWith = async (min_up: string) =>
    dryRunText(await configOf({ 'web.json': { service: { name: 'web', meta: { min_up } } } }));
  expect(await textWith('two')).toMatch(/Warning: .*web\.json.*The service "web" .* This min_up guards no drain/);
  expect(await textWith('2')).not.toContain('Warning');
});
