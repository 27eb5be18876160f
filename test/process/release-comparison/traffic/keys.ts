import type { SimulatedRandom } from '../../../simulation/random.ts';
import { chosen, http, type Step } from '../steps.ts';

const sessions = ['first session', 'second session'];

const createSession = (name: string, Behavior: string): Step =>
  http(
    'PUT /session/create',
    { Name: name, TTL: '1h', LockDelay: '0s', Behavior },
    { keep: ({ ID }) => ({ [name]: ID }) },
  );

/** Programs store their configuration in Consul's keys, and lock keys with sessions. */
export function* keyTraffic(random: SimulatedRandom, count: number): Generator<Step> {
  for (const name of sessions) yield createSession(name, 'release');
  for (let made = 0; made < count; made++) {
    const [key, name] = [random.pick(['app/', 'app/colour', 'app/db/host', 'app/größe']), random.pick(sessions)];
    const [path, session, index] = [`/kv/${encodeURI(key)}`, chosen(name), chosen(`index of ${key}`)];
    const value = random.pick(['blue', { pool: 5 }]);
    const Verb = random.pick(['set', 'get', 'get-tree', 'delete', 'check-not-exists', 'lock', 'unlock']);
    const keep = ([entry]: { ModifyIndex: number }[]) => ({ [`index of ${key}`]: entry?.ModifyIndex });
    yield* random.pick([
      [http(`PUT ${path}${random.pick(['', '?flags=42', '?cas=0', `?cas=${index}`])}`, value)],
      [http(`GET ${path}`, undefined, { keep }), http(`PUT ${path}?cas=${index}`, value)],
      [http(`PUT ${path}?${random.pick(['acquire', 'acquire', 'release'])}=${session}`, value)],
      [http(`GET ${path}?${random.pick(['raw', 'recurse', 'keys', 'keys&separator=/'])}`)],
      [http(`DELETE ${path}${random.pick(['', '?recurse', `?cas=${index}`])}`)],
      [http('PUT /txn', [{ KV: { Verb, Key: key, Value: btoa('green'), Session: session } }])],
      [http(`PUT /session/renew/${session}`), http(`GET /session/info/${session}`)],
      [http(`PUT /session/destroy/${session}`), createSession(name, random.pick(['release', 'delete']))],
    ]);
  }
  // A list of sessions is sorted by their random ids, so only one remains.
  yield http(`PUT /session/destroy/${chosen('second session')}`);
}
