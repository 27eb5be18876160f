/** Random requests for keys and sessions, and the form in which their responses are compared. */

import { sendRaw, transactionOf } from '../../server/api/consul/key-requests.ts';
import type { SimulatedRandom } from '../../simulation/random.ts';

/** Each store counts its own indexes, so a request has this number in place of the current index of its key. */
const current = '987654321';

export interface KeyRequest {
  readonly method: string;
  readonly path: string;
  readonly body?: string;
  readonly key: string;
}

export function randomRequest(random: SimulatedRandom): KeyRequest {
  const key = random.pick(['r', 'r/', 'r/a', 'r/a/1', 'r/a/2', 'rx', 'r/ü', 'r/%', 'r/😀', 'r/\uffee']);
  const path = `kv/${encodeURI(key)}`;
  const body = random.pick(['', 'x', '{']);
  const index = random.pick(['0', '1', current, current]);
  const step = () => ({
    Verb: random.pick('set set cas get get-tree delete delete-cas delete-tree check-index check-not-exists'.split(' ')),
    Key: random.pick([key, key, 'r/a']),
    Value: btoa(body),
    Flags: random.pick([0, 3]),
  });
  const query = (...queries: string[]) => path + random.pick(queries);
  return random.pick<KeyRequest>([
    { key, method: 'PUT', path: query('', '?flags=16210313421097356768', `?cas=${index}`), body },
    { key, method: 'PUT', path: query('', '', '?cas=0&acquire=a'), body },
    // Only reads are compared for these paths, because Manifest refuses the writes that Consul redirects.
    { key, method: 'GET', path: query('//b', '/../b') },
    { key, method: 'GET', path: query('', '?raw', '?recurse', '?recurse&raw', '?keys', '?keys&separator=/') },
    { key, method: 'DELETE', path: query('', '?recurse', `?cas=${index}`, '?cas=1&recurse') },
    { key, method: 'PUT', path: 'txn', body: transactionOf({ ...step(), Key: key, Index: Number(index) }, step()) },
  ]);
}

/** Each store creates its own session ids, so requests name a session by one of these words. */
const sessionNames = ['SESSION0', 'SESSION1', 'SESSION2'];
const endedSession = '00000000-0000-0000-0000-000000000000';

/** Only this key gets plain writes. They reset its `LockIndex` in Consul but not in Manifest, so that field is ignored. */
const overwrittenKey = 'l/b';

export function randomLockRequest(random: SimulatedRandom): KeyRequest {
  const key = random.pick(['l/a', overwrittenKey]);
  const cas = random.pick(['', `?cas=${current}`]);
  const session = random.pick(sessionNames);
  const body = random.pick(['', 'x']);
  const Verb = () => random.pick('lock lock unlock check-session get delete'.split(' '));
  const step = () => ({ Verb: Verb(), Key: key, Value: btoa(body), Session: random.pick([session, 'SESSION0']) });
  const put = (path: string, sent = body) => ({ key, method: 'PUT', path, body: sent });
  const get = (path: string) => ({ key, method: 'GET', path });
  const created = {
    Name: session,
    TTL: random.pick(['1h', '600.0s', '1h', '9s', '25h', 'soon', 15]),
    // Without a lock delay, the responses do not depend on time.
    LockDelay: random.pick([0, '0s']),
    Behavior: random.pick(['', 'release', 'delete', 'delete', 'other']),
    ...random.pick([{}, {}, { Checks: [] }, { NodeChecks: [] }, { Checks: ['absent'] }, { Unknown: 1 }]),
  };
  return random.pick<KeyRequest>([
    ...[1, 2, 3].map(() => put('session/create', JSON.stringify(created))),
    ...['acquire', 'acquire', 'flags=3&acquire', 'release'].map((name) => put(`kv/${key}?${name}=${session}`)),
    put(`session/${random.pick(['renew', 'destroy'])}/${session}`, ''),
    get(random.pick([`session/info/${session}`, 'session/list', 'session/node/absent'])),
    { key, method: 'DELETE', path: `kv/${key}${cas}` },
    { ...put(`kv/${overwrittenKey}${cas}`, String(random.integer(1e9))), key: overwrittenKey },
    put('txn', transactionOf(step(), step())),
    put('txn', transactionOf(step())),
  ]);
}

/** Replaces each index and id by the order of its first appearance, and omits the wording of errors and the names of nodes. */
export function comparableStore(url: string) {
  const seen = new Map<string, number>();
  const rankOf = (index: string) => String(seen.get(index) ?? seen.set(index, seen.size).get(index));
  const ids = new Map<string, string>();
  const withIds = (text: string) => text.replace(/(?<!"Name":")SESSION\d/g, (name) => ids.get(name) ?? endedSession);
  return async ({ method, path, body = '', key }: KeyRequest) => {
    const { text: entry } = await sendRaw(url, 'GET', `kv/${encodeURI(key)}`);
    const index = /"ModifyIndex": ?(\d+)/.exec(entry)?.[1] ?? '2';
    const filled = (text: string) => withIds(text.replace(current, index));
    const response = await sendRaw(url, method, filled(path), filled(body));
    const { status, headers } = response;
    if (path === 'session/create' && status === 200) ids.set(JSON.parse(body).Name, JSON.parse(response.text).ID);
    // Consul sorts sessions by their random ids.
    if (path === 'session/list') return { status, count: JSON.parse(response.text).length };
    // For a step that changes nothing, Consul 1.7.3 reports a ModifyIndex that it does not store. Later reads compare the stored one.
    const reported =
      path === 'txn' ? response.text.replace(/"ModifyIndex": ?\d+/g, '"ModifyIndex":null') : response.text;
    const text = reported
      .replace(/(?<="(?:Create|Modify)Index": ?)\d+/g, rankOf)
      .replace(/[\da-f]{8}-[\da-f-]{27}/g, rankOf)
      .replace(/(?<="Flags": ?)\d+/g, '"$&"');
    if (!headers['content-type']?.includes('json'))
      return { status, to: headers.location, raw: status === 200 && text };
    const json = JSON.parse(text, (name, value) => {
      if (name === 'What' || name === 'Node') return undefined;
      return value?.Key === overwrittenKey ? { ...value, LockIndex: null } : value;
    });
    return { status, json };
  };
}
