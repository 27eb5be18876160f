/** This file fills a member with the nodes of host agents, and has the requests about nodes. */

import { type HostedInstance, hostedPath } from '../../src/shared/model/nodes/hosted.ts';
import type { HostNode } from '../../src/shared/model/nodes/node-records.ts';
import { maxReasonCharacters } from '../../src/shared/replicated/causes/reasons.ts';
import { maxOutputBytes } from '../../src/shared/replicated/checks/checks.ts';
import { maxHostedChecks } from '../../src/shared/replicated/nodes/hosted-checks.ts';
import { call } from '../../test/harness/rest.ts';
import { dnsRequest } from './dns.ts';
import { grpcRequest, jsonRequest, largeService, type Topic, times } from './requests.ts';

/** This node has many instances of few services, so the command of its drain is short and the result is long. */
const crowded = 'crowded';
const crowdedInstances = 800;

/** Each of these nodes has one instance of the large service, with the most checks and the largest node meta. */
const heavyNodes = 10;

const largeMeta = (round: number) => Object.fromEntries(times(15, (k) => [`key-${k}`, `€${round}`.padEnd(500, 'x')]));

function nodeNamed(name: string, meta: HostNode['meta'] = { rack: name }): HostNode {
  return { name, address: '127.0.0.1', meta, version: '1.0.0' };
}

function small(node: string, service: HostedInstance['service'] = null): HostedInstance {
  return { node: nodeNamed(node), service, checks: [] };
}

/** Consecutive rounds differ in the status and in the output of every check. */
function heavy(node: string, round = 0, meta = largeMeta(0)): HostedInstance {
  const checks = times(maxHostedChecks, (k) => ({
    id: `check-${k}`,
    name: `check ${k}`,
    notes: 'x'.repeat(200),
    kind: 'script' as const,
    status: round % 2 === 0 ? ('passing' as const) : ('critical' as const),
    output: `€${round}`.padEnd(2 * maxOutputBytes, 'x'),
    of_node: false,
  }));
  return { node: nodeNamed(node, meta), service: { Name: largeService, Port: 9, Meta: { min_up: '1' } }, checks };
}

/**
 * Registers the crowded node and the heavy nodes, and then nodes without services until the quota is reached.
 * @returns how many instances the member has accepted
 * @throws Error if the member stops accepting them for another reason than a quota
 */
export async function fillWithNodes(url: string): Promise<number> {
  const first = [
    small(crowded),
    ...times(heavyNodes, (i) => [{ ...heavy(`heavy-${i}`), service: null, checks: [] }, heavy(`heavy-${i}`)]).flat(),
    ...times(crowdedInstances, (i) => small(crowded, { Name: `s-${i % 4}`, ID: `i-${i}`, Port: 9 })),
  ];
  let [sent, accepted] = [0, 0];
  const write = async () => {
    for (;;) {
      const i = sent++;
      const { status, body } = await call(url, 'PUT', hostedPath, first[i] ?? small(`node-${i}`));
      if (status === 429 && i >= first.length) return;
      if (status !== 200) throw new Error(`Filling with nodes got ${status}: ${JSON.stringify(body)}`);
      accepted++;
    }
  };
  await Promise.all(Array.from({ length: 32 }, write));
  return accepted;
}

const report = (hosted: HostedInstance) => jsonRequest('PUT', hostedPath, hosted);
const inRounds = (make: (node: string, round: number) => HostedInstance) =>
  times(4, (round) => times(heavyNodes, (i) => report(make(`heavy-${i}`, round)))).flat();

function drains(updates: readonly object[]): Topic {
  return {
    rest: () => updates.map((update) => jsonRequest('PATCH', `/v1/nodes/${crowded}/maintenance`, update)),
    grpc: () => updates.map((update) => grpcRequest('Registry/SetNodeMaintenance', { node: crowded, ...update })),
  };
}

const reason = '€'.padEnd(maxReasonCharacters, 'x');

const reads = [
  '/v1/catalog/nodes',
  `/v1/catalog/node/${crowded}`,
  `/v1/catalog/node-services/${crowded}`,
  `/v1/health/node/${crowded}`,
  '/v1/health/state/any',
  `/v1/health/service/${largeService}`,
];

export const nodeTopics: Record<string, Topic> = {
  'node-reads': {
    rest: () => [
      ...reads.map((path) => jsonRequest('GET', path)),
      ...['/v1/agent/members', '/v1/overview'].map((path) => jsonRequest('GET', path)),
      dnsRequest(`${crowded}.node.consul`, 'A'),
    ],
  },
  // Each query differs from the others, so that the member cannot share their responses.
  'node-meta-reads': {
    rest: () =>
      times(200, (i) => [
        jsonRequest('GET', `/v1/catalog/nodes?node-meta=rack:node-${i}`),
        jsonRequest('GET', `/v1/health/state/any?${times(i + 1, () => `node-meta=rack:${crowded}`).join('&')}`),
      ]).flat(),
  },
  'node-results': { rest: () => inRounds((node, round) => heavy(node, round)) },
  'node-maintenance': {
    rest: () => [reason, null].map((maintenance) => report({ ...small(crowded), maintenance })),
  },
  'node-drains': drains([
    { draining: true, reason },
    { draining: true, restart: true, force: true },
    { draining: false },
  ]),
  // These drains change nothing, but the member remembers each result with all its instances.
  'node-same-drains': drains([{ draining: true }]),
  'node-registrations': {
    rest: () => [
      ...inRounds((node, round) => ({ ...heavy(node, 0, largeMeta(round)), claim: { id: `boot${round}` } })),
      ...times(300, (i) => report(heavy(`new-${i}`))),
    ],
  },
};
