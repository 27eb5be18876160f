import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { HeldMemory } from '../../../../src/server/api/admission/held-memory.ts';
import { arrivalOf, paceParsing, paceRequests } from '../../../../src/server/api/http/arriving-requests.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { slowIterations } from '../slow-iterations.ts';
import { Conversation } from './conversation.ts';

/** Requests that began in the current turn of the event loop, and the most in one turn. */
let begun = 0;
let most = 0;
let endSlowIterations: () => void;

const server = createServer((_request, response) => {
  most = Math.max(most, ++begun);
  response.end('x');
});

beforeEach(async () => {
  paceRequests(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  endSlowIterations = slowIterations(() => {
    begun = 0;
  });
});

afterEach(() => {
  endSlowIterations();
  vi.restoreAllMocks();
  server.close();
});

test('requests that arrive in one packet begin in different turns, and get their responses in order', async () => {
  const conversation = await Conversation.with(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const request = (more: string) => `GET / HTTP/1.1\r\nHost: localhost\r\n${more}\r\n`;
  conversation.say(request('').repeat(4) + request('Connection: close\r\n'));
  await conversation.untilOver();
  expect(conversation.statuses).toEqual([200, 200, 200, 200, 200]);
  expect(most).toBe(1);
});

test('packets that arrive together are parsed in different turns', async () => {
  const memory = new HeldMemory(1_000_000);
  const parsed = new Set<IncomingMessage>();
  let mostParsed = 0;
  let received = 0;
  const parsing = createServer((request, response) => {
    received++;
    const count = () => {
      mostParsed = Math.max(mostParsed, parsed.add(request).size);
    };
    request.on('data', count).on('end', () => response.end('x'));
  });
  paceParsing(parsing, memory);
  await new Promise<void>((resolve) => parsing.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(parsing.address() as AddressInfo).port}`;
  const conversations = await Promise.all(Array.from({ length: 5 }, () => Conversation.with(url)));
  for (const conversation of conversations) {
    conversation.say('POST / HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n');
  }
  await waitFor(() => received === 5 || undefined, { what: 'the headers of all requests' });
  const endCounting = slowIterations(() => parsed.clear());
  for (const conversation of conversations) conversation.say(`${'1\r\n \r\n'.repeat(100)}0\r\n\r\n`);
  await Promise.all(conversations.map((conversation) => conversation.untilOver()));
  endCounting();
  expect(conversations.map(({ statuses }) => statuses)).toEqual(Array(5).fill([200]));
  expect(mostParsed).toBe(1);
  expect(memory.bytes).toBe(0);
  parsing.close();
});

test('a request whose packet waited for its turn arrived when the packet was read', async () => {
  const agesMs: number[] = [];
  const parsing = createServer((request, response) => {
    const arrivedMs = arrivalOf(request);
    agesMs.push(performance.now() - arrivedMs);
    response.end('x');
  });
  let accepted = 0;
  parsing.on('connection', () => accepted++);
  paceParsing(parsing, new HeldMemory(1_000_000));
  await new Promise<void>((resolve) => parsing.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(parsing.address() as AddressInfo).port}`;
  const conversations = await Promise.all(Array.from({ length: 5 }, () => Conversation.with(url)));
  await waitFor(() => accepted === 5 || undefined, { what: 'all connections' });
  for (const conversation of conversations)
    conversation.say('GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n');
  await Promise.all(conversations.map((conversation) => conversation.untilOver()));
  // Each look at the clock takes 10 ms.
  expect(Math.max(...agesMs)).toBeGreaterThan(10);
  parsing.close();
});
