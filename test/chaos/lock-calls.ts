import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { call, type RestAnswer } from '../harness/rest.ts';
import type { LockCalls, Reply } from '../simulation/locks/surroundings.ts';
import type { SimulatedRandom } from '../simulation/random.ts';

const timeoutMs = 1_500;

/** What each expected status code means. */
type Meanings<T> = Readonly<Record<number, (body: RestAnswer['body']) => T>>;

const bodyItself = { 200: (body: RestAnswer['body']) => body };
const orNull = { 404: () => null, 410: () => null };
const anySuccess = { 200: () => null, 204: () => null, ...orNull };

/** Sends each call to a random member: keys and sessions through Consul's API, and the other calls through REST. */
export function restLockCalls(
  urls: readonly string[],
  random: SimulatedRandom,
  violation: (text: string) => void,
): LockCalls {
  async function send<T>(
    method: Parameters<typeof call>[1],
    path: string,
    meanings: Meanings<T>,
    body?: unknown,
  ): Reply<T> {
    let response: RestAnswer;
    try {
      response = await call(random.pick(urls), method, `/v1/${path}`, body, { timeoutMs });
    } catch (error) {
      return (error as { code?: string }).code === 'ECONNREFUSED' ? 'rejected' : 'unknown';
    }
    const { status } = response;
    const meaning = meanings[status];
    if (meaning) return meaning(response.body);
    // Consul's API reports every failure of the cluster as 500, which leaves the outcome open.
    const failures = /^(kv|session)\//.test(path) ? [500, 503, 504] : [503, 504];
    if (!failures.includes(status)) violation(`${method} ${path} got ${status} ${JSON.stringify(response.body)}`);
    return status === 503 ? 'rejected' : 'unknown';
  }

  return {
    // The values are stored as JSON, because `call` sends its body as JSON.
    readKey: (key) =>
      send('GET', `kv/${key}`, {
        200: ([entry]) => ({ value: JSON.parse(atob(entry.Value)), index: entry.ModifyIndex }),
        ...orNull,
      }),
    setKey: (key, value, index) =>
      send('PUT', `kv/${key}${index === undefined ? '' : `?cas=${index}`}`, bodyItself, value),
    deleteKey: (key) => send('DELETE', `kv/${key}`, bodyItself),

    claim: (name, id, ttl, queue) => send('PUT', `locks/${name}/claims/${id}`, bodyItself, { ttl, queue }),
    renewClaim: (name, id) => send('PUT', `locks/${name}/claims/${id}/heartbeat`, { ...bodyItself, ...orNull }),
    readClaim: (name, id) => send('GET', `locks/${name}/claims/${id}`, { ...bodyItself, ...orNull }),
    releaseClaim: (name, id) => send('DELETE', `locks/${name}/claims/${id}`, { 200: (body) => body.released }),
    revoke: (name) => send('POST', `locks/${name}/revoke`, anySuccess, {}),

    createSession: (lifeSeconds) =>
      send(
        'PUT',
        'session/create',
        { 200: ({ ID }) => ({ id: ID }) },
        { TTL: `${lifeSeconds / 2}s`, LockDelay: '1ms' },
      ),
    renewSession: (id) => send('PUT', `session/renew/${id}`, { 200: () => true, 404: () => false }),
    acquireKey: (key, session) =>
      send('PUT', `kv/${key}?acquire=${session}`, {
        ...bodyItself,
        500: (text) => (String(text).includes('invalid session') ? false : 'unknown'),
      }),
    destroySession: (id) => send('PUT', `session/destroy/${id}`, anySuccess),

    register: (registration) => send('POST', 'services', { 201: bodyItself[200] }, registration),
    heartbeat: ({ name, id }, lease_id) =>
      send('PUT', `services/${name}/${id}/heartbeat`, { ...bodyItself, 204: () => ({}), ...orNull }, { lease_id }),
    resign: ({ name, id }, leader_token) =>
      send('POST', `services/${name}/${id}/resign`, anySuccess, { leader_token, stopped: true }),
    deregister: ({ name, id }, lease_id) => send('DELETE', `services/${name}/${id}`, anySuccess, { lease_id }),
    drain: ({ name, id }) => send('PATCH', `services/${name}/${id}/maintenance`, anySuccess, { draining: true }),

    setDraining: ({ name, id }, draining) =>
      send('PATCH', `services/${name}/${id}/maintenance`, { 200: () => true, 409: () => false }, { draining }),
    drainingOf: (service) =>
      send('GET', `services/${service}/instances`, {
        200: (records: InstanceRecord[]) => records.flatMap(({ id, draining }) => (draining ? [id] : [])),
      }),
  };
}
