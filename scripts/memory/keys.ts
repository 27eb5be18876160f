/** This file fills a member with the keys of Consul's API, and has the requests about them. */
import { maxOperationsPerTransaction, maxValueBytes } from '../../src/shared/replicated/keys/keys.ts';
import { call } from '../../test/harness/rest.ts';
import { jsonRequest, type Topic, times } from './requests.ts';

const largeKeys = 4;

/** The value is sent as a JSON string, whose quotes take two bytes. */
const largeValue = (i: number) => String(i).padEnd(maxValueBytes - 2, 'x');

/**
 * Writes a few values of the greatest size, and then small values until the quota is reached.
 * @returns how many keys the member has accepted
 * @throws Error if the member stops accepting them for another reason than a quota
 */
export async function fillWithKeys(url: string): Promise<number> {
  let [sent, accepted] = [0, 0];
  const write = async () => {
    for (;;) {
      const i = sent++;
      const [key, value] = i < largeKeys ? [`large/${i}`, largeValue(i)] : [`small/${i}`, 'x'];
      const { status, body } = await call(url, 'PUT', `/v1/kv/${key}`, value);
      if (status === 429) return;
      if (status !== 200) throw new Error(`Filling with keys got ${status}: ${JSON.stringify(body)}`);
      accepted++;
    }
  };
  await Promise.all(Array.from({ length: 32 }, write));
  return accepted;
}

const transaction = (step: (i: number) => object, query = '') =>
  jsonRequest(
    'PUT',
    `/v1/txn${query}`,
    times(maxOperationsPerTransaction, (i) => ({ KV: step(i) })),
  );

const encodedValue = Buffer.alloc(maxValueBytes / maxOperationsPerTransaction, 'x').toString('base64');

export const keyTopics: Record<string, Topic> = {
  'key-reads': {
    rest: ({ keyIndex }) =>
      ['large/0', 'large/0?raw', '?recurse', '?keys', `?recurse&index=${keyIndex}`].map((read) =>
        jsonRequest('GET', `/v1/kv/${read}`),
      ),
  },
  'key-writes': {
    rest: () => times(2 * largeKeys, (i) => jsonRequest('PUT', `/v1/kv/large/${i % largeKeys}`, largeValue(i))),
  },
  'key-transactions': {
    rest: () => [
      transaction(() => ({ Verb: 'get-tree', Key: '' })),
      transaction(() => ({ Verb: 'get', Key: 'large/0' })),
      transaction((i) => ({ Verb: 'get-or-empty', Key: `large/${i}` }), '?stale'),
      transaction(() => ({ Verb: 'set', Key: 'large/1', Value: encodedValue })),
    ],
  },
};
