import { expect, it } from 'vitest';
import { findServerName, ServerNames } from '../../../../src/consensus/transport/tls/server-names.ts';

const [secret, next] = ['secret-1', 'secret-2'];
const namesOf = (nodeId: string, secrets = [secret], clusterId = 'cluster-1') =>
  new ServerNames(secrets, clusterId, nodeId);

it('accepts a name once, and only for the member and the cluster that it was created for', () => {
  const name = namesOf('a').create('b');
  const b = namesOf('b');
  expect(
    [b, b, namesOf('c'), namesOf('b', [next]), namesOf('b', [secret], 'cluster-2')].map((each) => each.accept(name)),
  ).toStrictEqual([true, false, false, false, false]);
  expect(b.accept(namesOf('a').create('b'))).toBe(true);
});

it('accepts the names of all secrets, and creates those of the first', () => {
  const name = namesOf('a', [next, secret]).create('b');
  expect([[secret], [secret, next]].map((secrets) => namesOf('b', secrets).accept(name))).toStrictEqual([false, true]);
});

it('rejects other names', () => {
  const name = namesOf('a').create('b');
  for (const other of ['', 'peer.manifest', name.slice(1), `${name}.`, name.toUpperCase()])
    expect(namesOf('b').accept(other)).toBe(false);
});

it('finds a name in a message', () => {
  const name = namesOf('a').create('b');
  expect(findServerName(Buffer.from(`\0\0${name}\0`))).toBe(name);
});

// A host without the secret stopped a whole cluster with ten such messages a second.
it('searches long messages without a name quickly', () => {
  const message = Buffer.alloc(64 * 1024, 'a');
  const before = process.cpuUsage();
  for (let count = 0; count < 100; count++) findServerName(message);
  expect(process.cpuUsage(before).user / 1_000).toBeLessThan(1_000);
});
