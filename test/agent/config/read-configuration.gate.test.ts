import { chmodSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ConfigError } from '../../../src/agent/config/agent-config.ts';
import { readConfiguration } from '../../../src/agent/config/read-configuration.ts';
import { notNeededSettings, unsupportedSettings } from '../../../src/agent/config/setting-table.ts';
import { configOf, directoryWith, machine, withoutDirectory } from './directories.ts';

async function errorOf(reading: Promise<unknown>): Promise<string> {
  const error = await reading.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(ConfigError);
  return withoutDirectory((error as ConfigError).message);
}

it("has Consul's defaults without any file", async () => {
  expect(await readConfiguration({}, machine)).toMatchObject({
    nodeName: 'db-1',
    address: '10.0.0.7',
    httpAddresses: ['127.0.0.1'],
    dnsAddresses: ['127.0.0.1'],
    httpPort: 8500,
    dnsPort: 8600,
    domain: 'consul',
    allowsScripts: false,
  });
});

it('merges files in alphabetical order: values are replaced, lists joined and blocks merged', async () => {
  const config = await configOf({
    'b.json': {
      Node_Name: 'later',
      ports: { dns: -1 },
      recursors: ['[::1]:54'],
      node_meta: { rack: '2' },
      service: { name: 'b' },
      acl: { tokens: { agent: 'two' } },
    },
    'a.hcl':
      'node_name = "first" ports { http = 1, dns = 2 } recursors = ["10.0.0.2"] node_meta { rack = "1", Zone = "z" } service { name = "a" } acl_token = "one" domain = "Corp."',
  });
  expect(config).toMatchObject({
    nodeName: 'later',
    httpPort: 1,
    dnsPort: null,
    domain: 'corp',
    recursors: [
      { host: '10.0.0.2', port: 53 },
      { host: '::1', port: 54 },
    ],
    nodeMeta: { rack: '2', Zone: 'z' },
    tokens: { default: 'one', agent: 'two' },
    services: [{ id: 'a' }, { id: 'b' }],
  });
});

it('puts a separate check into its service, and keeps the checks of the node', async () => {
  const { services, checks } = await configOf({
    'a.hcl':
      'checks { id = "c", service_id = "pg", ttl = "5s" }\nchecks { name = "disk", script_args = ["df"], interval = "1m", token = "t" }',
    'b.json': { service: { name: 'pg', token: 's', check: { args: ['true'], interval: '1s', status: 'failing' } } },
    'c.hcl': 'enable_local_script_checks = true',
  });
  expect(services).toMatchObject([{ token: 's', line: 2 }]);
  expect(services[0]?.body).toEqual({
    name: 'pg',
    Weights: null,
    Checks: [
      { CheckID: 'service:pg', Args: ['true'], interval: '1s' },
      { CheckID: 'c', Name: 'c', ttl: '5s' },
    ],
  });
  expect(checks).toMatchObject([{ id: 'disk', token: 't', line: 2, body: { Name: 'disk', Args: ['df'] } }]);
});

it('lets a later file replace a service, and warns', async () => {
  const config = await configOf({
    'a.hcl': 'service { name = "a" port = 1 }',
    'b.hcl': 'service { name = "a" port = 2 }',
  });
  expect(config.services).toMatchObject([{ body: { port: 2 } }]);
  expect(config.warnings.map(({ text }) => withoutDirectory(text))).toEqual([
    'The service "a" replaces the service with that id in a.hcl, line 1.',
  ]);
});

it.each([1, 2])('accepts a file that repeats a service with the port %i and a check, as Consul does', async (port) => {
  const blocks = (at: number) =>
    `services { name = "a" port = ${at} check { ttl = "9s" } } checks { id = "c" ttl = "9s" }`;
  const config = await configOf({ 'a.hcl': `${blocks(1)}\n${blocks(port)}` });
  expect(config).toMatchObject({
    services: [{ body: { port, Checks: [{ CheckID: 'service:a' }] } }],
    checks: [{ id: 'c' }],
  });
  expect(config.warnings.map(({ text }) => withoutDirectory(text))).toEqual([
    'The service "a" replaces the service with that id in a.hcl, line 1.',
    'The check "c" replaces the check with that id in a.hcl, line 1.',
  ]);
});

it.each([
  [{ bind_addr: '0.0.0.0' }, { address: '10.0.0.7' }],
  [{ bind_addr: '{{ GetInterfaceIP "eth0" }}' }, { address: '203.0.113.7' }],
  [{ bind_addr: '{{GetInterfaceIP `^dock`}}' }, { address: '172.17.0.1' }],
  [{ bind_addr: '10.0.0.9', advertise_addr: '{{ GetPrivateIP }}' }, { address: '10.0.0.7' }],
  [{ client_addr: '127.0.0.1 {{ GetInterfaceIP "docker0" }}' }, { dnsAddresses: ['127.0.0.1', '172.17.0.1'] }],
  [
    { client_addr: '0.0.0.0 127.0.0.1', addresses: { http: '[::1]' } },
    { httpAddresses: ['::1'], dnsAddresses: ['0.0.0.0'] },
  ],
  [{ addresses: { http: 'unix:///run/consul.sock' } }, { httpPort: null, notSupported: [{ line: 3 }] }],
])('finds the addresses in %j', async (settings, expected) => {
  expect(await configOf({ 'a.json': settings })).toMatchObject(expected);
});

const hcl = '# A comment\nservice {\n  name = "größe" // another\n  port = 80\n}\n';
const json = '{\n"service": {"name": "größe", "port": 80}\n}\n';

it.each([
  ['a.hcl', hcl],
  ['a.json', json],
  ['a.hcl', json],
])('reads %s as editors on all systems save it', async (name, text) => {
  const otherCase = text.replace('service', 'Service').replace('port', 'PORT');
  for (const saved of [`\uFEFF${text}`, text.replaceAll('\n', '\r\n'), otherCase]) {
    expect((await configOf({ [name]: saved })).services).toMatchObject([{ name: 'größe', line: 2 }]);
  }
  const utf16 = Buffer.from(`\uFEFF${text}`, 'utf16le');
  await expect(configOf({ [name]: utf16 })).rejects.toThrow(`${name}: the file is not UTF-8; save it as UTF-8`);
});

it('removes the spaces around the name of the node, as Consul does', async () => {
  expect((await configOf({ 'a.json': '{"node_name": " host-1 "}' })).nodeName).toBe('host-1');
});

it.each([
  ['"port": "80"', 'Port must be a whole number from 0 to 65535, without quotes.'],
  ['"port": "http"', 'Port must be a whole number from 0 to 65535.'],
  ['"enable_tag_override": "true"', 'must be true or false, without quotes.'],
])('names the cause of the wrong type in %s', async (field, message) => {
  await expect(configOf({ 'a.json': `{"service": {"name": "web", ${field}}}` })).rejects.toThrow(message);
});

it('skips stray files, follows symbolic links, and reads a file only once', async () => {
  const stray = ['consul.env', 'a.json~', 'a.hcl.dpkg-old', '.a.hcl.swp', '#a.hcl#', '._a.json', 'B.JSON'];
  const directory = directoryWith({
    ...Object.fromEntries(stray.map((name) => [name, '{{'])),
    'empty.json': '\n',
    'empty.hcl': '',
    real: hcl,
  });
  symlinkSync('real', join(directory, 'link.hcl'));
  symlinkSync('user@host.1', join(directory, '.#link.hcl'));
  mkdirSync(join(directory, 'folder.json'));
  const config = await readConfiguration({ directories: [directory], files: [join(directory, 'link.hcl')] }, machine);
  expect(config.files.map(withoutDirectory)).toEqual(['empty.hcl', 'empty.json', 'link.hcl']);
  expect(config).toMatchObject({ services: [{ name: 'größe' }], warnings: [{ file: join(directory, 'B.JSON') }] });
});

it('refuses a symbolic link to a missing file', async () => {
  const directory = directoryWith({});
  symlinkSync('gone', join(directory, 'a.json'));
  expect(await errorOf(readConfiguration({ directories: [directory] }))).toMatch(/^a.json cannot be read. It does not/);
});

it.skipIf(process.getuid?.() === 0)('refuses a file that its user may not read', async () => {
  const directory = directoryWith({ 'a.hcl': hcl });
  chmodSync(join(directory, 'a.hcl'), 0);
  expect(await errorOf(readConfiguration({ directories: [directory] }))).toContain('has no permission');
});

const withCheck = (check: object) => ({ service: { name: 'a', check } });

it.each<[string, string | object, number, string]>([
  ['a.hcl', '\nserver = true', 2, 'server = true is for'],
  ['a.hcl', '\nservcie { name = "a" }', 2, 'Did you mean "service"?'],
  ['a.hcl', 'acl { tokens {\ndefalt = "secret" } }', 2, 'Did you mean "acl.tokens.default"?'],
  ['a.hcl', 'ports {\nhttp = "8500" }', 2, 'ports.http must be a port'],
  ['a.hcl', 'service {\nname = "a"\nprot = 1 }', 3, 'Unknown field "prot"'],
  ['a.hcl', 'service { name = "a" }\nservice { name = "b" }', 2, 'only one "service"'],
  [
    'a.hcl',
    'service { name = "a" check { id = "c" ttl = "1s" } }\ncheck { name = "c" ttl = "1s" }',
    2,
    'already has the id "c"',
  ],
  ['a.hcl', '\nnode_name = "a', 2, 'this string does not end'],
  ['a.hcl', '\nbind_addr = "db.example"', 2, 'must be an IP address'],
  ['a.hcl', '\nbind_addr = "{{ GetAllInterfaces | math }}"', 2, 'does not support'],
  ['a.hcl', '\nbind_addr = "{{ GetInterfaceIP \\"ens3\\" }}"', 2, 'are eth0, lo, eth1, docker0'],
  ['a.hcl', '\nacl_token = "secret\\n"', 2, 'without spaces or line breaks'],
  ['a.hcl', '\nnode_meta { rack = 1 }', 2, 'node_meta.rack must be a string'],
  ['a.hcl', 'watches = [\n{ type = "key" args = ["x"] }]', 2, 'needs the field key'],
  [
    'a.hcl',
    Array.from({ length: 32 }, (_, at) => `checks { name = "c${at}" ttl = "1s" }`).join('\n'),
    32,
    'at most 31 checks',
  ],
  ['a.json', '{\n// secret\n}', 2, 'JSON has no comments'],
  ['a.hcl', '\nwatches { type = "checks" state = "down" handler = "x" }', 2, 'must be one of any, passing'],
  ['a.hcl', '\nwatches { type = "checks" state = "any" service = "a" handler = "x" }', 2, 'both service and state'],
  ['a.json', '[]', 1, 'one JSON object'],
  ['a.json', `\n${'['.repeat(40)}${']'.repeat(40)}`, 2, 'at most 32 levels'],
  ['a.json', { datacenter: 'dc1', services: ['a'] }, 3, 'a list of objects'],
  ['a.json', { service: { name: 'a', port: '80' } }, 4, 'Port must be a whole number'],
  ['a.json', withCheck({ tcp: ':1', interval: '10' }), 6, 'Interval must be a duration'],
  ['a.json', withCheck({ interval: '1s', http: 'localhost/secret' }), 6, 'must be a URL'],
  ['a.json', withCheck({ interval: '1s', args: ['x'] }), 6, 'Set enable_local_script_checks = true'],
  ['a.json', withCheck({ interval: '1s', script: 'secret' }), 6, 'Write args ='],
])('names the line of mistake %#, and quotes no value', async (name, content, line, problem) => {
  const message = await errorOf(configOf({ [name]: content }));
  expect(message).toMatch(new RegExp(`^${name}.*\\bline ${line}\\b`));
  expect(message).toContain(problem);
  expect(message).not.toContain('secret');
});

it.each(['a.json', 'a.hcl'])('limits the size of %s', async (name) => {
  for (const size of [1_000_001, 4_000_001]) {
    expect(await errorOf(configOf({ [name]: ' '.repeat(size) }))).toContain('at most 1,000,000 characters');
  }
});

it('takes no setting of Consul for a typo', async () => {
  const nested = (name: string) => name.split('.').reduceRight<unknown>((value, key) => ({ [key]: value }), false);
  const names = [...notNeededSettings.map((name) => name.replace('*', 'any_key')), ...unsupportedSettings.keys()];
  const config = await configOf(
    Object.fromEntries(names.map((name) => [`${name}.json`, JSON.stringify(nested(name))])),
  );
  expect(config.notSupported).toEqual([]);
  expect(config.notNeeded.toSorted()).toEqual(names.toSorted());
});
