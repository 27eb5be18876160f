/** A peer region cannot harm the region that copies it. */
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../harness/cluster.ts';
import { Following, restPortsOf } from '../../harness/region-following.ts';
import { command, Region, until } from './region.ts';

const maxInstances = 40;

let eu: Region;
let us: Region;

beforeAll(async () => {
  [eu, us] = await Promise.all([
    Region.start('eu', 1, { MANIFEST_MAX_INSTANCES: String(maxInstances) }),
    Region.start('us'),
  ]);
});
afterAll(() => Promise.all([eu, us].map((region) => region?.cluster.stop())));

async function follow(ports: readonly number[], ...flags: string[]): Promise<Following> {
  const following = await Following.prepare(eu.cluster, ports, { flags });
  onTestFinished(async ({ task }) => {
    await following.kill('SIGTERM');
    await following.close();
    if (task.result?.state === 'fail') console.error(following.output);
    await eu.send('DELETE', 'sources/us');
  });
  following.start();
  return following;
}

function hasOmitted(following: Following, instances: number, count: number): Promise<void> {
  return until(`${instances} copies and ${count} omissions`, async () => {
    following.expectRunning();
    expect(await eu.source('us')).toMatchObject({ state: 'current', instances, omitted: { count } });
  });
}

/** The status has the same finding as text and as JSON. */
async function expectFinding(pattern: RegExp): Promise<void> {
  await until('a finding', async () =>
    expect((await eu.cluster.status(0)).findings).toContainEqual(
      expect.objectContaining({ message: expect.stringMatching(pattern) }),
    ),
  );
  expect((await command({ MANIFEST_URL: eu.url }, 'status')).replaceAll(/\s+/g, ' ')).toMatch(pattern);
}

/** Each pair names a text in the record of one instance, and what the mock sends instead. */
const corruptions = [
  ['"version":"6.0.0"', '"version":"six"'],
  ['"version":"6.0.1"', '"version":6'],
  ['"interfaces":{"REST":"http://10.6.0.2:80"}', '"interfaces":null'],
  ['"id":"bad-3"', '"id":"bad 3/\\u001b[2J"'],
  ['"description":"bad-4"', `"description":"${'x'.repeat(600_000)}"`],
  ['"metadata":{"description":"bad-5"}', '"metadata":[1]'],
] as const;

/** Starts a mock that passes the responses of `us` on with these corruptions, and returns its port. */
async function startCorruptingMock(): Promise<number> {
  const server = createServer((request, response) => {
    const headers = { ...request.headers, 'accept-encoding': 'identity' };
    const forwarded = get(`${us.url}${request.url}`, { headers, agent: false }, (original) => {
      const { 'content-length': _length, connection: _connection, ...kept } = original.headers;
      response.writeHead(original.statusCode ?? 502, kept).flushHeaders();
      const corrupt = (line: string) => corruptions.reduce((text, [from, to]) => text.replaceAll(from, to), line);
      createInterface({ input: original })
        .on('line', (line) => response.write(`${corrupt(line)}\n`))
        .on('error', () => response.destroy())
        .on('close', () => response.end());
    });
    forwarded.on('error', () => response.destroy());
    response.on('close', () => forwarded.destroy());
  });
  const [port = 0] = await freePorts(1);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return port;
}

test('invalid records are omitted with a finding, and valid records and local registrations continue', async () => {
  await us.register('billing', 'good-1');
  await us.register('billing', 'bad-0', { version: '6.0.0' });
  await us.register('billing', 'bad-2', { interfaces: { REST: 'http://10.6.0.2:80' } });
  await us.register('billing', 'bad-4', { metadata: { description: 'bad-4' } });
  const following = await follow([await startCorruptingMock()], '--service', 'billing', '--takeover-after', '3s');
  await hasOmitted(following, 1, 3);

  await us.register('billing', 'bad-1', { version: '6.0.1' });
  await us.register('billing', 'bad-3');
  await us.register('billing', 'bad-5', { metadata: { description: 'bad-5' } });
  await us.register('billing', 'good-2');
  await hasOmitted(following, 2, corruptions.length);
  expect((await eu.instances('datacenter=us')).map(({ id }) => id)).toEqual(['us-good-1', 'us-good-2']);
  await expectFinding(/\bus\b.*\b6 instances|\b6 instances.*\bus\b/);
  await eu.register('billing', 'local');

  for (const i of corruptions.keys()) await us.send('DELETE', `services/billing/bad-${i}`);
  await until('the end of the finding', async () => {
    expect(await eu.source('us')).not.toHaveProperty('omitted');
    expect((await eu.cluster.status(0)).findings ?? []).toEqual([]);
  });
});

test('a region with too many instances gets half of the quota and a finding, and local registrations continue', async () => {
  await Promise.all(Array.from({ length: 60 }, (_, i) => us.register('crowd', `crowd-${i}`)));
  const following = await follow(restPortsOf(us.cluster), '--service', 'crowd', '--takeover-after', '3s');
  await hasOmitted(following, maxInstances / 2, 60 - maxInstances / 2);
  await expectFinding(/\b40 instances.*max-instances/);
  for (let i = 0; i < 5; i++) await eu.register('crowd', `local-${i}`);
  expect(await eu.instances('service=crowd')).toHaveLength(5);
});
