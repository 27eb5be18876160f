/** These tests connect to nothing. `test/process/consul/consul-check-targets.gate.test.ts` compares real probes with those of Consul. */

import { expect, test } from 'vitest';
import { parseCheck } from '../../../src/shared/consul/definitions.ts';
import { probeOf } from '../../../src/shared/consul/imported.ts';
import { TargetRule } from '../../../src/shared/probes/target-rule.ts';
import { completeChecks } from '../../../src/shared/replicated/checks/check-schemas.ts';
import { endpointOf } from '../../../src/shared/replicated/endpoints.ts';

function storedTargetOf(HTTP: string): string {
  const { check } = parseCheck({ Name: 'a', ServiceID: 'web', HTTP, Interval: '1s' }).definition;
  return completeChecks([check], {}, { heartbeat_interval: 1, unhealthy_after: 1, remove_after: 1 })[0]?.target ?? '';
}

test.each([
  ['http://[10.0.0.5]:9998/health', 'allowed'],
  ['http://[10.0.0.6]:9998/health', '10.0.0.6 did not send the registration'],
  ['http://[10.0.0.5]@[10.0.0.6]/', '10.0.0.6 did not send the registration'],
  ['http://[127.0.0.1]/', 'is the loopback of a member'],
  ['http://[0.0.0.0]/', 'unspecified'],
  ['http://[169.254.1.1]/', '169.254.1.1 is a link-local'],
  ['http://[169.0254.01.01]/', '169.254.1.1 is a link-local'],
  ['http://[0xa9fe0101]/', '169.254.1.1 is a link-local'],
  ['http://[fe80::1%25eth0]/', 'fe80::1 is a link-local'],
  ['http://fe80::1:80/', 'fe80::1 is a link-local'],
  ['http://[::ffff:169.254.1.1%25eth0]/', 'is a link-local'],
])('the limits on targets see the real address of %s', (url, expected) => {
  const { host = '' } = endpointOf(storedTargetOf(url)) ?? {};
  const destination = { host, address: host, membersOnPort: [] };
  const verdict = new TargetRule([]).judge(destination, { address: '10.0.0.5', isLocal: false });
  expect(typeof verdict === 'string' ? verdict : verdict.refusal).toContain(expected);
});

test.each([
  'http://[[::1]]:80/',
  'http://[10.0.0.5/',
  'http://[10.0.0.5]x/',
  'http://10.0.0.5:80:80/',
  'http://[a b]/',
])('%s is refused', (url) => expect(() => storedTargetOf(url)).toThrow('must be a URL such as'));

test("the import replaces a loopback host in brackets by the node's address", () => {
  const texts = { Name: '', Notes: '', ServiceID: 'web', Interval: '', Timeout: '' };
  const Output = 'HTTP GET http://[localhost]:9998/health: 200 OK';
  const copy = probeOf({ ...texts, CheckID: 'a', Status: 'passing', Type: 'http', Output }, '10.0.0.5');
  expect(copy?.HTTP).toBe('http://10.0.0.5:9998/health');
});
