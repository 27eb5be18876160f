/** What feature level 9 adds to the stored data. The archives have it in `level-9.json`. */
import { adminTokenOf } from '../../src/server/api/access/secrets.ts';
import { clusterSecret } from './cluster.ts';
import { call, type RestAnswer } from './rest.ts';

type Item = Readonly<Record<string, unknown>>;

export interface LevelNineContent {
  /** A restore keeps these. */
  readonly lasting: Readonly<Record<'keys' | 'rights' | 'sources' | 'sourceInstances', readonly Item[]>>;
  /** A restart keeps these, and a restore ends or revokes them. */
  readonly leased: Readonly<Record<'lockedKeys' | 'sessions' | 'locks' | 'leaders', readonly Item[]>>;
  /** A restart keeps these, and may add to them. */
  readonly past: Readonly<Record<'audit' | 'reasons' | 'clusterEvents', readonly Item[]>>;
}

export const asAdmin = { headers: { authorization: `Bearer ${adminTokenOf(clusterSecret)}` } };

/** @throws Error unless the request succeeds */
export async function callAsAdmin(
  url: string,
  method: Parameters<typeof call>[1],
  path: string,
  body?: unknown,
): Promise<RestAnswer['body']> {
  const response = await call(url, method, `/v1/${path}`, body, asAdmin);
  if (response.status < 300) return response.body;
  throw new Error(`${method} ${path} got ${response.status}: ${JSON.stringify(response.body)}`);
}

export async function levelNineContentOf(url: string): Promise<LevelNineContent> {
  const get = (path: string) => callAsAdmin(url, 'GET', path);
  const keys: Item[] = await get('kv/?recurse');
  const history = await get('history?cluster_events=true&limit=1000');
  const sources: Item[] = (await get('sources')).sources;
  const sourceInstances: Item[][] = await Promise.all(sources.map(({ name }) => get(`services?source=${name}`)));
  return {
    lasting: {
      keys: only(keys, 'Key', 'Value', 'Flags', 'CreateIndex', 'LockIndex'),
      rights: only(
        (await get('tokens')).tokens,
        'name',
        'environments',
        'backup',
        'read_keys',
        'write_keys',
        'sources',
      ),
      sources: only(
        sources,
        'name',
        'kind',
        'origin',
        'instances',
        'takeover_after',
        'unknown_after',
        'remove_after',
        'remote',
        'distance',
        'position',
        'omitted',
      ),
      sourceInstances: only(
        sourceInstances.flat(),
        'source',
        'maintenance',
        'warning',
        'datacenter',
        'distance',
        'name',
        'id',
        'version',
        'interfaces',
        'draining',
        'weight',
      ),
    },
    leased: {
      lockedKeys: keys.filter(({ Session }) => Session),
      sessions: await get('session/list'),
      locks: (await get('locks')).locks,
      leaders: only(await get('services?leader=true'), 'name', 'id', 'leader_token'),
    },
    past: {
      audit: only((await get('audit?limit=1000')).entries, 'number', 'operation', 'target', 'identity', 'result'),
      reasons: only(history.changes, 'revision', 'type', 'reason').filter(({ reason }) => reason),
      clusterEvents: history.cluster_events,
    },
  };
}

function only(items: readonly Item[], ...fields: readonly string[]): Item[] {
  return items.map((item) => Object.fromEntries(Object.entries(item).filter(([field]) => fields.includes(field))));
}
