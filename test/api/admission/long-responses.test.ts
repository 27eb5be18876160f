import { expect, test } from 'vitest';
import { LongResponses, ResponseRoom } from '../../../src/api/long-responses.ts';

const turn = () => new Promise((resolve) => setImmediate(resolve));

test('a client that waits does not delay another one, and goes on when its responses are built', async () => {
  const responses = new LongResponses(1_000_000);
  const begun: string[] = [];
  const begin = (client: string) => {
    const room = new ResponseRoom(client, responses);
    void room.reserve(250_000).then(() => begun.push(client));
    return room;
  };
  const rooms = Array.from({ length: 5 }, () => begin('a'));
  begin('b');
  await turn();
  expect(begun).toEqual(['a', 'a', 'b']);
  rooms[0]?.release();
  rooms[1]?.release();
  await turn();
  expect(begun).toEqual(['a', 'a', 'b', 'a', 'a']);
});

test('a response whose client went away while it waited takes no memory', async () => {
  const responses = new LongResponses(1_000_000);
  const rooms = Array.from({ length: 4 }, () => new ResponseRoom('a', responses));
  const reserved = rooms.map((room) => room.reserve(250_000));
  for (const room of rooms) room.release();
  await Promise.all(reserved);
  const next = new ResponseRoom('a', responses);
  await expect(next.reserve(250_000)).resolves.not.toThrow();
});
