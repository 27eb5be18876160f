import { dnsTopics } from './dns.ts';
import { drainTopics } from './drains.ts';
import { keyTopics } from './keys.ts';
import { mcpTopics } from './mcp.ts';
import { nodeTopics } from './nodes.ts';
import { grpcRequest, jsonRequest, largeService, type Topic, times } from './requests.ts';
import { signInTopics } from './sign-in.ts';
import { regionTopics, sourceTopics } from './sources.ts';
import type { Condition } from './target.ts';

/** A gateway joins the lookups of its clients into one request. */
const batchLookups: Topic = {
  grpc: () =>
    [2, 256, 2_000].map((count) =>
      grpcRequest('Gateway/GetServices', { lookups: times(count, () => ({ name: largeService })) }),
    ),
};

const gets = (...paths: string[]): Topic => ({ rest: () => paths.map((path) => jsonRequest('GET', path)) });

const serviceMetrics = gets('/v1/metrics/services');

/** The index of the search is the largest file of the manual. */
const manual = gets('/manual/sections.js', '/manual/', '/manual/rest.html', '/docs/recovery.md');

/** The member collects these heartbeats, because they name registered instances. */
const instances = times(1_000, (i) => ({ name: largeService, id: `i-${i}` }));
const collectedHeartbeats: Topic = {
  rest: () => [
    ...instances.slice(0, 20).map(({ name, id }) => jsonRequest('PUT', `/v1/services/${name}/${id}/heartbeat`)),
    jsonRequest('POST', '/v1/heartbeats', { instances }),
  ],
  grpc: () => [
    ...instances.slice(0, 20).map((instance) => grpcRequest('Registry/Heartbeat', instance)),
    grpcRequest('Registry/Heartbeats', { instances }),
  ],
};

/** The member remembers refused heartbeats for each address, so this topic needs `--addresses` to fill that record. */
const refusedHeartbeats: Topic = {
  rest: () =>
    times(499, (i) =>
      jsonRequest('PUT', `/v1/services//${String(i).padEnd(15_000, 'x')}/heartbeat`, undefined, {
        authorization: 'Bearer invalid',
      }),
    ),
};

/** The member remembers the endpoints between which a Consul id changes. */
const replacedEndpoints: Topic = {
  rest: () =>
    times(400, (i) =>
      jsonRequest('PUT', '/v1/agent/service/register', {
        Name: `replaced-${i % 100}`,
        Address: `${i}:`.padEnd(25_000, 'x'),
        Port: 9,
      }),
    ),
};

/** Each watch begins at another revision, with a filter that matches all events of the history or none. */
const resumed = (revision: number) =>
  times(300, (i) => ({ from: revision - 1_000 - 10 * i, value: i % 4 === 0 ? largeService : `absent-${i}` }));
const resumedWatches: Topic = {
  rest: ({ revision }) =>
    resumed(revision).flatMap(({ from, value }) =>
      ['service', 'tag', 'dependency'].map((by) => jsonRequest('GET', `/v1/watch?from=${from}&${by}=${value}`)),
    ),
  grpc: ({ revision }) =>
    resumed(revision).flatMap(({ from, value }) =>
      [{ services: [value] }, { tags: [value] }, { dependency: value }].map((filter) =>
        grpcRequest('Registry/Watch', { filter, after_revision: from }),
      ),
    ),
};

/** The topics for each condition of the member. A topic runs only under the conditions that make its requests expensive. */
export const topics: Partial<Record<Condition, Record<string, Topic>>> = {
  steady: {
    'manual-pages': manual,
    'collected-heartbeats': collectedHeartbeats,
    'replaced-endpoints': replacedEndpoints,
  },
  changing: { ...mcpTopics, ...dnsTopics, 'batch-lookups': batchLookups, 'resumed-watches': resumedWatches },
  connected: { 'service-metrics': serviceMetrics },
  numerous: { ...mcpTopics, 'service-metrics': serviceMetrics },
  keys: keyTopics,
  sources: sourceTopics(false),
  copies: { ...sourceTopics(true), ...regionTopics },
  'sign-in': { ...signInTopics, 'refused-heartbeats': refusedHeartbeats },
  nodes: { 'service-metrics': serviceMetrics, ...nodeTopics },
  drained: drainTopics,
};
