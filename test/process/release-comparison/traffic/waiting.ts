/** The requests that wait for a change, and the changes that a member makes by itself. */

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { waitFor } from '../../../harness/wait-for.ts';
import type { Answer } from '../../../visibility/channels.ts';
import { openXds } from '../../../visibility/routes.ts';
import { Watch, type WatchPlan } from '../../../visibility/watches.ts';
import type { Comparison } from '../comparison.ts';
import { adminToken } from '../side.ts';
import { http, type Step } from '../steps.ts';

const instanceOf = (name: string, id: string, more: object) => ({
  name,
  id,
  version: '1.0.0',
  interfaces: { gRPC: `10.2.0.1:${id.length}` },
  ...more,
});

const watched: readonly WatchPlan['query'][] = [
  {},
  { service: 'orders' },
  { tag: 'blue' },
  { environment: 'production' },
];

/** Opens watches. @returns a function that compares all their events up to that moment */
export async function openWatches(comparison: Comparison): Promise<() => Promise<void>> {
  const steps: Step[] = [];
  for (const plan of (['REST', 'gRPC'] as const).flatMap((protocol) => watched.map((query) => ({ protocol, query })))) {
    const watches = new Map(comparison.sides.map((side) => [side, new Watch(side.entrance, adminToken, plan)]));
    for (const watch of watches.values()) await watch.readTo('synced');
    steps.push({
      title: `${plan.protocol} watch`,
      text: JSON.stringify(plan),
      async send(side) {
        const watch = watches.get(side) as Watch;
        await watch.readTo('fence');
        await watch.close();
        // A member sends the events without an instance by time.
        return watch.events
          .filter(({ record, type }) => record || type === 'synced')
          .map(({ type, whole }) => ({ type, whole }));
      },
    });
  }
  // All watches see this instance.
  const fence = instanceOf('orders', 'fence', { metadata: { tags: ['blue'], environment: 'production' } });
  return () => comparison.sendAll([http('POST /services', fence), ...steps]);
}

/** A blocking query, a long poll and an xDS stream each get the next instance of a service. */
export function* blockingReads(): Generator<Step> {
  const register = (id: string) => http('POST /services', instanceOf('queue', id, { permanent: true }));
  yield register('q');
  for (const [path, header, id] of [
    ['/health/service/queue', 'x-consul-index', 'q2'],
    ['/services/queue/instances', 'x-manifest-index', 'q-3'],
  ] as const) {
    yield {
      ...http(`GET ${path}`),
      isRead: false,
      async send(side) {
        const { headers } = await http(`GET ${path}`).send(side);
        const waiting = http(`GET ${path}?index=${headers[header]}&wait=60s`).send(side);
        await register(id).send(side);
        return waiting;
      },
    };
  }
  yield {
    title: 'xDS assignment',
    text: 'the next assignment of queue',
    async send(side) {
      const xds = openXds(side.entrance, adminToken).ask('assignment', ['queue']);
      const { version, nonce } = await xds.next();
      xds.ask('assignment', ['queue'], { version_info: version, response_nonce: nonce });
      await register('q-no4').send(side);
      const { messages } = await xds.next();
      xds.stream.end();
      await xds.end();
      return { body: messages };
    },
  };
}

/** Repeats a read until its response shows that the member has acted. */
function readUntil(path: string, isReached: (answer: Answer) => boolean): Step {
  const step = http(`GET ${path}`);
  const look = async (side: Parameters<Step['send']>[0]) => {
    const answer = await step.send(side);
    return isReached(answer) ? answer : undefined;
  };
  return { ...step, send: (side) => waitFor(() => look(side), { what: `a change of ${path}` }) };
}

/** The member probes a server of this test, and lets an instance expire. Each change ends before the next one begins. */
export async function checksAndExpiry(): Promise<Step[]> {
  const server = createServer(({ url = '' }, response) => response.writeHead(Number(url.slice(1))).end('the output'));
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const checks = [{ type: 'tcp' }, ...[200, 429, 500].map((status) => ({ type: 'http', target: `/${status}` }))];
  const probed = checks.flatMap((check, at) => [
    http(
      'POST /services',
      instanceOf('probed', `p${at}`, { interfaces: { REST: `http://${address}` }, checks: [check] }),
    ),
    readUntil(`/services/probed/p${at}`, ({ body }) => body.checks[0].status !== 'unknown'),
  ]);
  const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 3 };
  return [
    ...probed,
    http('GET /health/service/probed'),
    http('POST /services', instanceOf('mortal', 'm', { ttl })),
    readUntil('/services/mortal/instances', ({ status, body }) => status === 404 || body.length === 0),
    http('PUT /services/mortal/m/heartbeat'),
    http('GET /history?service=mortal'),
  ];
}
