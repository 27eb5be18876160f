import { expect, test } from 'vitest';
import { defaultRegistryLimits, RequestMemory } from '../../../src/state/registry/memories.ts';
import {
  checkRequest,
  parseRequestLine,
  type RememberedRequest,
  takeUnparsedRequests,
  textOfRequest,
} from '../../../src/state/registry/request-lines.ts';

function unparsedRequestIn(line: string): RememberedRequest {
  const taken: RememberedRequest[] = [];
  takeUnparsedRequests(Buffer.from(`{}\n${line}\n`), 3, taken, 1);
  return taken[0] ?? parseRequestLine(line);
}

const request = (requestId: string, atLeaseMs: number): RememberedRequest => ({
  requestId,
  atLeaseMs,
  result:
    atLeaseMs % 2
      ? { type: 'done' }
      : { type: 'refused', code: 'lease_mismatch', details: { current_lease_id: atLeaseMs } },
});

test('requests keep their results and their lines through compression and a snapshot', () => {
  const endings = ['', '"', '\n', 'é😀', '\ud800'];
  const requests = Array.from({ length: 1_000 }, (_, at) => request(`${at}${endings[at % endings.length]}`, at));
  const [memory, restored] = [new RequestMemory(defaultRegistryLimits), new RequestMemory(defaultRegistryLimits)];
  for (const each of requests) memory.remember(each);
  for (const each of memory.all()) restored.remember(unparsedRequestIn(textOfRequest(each)));
  for (const kept of [memory, restored]) {
    expect(kept.all().map(textOfRequest)).toEqual(requests.map((each) => JSON.stringify(each)));
    expect(requests.map(({ requestId }) => kept.find(requestId))).toEqual(requests.map(({ result }) => result));
    expect(() => kept.all().forEach(checkRequest)).not.toThrow();
  }
});

test('requests whose ids have the same hash stay apart', () => {
  // These two words are a known collision of FNV-1a.
  const [first, second, again] = [request('costarring', 0), request('liquid', 2), request('liquid', 4)];
  const memory = new RequestMemory({ ...defaultRegistryLimits, requestMemoryMs: 2 });
  const results = () => [memory.find('costarring'), memory.find('liquid')];
  memory.remember(first);
  expect(results()).toEqual([first.result, undefined]);
  memory.remember(second);
  expect(results()).toEqual([first.result, second.result]);
  memory.forget(4);
  expect(results()).toEqual([undefined, second.result]);
  memory.remember(again);
  expect(memory.all().map(textOfRequest)).toEqual([JSON.stringify(again)]);
});

test.each([
  ['"registered"}}', 'is incomplete'],
  ['"done"}', 'SyntaxError'],
  ['"done"},"requestId":"other"}', 'two ids'],
])('the complete check refuses a line that ends with %s', (end, message) => {
  const unparsed = unparsedRequestIn(`{"requestId":"r","atLeaseMs":1,"result":{"type":${end}`);
  expect(() => checkRequest(unparsed)).toThrow(message);
});
