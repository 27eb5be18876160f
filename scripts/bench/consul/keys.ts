import { tmpdir } from 'node:os';
import { call } from '../../../test/harness/rest.ts';
import type { RestRequest } from '../load/load.ts';
import { fillText } from '../load/template.ts';
import { runWrk } from '../load/wrk.ts';
import type { Rate } from './rates.ts';
import { host, type Servers } from './servers.ts';

const keys = 1_000;

/** The number of requests that are open at each server at any time. */
const inFlight = 16;

/** The last three digits of a request's number select the key, and all its digits are in the value of 100 bytes. */
const keyPath = '/v1/kv/bench/###';
const value = '############'.padEnd(100, 'x');

/** Each run of writes has numbers of its own, because both systems do less work if a key keeps its value. */
const numbersPerRun = 100_000_000;
let runs = 0;

export async function createKeys({ httpPorts }: Servers): Promise<void> {
  for (let first = 0; first < keys; first += 50) {
    const operations = Array.from({ length: 50 }, (_, i) => ({
      KV: { Verb: 'set', Key: fillText('bench/###', first + i), Value: btoa(fillText(value, first + i)) },
    }));
    const { status, body } = await call(`http://${host}:${httpPorts[0]}`, 'PUT', '/v1/txn', operations);
    if (status !== 200) throw new Error(`A transaction got the status ${status}: ${JSON.stringify(body)}`);
  }
}

/** @throws Error if a read fails or finds no key */
export function readKeys(servers: Servers, seconds: number): Promise<Rate> {
  return load(servers, seconds, { kind: 'rest', method: 'GET', path: keyPath, body: null });
}

/** @throws Error if a write fails, or if the index of the keys shows fewer writes than were acknowledged */
export async function writeKeys(servers: Servers, seconds: number): Promise<Rate> {
  const before = await indexOfKeys(servers);
  const rate = await load(servers, seconds, { kind: 'rest', method: 'PUT', path: keyPath, body: value });
  const grown = (await indexOfKeys(servers)) - before;
  if (grown < rate.operations) throw new Error(`${rate.operations} writes moved the index of the keys by ${grown}.`);
  return rate;
}

async function indexOfKeys({ httpPorts }: Servers): Promise<number> {
  const { headers } = await call(`http://${host}:${httpPorts[0]}`, 'GET', '/v1/kv/bench/?keys&consistent');
  return Number(headers['x-consul-index']);
}

async function load({ httpPorts }: Servers, seconds: number, request: RestRequest): Promise<Rate> {
  const plan = {
    targets: httpPorts.map((port) => `${host}:${port}`),
    request,
    inFlight: inFlight * httpPorts.length,
    durationMs: seconds * 1_000,
    numbers: { first: ++runs * numbersPerRun, count: numbersPerRun },
  };
  const result = await runWrk(plan, tmpdir());
  if (result.firstFailure) throw new Error(`${request.method} of keys failed: ${result.firstFailure}`);
  return result;
}
