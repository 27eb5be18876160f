/** This file fills a member with the instances of sources or with copies, and has the requests about both. */
import { maxChangeBytes } from '../../src/shared/model/sources/source-service.ts';
import { maxItemsPerChange, maxSources } from '../../src/shared/replicated/sources/sources.ts';
import { call } from '../../test/harness/rest.ts';
import { grpcRequest, jsonRequest, largeService, type Prepared, type Request, type Topic, times } from './requests.ts';

type Leases = Prepared['leases'];

const heldSources = 4;
const hourSeconds = 3_600;

/** The JSON of a put takes this many bytes at most, besides the text in its metadata. */
const putBytes = 200;
const largeTextBytes = 9_000;
const largePutsPerChange = Math.floor(maxChangeBytes / (largeTextBytes + putBytes));

function opening(remote: boolean, holder: number): object {
  return { kind: 'memory', holder_id: String(holder).padStart(32, '0'), ...(remote && { remote }) };
}

/** One character beyond Latin-1 doubles the memory of a string. */
function puts(source: string, count: number, textBytes: number, round: number, first = 0): object[] {
  return times(count, (i) => ({
    name: largeService,
    id: `${source}-${first + i}`,
    version: '1.0.0',
    interfaces: { REST: 'http://127.0.0.1:9' },
    metadata: { text: `€${round}-${i}`.padEnd(textBytes, 'x') },
  }));
}

/**
 * Opens a few sources, and puts instances of the large service into them in turn, until a quota refuses one.
 * @throws Error if the member refuses a request or a put for another reason
 */
export async function fillWithSources(url: string, remote: boolean): Promise<Leases> {
  const send = async (method: 'PUT' | 'POST', path: string, request: object) => {
    const { status, body } = await call(url, method, `/v1/sources/${path}`, request);
    if (status !== 200) throw new Error(`Filling the source ${path} got ${status}: ${JSON.stringify(body)}`);
    return body;
  };
  const leases = new Map<string, number>();
  for (const name of times(heldSources, (i) => `held-${i}`)) {
    const request = { ...opening(remote, 0), takeover_after: hourSeconds, unknown_after: 2 * hourSeconds };
    leases.set(name, (await send('PUT', name, request)).lease_id);
  }
  for (let first = 0; ; first += largePutsPerChange) {
    for (const [name, lease_id] of leases) {
      const put = puts(name, largePutsPerChange, largeTextBytes, 0, first);
      const [refusal] = (await send('POST', `${name}/changes`, { lease_id, put, in_sync: true })).refused;
      if (refusal?.error === 'rate_limit_exceeded') return leases;
      if (refusal) throw new Error(`Filling the source ${name} is refused: ${refusal.message}`);
    }
  }
}

/** The changes of two rounds differ, so each of them replaces what the other one has put. */
function changes(count: number, textBytes: number): Topic {
  const all = (leases: Leases) =>
    times(2, (round) =>
      [...leases].map(([name, lease_id]) => ({ name, lease_id, put: puts(name, count, textBytes, round + 1) })),
    ).flat();
  return {
    rest: ({ leases }) =>
      all(leases).map(({ name, ...body }) => jsonRequest('POST', `/v1/sources/${name}/changes`, body)),
    grpc: ({ leases }) =>
      all(leases).map(({ put, ...change }) =>
        grpcRequest('Sources/ChangeSource', { ...change, put: put.map(withStruct) }),
      ),
  };
}

function withStruct(put: object): object {
  const { metadata } = put as { metadata: { text: string } };
  return { ...put, metadata: { fields: { text: { stringValue: metadata.text } } } };
}

function openings(remote: boolean): Topic {
  const all = times(5 * maxSources, (i) => ({ name: `opened-${i}`, body: opening(remote, i) }));
  return {
    rest: () => all.map(({ name, body }) => jsonRequest('PUT', `/v1/sources/${name}`, body)),
    grpc: () => all.map(({ name, body }) => grpcRequest('Sources/OpenSource', { name, ...body })),
  };
}

export function sourceTopics(remote: boolean): Record<string, Topic> {
  return {
    'many-puts': changes(maxItemsPerChange, Math.floor(maxChangeBytes / maxItemsPerChange) - putBytes),
    'large-puts': changes(largePutsPerChange, largeTextBytes),
    'too-many-puts': changes(8 * maxItemsPerChange, 0),
    'too-large-puts': changes(2, maxChangeBytes / 2 - putBytes),
    'too-many-sources': openings(remote),
  };
}

/** The member refuses the watch with `nearest`. Consul's API has no name for all regions. */
function reads(datacenter: string): Topic {
  const get = (path: string): Request => jsonRequest('GET', path);
  const filter = { datacenter };
  return {
    rest: ({ revision }) => [
      get(`/v1/services/${largeService}?datacenter=${datacenter}`),
      get(`/v1/services/${largeService}?datacenter=${datacenter}&index=${revision}`),
      get(`/v1/services?datacenter=${datacenter}&limit=1000`),
      get(`/v1/watch?datacenter=${datacenter}&initial=true`),
      ...(datacenter === '*' ? [] : [get(`/v1/health/service/${largeService}?dc=${datacenter}`)]),
      ...(datacenter === 'nearest' ? [get(`/v1/query/${largeService}/execute`)] : []),
    ],
    grpc: ({ revision }) => [
      grpcRequest('Registry/GetService', { name: largeService, filter }),
      grpcRequest('Registry/GetService', { name: largeService, filter, after_revision: revision }),
      grpcRequest('Registry/ListServices', { filter, limit: 1_000 }),
      grpcRequest('Registry/Watch', { filter, initial: true }),
    ],
  };
}

export const regionTopics: Record<string, Topic> = {
  'all-regions': reads('*'),
  'nearest-region': reads('nearest'),
  'one-region': reads('held-0'),
};
