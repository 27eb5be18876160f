import { expect, test } from 'vitest';
import { gatewayOptionsFrom } from '../../src/cli/commands/cluster/gateway.ts';
import { readOptions } from '../../src/server/config/options.ts';
import { run } from './command-line.ts';

const [put, remove] = ['put an IPv6 address in one pair of brackets', 'remove the brackets'];

test.each([
  ['list --url http://::1:1', put],
  ['list --url http://[::1:1', put],
  ['list --url http://[[::1]]:1', put],
  ['list --url http://[127.0.0.1]:1', remove],
  ['xds-bootstrap --server ::1:1', put],
  ['xds-bootstrap --server [localhost]:1', remove],
  ['xds-bootstrap --gateway 0:0:0:0:0:0:0:1:1', put],
  ['import consul http://::1:1', put],
  ['join ::1:1 invitation', put],
])('the error of "%s" names the brackets', async (command, advice) => {
  expect(await run(command.split(' '))).toMatchObject({ code: 2, err: expect.stringContaining(advice) });
});

test.each([
  'list --url [::1]:1',
  'list --url localhost:1',
  'xds-bootstrap --server [::1]',
  'xds-bootstrap --server [::1]:1,[::1]:2',
])('the error of "%s" does not blame the brackets', async (command) => {
  expect(await run(command.split(' '))).toMatchObject({ code: 2, err: expect.not.stringContaining('brackets') });
});

test.each([
  ['host', '[::1]', remove],
  ['peer-host', '[::1]', remove],
  ['peers', 'node-1=::1:1', put],
  ['rest-address', 'http://::1:1', put],
  ['grpc-address', '::1:1', put],
])("the error of a member's --%s %s names the brackets", (name, value, advice) => {
  expect(() => readOptions({ flags: { [name]: value }, environment: {} })).toThrow(advice);
});

test("the error of a gateway's options names the brackets", () => {
  const flags = { endpoints: '::1:1', host: '[::1]', port: '1', allowedHosts: '', logLevel: 'info' };
  expect(() => gatewayOptionsFrom(flags)).toThrow(new RegExp(`--endpoints.*${put}.*--host.*${remove}`, 's'));
});
