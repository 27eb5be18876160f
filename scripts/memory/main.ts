/**
 * Most cases mix all operations of the REST API or of the gRPC services for clients. Some first fill the member up to a
 * quota with services, claims, sessions, keys, nodes, the instances of sources, or copies from other regions.
 *
 * These patterns select the cases for single interfaces:
 * - `xds`: xDS streams that are never read, or that ask for too many names
 * - `puts`, `too-many-sources`: changes and openings of sources and of remote sources, at their limits and beyond them
 * - `all-regions`, `nearest-region`, `one-region`: lookups, lists, long polls and watches with the filter `datacenter`
 * - `key-`: reads, writes and transactions of keys, with values of the greatest size
 * - `mcp-`: calls of every MCP tool, batches, waits, subscriptions, and lists of the MCP registry
 * - `batch-lookups`: the batches of lookups that a gateway sends
 * - `sign-in-steps`: sign-ins at a provider on loopback that responds slowly and with long tokens
 * - `node-`: registrations and check results of host agents, drains of a node, and Consul's reads of nodes
 * - `guarded-drains`: drains with a minimum and several holders, while the member remembers the drains of removed instances
 * - `replaced-endpoints`: registrations of Consul ids that keep changing their long addresses
 * - `collected-heartbeats`, `refused-heartbeats`: heartbeats of registered instances, and heartbeats with an invalid token
 * - `resumed-watches`: watches by service, tag or dependency that begin at earlier revisions
 * - `service-metrics`, `dns-over-http`, `manual-pages`: `/v1/metrics/services`, `/v1/dns-query` and `/manual/`
 */

import { parseArgs } from 'node:util';
import type { OpenApiDocument } from '../../src/server/api/rest/contract/openapi.ts';
import { call } from '../../test/harness/rest.ts';
import { Attack, type Way, ways } from './attacks.ts';
import { grpcRequests, type Prepared, type Request, restRequests, sessionRequests, shapes } from './requests.ts';
import { type Condition, conditions, Target } from './target.ts';
import { topics } from './topics.ts';
import { xdsRequests, xdsShapes } from './xds-requests.ts';

const usage = `Sends hostile requests to a member with a heap of 128 MiB. Runs on Linux.

npm run tool -- attack-memory [PATTERN] [--each] [--seconds 2] [--addresses 1]

PATTERN      a regular expression for the cases, such as 'changing rest unread plain', 'xds unread' or 'puts'
--each       one case for each operation. By default, a case mixes all operations
--seconds    of each case
--addresses  from which the requests come, at most 250`;

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    each: { type: 'boolean' },
    seconds: { type: 'string', default: '2' },
    addresses: { type: 'string', default: '1' },
    help: { type: 'boolean' },
  },
});
const pattern = new RegExp(positionals[0] ?? '');

interface Case {
  readonly name: string;
  readonly condition: Condition;
  readonly api: 'rest' | 'grpc';
  readonly way: Way;
  requestsFor(prepared: Prepared): readonly Request[];
}

// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
function* casesOf(condition: Condition, document: OpenApiDocument): Generator<Case> {
  for (const api of ['rest', 'grpc'] as const) {
    for (const shape of shapes) {
      const allAt = (revision: number) =>
        api === 'rest'
          ? [...restRequests(document, shape, revision), ...sessionRequests(shape)]
          : grpcRequests(shape, revision);
      const operations = options.each ? allAt(0).map(({ operation }) => operation) : ['all'];
      for (const way of ways) {
        for (const [i, operation] of operations.entries()) {
          const name = `${condition} ${api} ${way} ${shape} ${operation}`;
          const requestsFor = ({ revision }: Prepared) =>
            options.each ? allAt(revision).slice(i, i + 1) : allAt(revision);
          if (pattern.test(name)) yield { name, condition, api, way, requestsFor };
        }
      }
    }
  }
  for (const shape of xdsShapes) {
    for (const way of ways) {
      const name = `${condition} xds ${way} ${shape}`;
      if (pattern.test(name)) yield { name, condition, api: 'grpc', way, requestsFor: () => xdsRequests(shape) };
    }
  }
  for (const [title, topic] of Object.entries(topics[condition] ?? {})) {
    for (const api of ['rest', 'grpc'] as const) {
      const requestsFor = topic[api];
      for (const way of ways) {
        const name = `${condition} ${api} ${way} ${title}`;
        if (requestsFor && pattern.test(name)) yield { name, condition, api, way, requestsFor };
      }
    }
  }
}

const hasGraph = (condition: Condition) => condition === 'connected' || condition === 'numerous';

/** Prints one line. @returns whether the member still runs */
async function run(target: Target, { name, condition, api, way, requestsFor }: Case): Promise<boolean> {
  const requests = requestsFor(await target.prepared());
  await target.memory();
  target.reliefs = 0;
  const durationMs = Number(options.seconds) * 1_000;
  const signal = AbortSignal.timeout(durationMs);
  const attack = new Attack(target.port(api), way, requests, Number(options.addresses));
  const heartbeats = target.heartbeats(signal);
  const changes = hasGraph(condition)
    ? target.changeGraph(signal)
    : target.change(() => condition === 'changing' && !signal.aborted);
  await attack.run(api, durationMs);
  const memory = await target.memory();
  attack.close();
  const [statuses] = await Promise.all([heartbeats, changes]);
  // Without a leader, any response shows that the member serves other clients.
  const good = statuses.filter((status) => (condition === 'leaderless' ? status > 0 : status === 204)).length;
  const hasSurvived = memory !== null && (await target.memory()) !== null;
  const verdict = !hasSurvived ? 'ENDED' : good < statuses.length ? 'HEARTBEATS FAILED' : 'ok';
  if (verdict !== 'ok') process.exitCode = 1;
  const { heap = '-', kept = '-', rss = '-' } = memory ?? {};
  printRow(name, [attack.sent, heap, kept, rss, target.reliefs, `${good}/${statuses.length}`], verdict);
  return hasSurvived;
}

function printRow(name: string, cells: readonly (string | number)[], verdict = ''): void {
  console.log(`${name.padEnd(56)}${cells.map((cell) => String(cell).padStart(11)).join('')}  ${verdict}`);
}

async function runAll(): Promise<void> {
  let started: Condition | null = 'steady';
  let target = await Target.start(started);
  try {
    const { body: document } = await call(target.url, 'GET', '/v1/openapi.json');
    printRow('case', ['requests', 'peak heap', 'kept heap', 'peak RSS', 'reliefs', 'heartbeats']);
    for (const condition of conditions) {
      for (const each of casesOf(condition, document)) {
        if (started !== condition && !(started === 'steady' && condition === 'changing')) {
          await target.stop();
          target = await Target.start(condition);
        }
        started = (await run(target, each)) ? condition : null;
      }
    }
  } finally {
    await target.stop();
  }
}

if (options.help) console.log(usage);
else await runAll();
