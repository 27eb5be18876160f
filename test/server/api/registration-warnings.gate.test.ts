import { expect, test } from 'vitest';
import { clientOf } from '../../../src/server/api/admission/client-address.ts';
import { warningsFor, warningsForUpdate } from '../../../src/server/api/registration-warnings.ts';
import type { Metadata } from '../../../src/shared/replicated/records.ts';
import { mistakenAddresses, usableAddresses } from './address-cases.ts';

const remote = '10.0.0.7';

function warned(interfaces: Record<string, string>, metadata: Metadata = {}, from = remote): string[] {
  const registration = { name: 'billing', version: '1.0.0', interfaces, metadata };
  return warningsFor(registration, clientOf(from)).map(({ field, message }) => `${field}: ${message}`);
}

test.each([
  'http://localhost:9000',
  'http://0.0.0.0:9000/path',
  'http://127.0.0.1',
  'http://[::1]:9000',
  'http://[::]',
  'http://[0:0:0:0:0:0:0:0]:9000',
  'http://[0:0:0:0:0:0:0:1]:9000',
  'http://[::ffff:127.0.0.1]:9000',
  'dns:localhost.:9001',
  'ipv4:127.0.0.1:9001',
  'localhost:9001',
  'dns:///localhost:9001',
  'tcp://user@localhost:9000',
  'http://billing.localhost?a=b',
])('%s causes a warning if it was sent from another machine', (address) => {
  expect(warned({ gRPC: address })).toEqual([expect.stringContaining('interfaces.gRPC: Other machines cannot reach')]);
  for (const local of ['127.0.0.1', '::1', '::ffff:127.0.0.1'])
    expect(warned({ gRPC: address }, {}, local).filter((each) => !each.includes('xDS omits'))).toEqual([]);
});

test.each([
  ['http://0.0.0.0:9000', 1],
  ['http://[::]:9000', 1],
  ['http://localhost:9000', 0],
])('%s from the machine of a member that others reach causes %i warnings', (REST, count) => {
  for (const warnings of [warningsFor, warningsForUpdate])
    expect(warnings({ name: 'a', id: 'a', interfaces: { REST } }, '127.0.0.1', true)).toHaveLength(count);
});

test.each(mistakenAddresses)('the %s address %s causes a warning', (type, address, cause) => {
  const warnings = warned({ [type]: address });
  expect(warnings).toEqual([expect.stringMatching(`^interfaces.${type}: .*${cause}`)]);
  expect(warnings.join()).not.toContain('hush');
});

test.each(usableAddresses)('the %s address %s causes no warning', (type, address) => {
  expect(warned({ [type]: address })).toEqual([]);
});

test('an interface type in another case causes a warning', () => {
  expect(warned({ Rest: 'http://10.0.0.7:9000', grpc: '10.0.0.7:9001' })).toEqual([
    expect.stringContaining('interfaces.Rest: Interface types are case-sensitive, and clients look for "REST".'),
    expect.stringContaining('look for "gRPC"'),
  ]);
});

test('an MCP address with a scheme that MCP does not have causes a warning', () => {
  expect(warned({ MCP: 'tcp://10.0.0.7:7000' })).toEqual([
    expect.stringContaining('interfaces.MCP: MCP clients cannot'),
  ]);
  for (const fine of ['https://10.0.0.7/mcp', 'billing-mcp --stdio']) expect(warned({ MCP: fine })).toEqual([]);
});

test.each(['10.0.0.7:7000', 'mcp.example.com:7000/mcp', '[2001:db8::7]:7000'])(
  'the MCP address %s causes a warning, because it has no scheme',
  (MCP) => {
    expect(warned({ MCP })).toEqual([expect.stringContaining(`MCP clients cannot connect to ${MCP}. Register`)]);
  },
);

test.each([
  ['depends', 'dependencies'],
  ['dependancies', 'dependencies'],
  ['Tags', 'tags'],
  ['tag', 'tags'],
  ['env', 'environment'],
])('the metadata key %s causes a warning that names %s', (key, meant) => {
  expect(warned({ CLI: 'x' }, { [key]: 'x' })).toEqual([
    `metadata.${key}: The registry ignores "${key}". Did you mean "${meant}"?`,
  ]);
  expect(warned({ CLI: 'x' }, { [key]: 'x', [meant]: [] })).toEqual([]);
});

test('usual registrations cause no warning', () => {
  const interfaces = {
    REST: 'http://billing.internal:9000',
    gRPC: 'dns:///billing:1',
    CLI: 'billing',
    MCP: 'http://b/',
    Native: 'http://127.example.com/a@localhost',
    socket: 'unix:///localhost',
    http3: 'x',
  };
  const own = { port: 1, page: 'x', team: 'x', origin: 'x', type: 'x', metrics_path: '/m', zone: 'x', source: 'x' };
  expect(warned(interfaces, { tags: [], description: 'x', ...own })).toEqual([]);
});

// Each registration with one took a member 10 ms.
test('a long key of the metadata takes almost no time', () => {
  const metadata = { ['d'.repeat(9_000)]: 1 };
  const before = process.cpuUsage();
  for (let count = 0; count < 200; count++) warned({ CLI: 'x' }, metadata);
  expect(process.cpuUsage(before).user / 1_000).toBeLessThan(1_000);
});

test('a min_up that is no whole number causes a warning, even in an update', () => {
  const inUpdate = (min_up: unknown) => warningsForUpdate({ name: 'billing', id: 'a', metadata: { min_up } }, remote);
  for (const min_up of ['two', '50%', 1.5, -1, true, [2]]) {
    expect(warned({}, { min_up })).toEqual([expect.stringContaining('metadata.min_up: This min_up guards no drain')]);
    expect(inUpdate(min_up)).toMatchObject([{ field: 'metadata.min_up' }]);
  }
  for (const min_up of [0, 2, '2']) expect([...warned({}, { min_up }), ...inUpdate(min_up)]).toEqual([]);
  expect(inUpdate(null)).toEqual([]);
  expect(warned({}, { minUp: 2 })).toEqual([expect.stringContaining('Did you mean "min_up"?')]);
});
