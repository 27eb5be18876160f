/** Lists where Manifest differs from Consul 1.7.3 on purpose. The comparison tolerates nothing else. */

import { sortedJson } from '../../../src/shared/replicated/validation/json-values.ts';
import type { RestAnswer } from '../../harness/rest.ts';
import type { ConsulCall } from './consul-calls.ts';

/** The part of Manifest that stands in for Consul's agent. */
export type Place = 'member' | 'agent';

type Fields = Record<string, unknown>;

interface Difference {
  /** The row of the table "Differences" in docs/consul-reference.md. */
  readonly topic: string;
  /** Removes the difference from each object of both bodies. Without it, the generators or the test of DNS allow for it. */
  readonly hide?: (fields: Fields, place: Place) => void;
}

function omit(fields: Fields, ...names: readonly string[]): void {
  for (const name of names) delete fields[name];
}

const isNode = (fields: Fields): boolean => 'Node' in fields && 'Address' in fields;

/** Only a node from `catalog/register` has this id. Its id and its tagged addresses are compared. */
export const givenNodeId = '0f6c1f0e-52b7-4d0b-9c55-7a3e1d2b4c68';

export const differences: readonly Difference[] = [
  { topic: 'ignored fields', hide: (fields) => omit(fields, 'Proxy', 'Connect', 'ServiceProxy', 'ServiceConnect') },
  { topic: 'registering again' },
  { topic: 'maintenance of a service' },
  { topic: 'times' },
  { topic: 'number of checks' },
  { topic: 'failures' },
  { topic: 'indexes', hide: (fields) => omit(fields, 'CreateIndex', 'ModifyIndex', 'ContentHash') },
  { topic: 'targets of checks' },
  { topic: 'order' },
  { topic: 'errors' },
  { topic: 'prepared queries' },
  { topic: 'DNS over UDP' },
  { topic: 'DNS records' },
  {
    topic: 'empty values',
    hide(fields) {
      if ('ServiceAddress' in fields) fields.ServiceAddress ||= fields.Address;
      if ('Weights' in fields) fields.Address ||= '127.0.0.1';
      // Consul tags only an address that the service has named.
      if (!isNode(fields)) omit(fields, 'lan_ipv4', 'wan_ipv4');
    },
  },
  {
    topic: 'nodes',
    hide(fields, place) {
      // The members are not among the nodes, so the catalog lacks their service.
      omit(fields, 'consul');
      if (isNode(fields) && fields.ID !== givenNodeId) omit(fields, 'ID', 'TaggedAddresses');
      if (place === 'agent') return;
      if ('ServiceAddress' in fields) omit(fields, 'ID', 'Address', 'TaggedAddresses');
      omit(fields, 'Node', 'NodeMeta', 'Datacenter');
    },
  },
  {
    topic: 'fields of checks',
    hide(fields) {
      if ('CheckID' in fields) omit(fields, 'ServiceTags');
      if ('CheckID' in fields && (fields.Type !== 'ttl' || fields.Status === 'passing')) omit(fields, 'Output');
      // In `agent/health/service`, Consul leaves the type of a check empty, so its output cannot be compared either.
      if ('AggregatedStatus' in fields)
        fields.Checks =
          (fields.Checks as Fields[] | null)?.map(({ Type, Output, Definition, ...rest }) => rest) ?? null;
    },
  },
];

/** Removes the deliberate differences from a body. An empty list, map or text counts as absent. */
export function normalised(value: unknown, place: Place): unknown {
  if (Array.isArray(value)) {
    // A node without an agent has this check only in Manifest, as the topic "nodes" says.
    const compared = value.filter(
      (each) => each?.CheckID !== 'serfHealth' || (place === 'agent' && each.Node === 'real'),
    );
    return compared.map((each) => normalised(each, place)).sort((a, b) => (sortedJson(a) < sortedJson(b) ? -1 : 1));
  }
  if (typeof value !== 'object' || value === null) return value;
  const fields: Fields = { ...value };
  for (const { hide } of differences) hide?.(fields, place);
  const entries = Object.entries(fields).flatMap(([key, each]) => {
    // The order of tags is the client's.
    const inner = /Tags$/.test(key) ? each : normalised(each, place);
    return /^(null|""|\[]|{})$/.test(JSON.stringify(inner)) ? [] : [[key, inner]];
  });
  return Object.fromEntries(entries);
}

/** Applies the topic "errors": Consul 1.7.3 responds with 500 or 200 where later releases have 400 or 404. */
export function statusOfManual({ path }: ConsulCall, { status, body }: RestAnswer, knownChecks: object): number {
  const checkId = decodeURIComponent(/check\/(?:pass|warn|fail|update|deregister)\/([^?]*)/.exec(path)?.[1] ?? '');
  if (checkId && [200, 500].includes(status) && !(checkId in knownChecks)) return 404;
  // An agent looks at a selector only if it has something to filter.
  if (status === 200 && path.includes('filter=Nothing')) return 400;
  if (status !== 500) return status;
  if (/ServiceID .* does not exist/.test(body)) return 404;
  return /does not have associated TTL|Failed to create boolean expression|Selector .* is not valid|Bad node ID/.test(
    body,
  )
    ? 400
    : status;
}

/** Clients tell errors apart by these words. The rest of a message is Manifest's own. */
export const wordsOfErrors =
  /invalid duration|missing session|invalid session|No path to datacenter|Query not found|Bad node ID/;
