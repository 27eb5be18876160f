import { expect, test } from 'vitest';
import { Budget, budgetSizes, type CallLane, type Ticket } from '../../../../src/server/api/admission/budget.ts';
import { seededRandom } from '../../../consensus/raft/harness/random.ts';

const lanes = ['heartbeat', 'monitoring', 'request', 'watch'] as const;
const ownBytes = { heartbeat: 6 * 1024, monitoring: 8 * 1024, request: 8 * 1024, watch: 14 * 1024 };
const [places, placeBytes] = [20, 20_000];
const totalBytes = places * placeBytes;

interface Share {
  readonly client: string;
  bytes: number;
}

const sumOf = (shares: readonly Share[]) => shares.reduce((sum, { bytes }) => sum + bytes, 0);
const heldBy = (shares: readonly Share[], client: string) => sumOf(shares.filter((each) => each.client === client));

/** No client gets more than is left for all others. */
const fits = (shares: readonly Share[], client: string, bytes: number) =>
  heldBy(shares, client) + bytes <= totalBytes - sumOf(shares);

const counted = (bytes: number) => Math.max(placeBytes, Math.min(bytes, totalBytes / 4));

interface OpenCall extends Share {
  readonly lane: CallLane;
  readonly ticket: Ticket;
  askedBytes: number;
}

function codeOf(work: () => void): unknown {
  try {
    work();
    return 'accepted';
  } catch (error) {
    return (error as { code?: string }).code;
  }
}

test.each([1, 2, 3, 4, 5])('calls and long responses get room as in a model, with the seed %i', async (seed) => {
  const random = seededRandom(seed);
  const size = { places, bytes: totalBytes };
  const sizes = { heartbeat: size, monitoring: size, request: size, watch: size, responseBytes: totalBytes };
  const budget = new Budget(sizes);
  const someBytes = () => random([100, 30_000, 2 * totalBytes][random(3)] as number);
  const takeOne = <T>(all: T[]) => all.splice(random(all.length || 1), 1)[0];
  const calls: OpenCall[] = [];
  const building: (Share & { end(): void })[] = [];
  const waiting: Share[] = [];
  const seen = new Set<string>();

  const hasRoom = (lane: CallLane, client: string, bytes: number) => {
    const others = calls.filter((each) => each.lane === lane);
    return bytes === 0 || fits(others, client, bytes) || (lane === 'monitoring' && heldBy(others, client) === 0);
  };

  const enter = (client: string) => {
    const lane = lanes[random(lanes.length)] as CallLane;
    const headBytes = someBytes();
    const askedBytes = ownBytes[lane] + headBytes;
    const isFitting = hasRoom(lane, client, counted(askedBytes));
    const code = codeOf(() => {
      const ticket = budget.enter(lane, client, headBytes);
      // A heartbeat goes on without a place.
      if (ticket.overLimit) ticket.close();
      if (ticket.overLimit) throw { code: 'over the limit' };
      calls.push({ lane, client, ticket, askedBytes, bytes: counted(askedBytes) });
    });
    const refusals: Record<string, string> = { heartbeat: 'over the limit', watch: 'rate_limit_exceeded' };
    expect(code).toBe(isFitting ? 'accepted' : (refusals[lane] ?? 'service_unavailable'));
    seen.add(`${lane} ${isFitting}`);
  };

  const keep = () => {
    const call = calls[random(calls.length || 1)];
    if (!call || call.ticket.overLimit) return;
    const [bytes, isKept] = [someBytes(), random(2) === 0];
    const isFitting = hasRoom(call.lane, call.client, counted(call.askedBytes + bytes) - call.bytes);
    const code = codeOf(() => {
      const giveBack = call.ticket.keep(bytes);
      if (!isKept) giveBack();
      if (call.ticket.overLimit) throw call.ticket.overLimit;
    });
    expect(code).toBe(isFitting ? 'accepted' : 'service_unavailable');
    if (isFitting && isKept) call.askedBytes += bytes;
    call.bytes = counted(call.askedBytes);
    seen.add(`keep ${isFitting}`);
  };

  const close = () => {
    const ticket = takeOne(calls)?.ticket;
    ticket?.close();
    // Neither changes anything.
    ticket?.keep(someBytes());
    ticket?.close();
  };

  const respond = (client: string) => {
    const response = { client, bytes: budget.responses.countedOf(someBytes()) };
    waiting.push(response);
    void Promise.resolve(budget.responses.begin(client, response.bytes)).then((end) => {
      building.push({ ...response, end });
      begun.push(response);
    });
  };
  const begun: Share[] = [];
  const firstOf = (client: string) => waiting.find((each) => each.client === client) as Share;

  const steps = [enter, enter, enter, keep, close, close, respond, () => takeOne(building)?.end()];
  for (let step = 0; step < 3_000; step++) {
    steps[random(steps.length)]?.(`client-${random(1 + random(8))}`);
    const before = [...building];
    await null;
    for (const response of begun.splice(0)) {
      expect(firstOf(response.client)).toBe(response);
      expect(fits(before, response.client, response.bytes)).toBe(true);
      before.push({ ...response, end() {} });
      waiting.splice(waiting.indexOf(response), 1);
    }
    expect(waiting.some(({ client }) => fits(building, client, firstOf(client).bytes))).toBe(false);
    seen.add(`waiting ${waiting.length > 0}`);
  }
  expect(seen.size).toBe(2 * (lanes.length + 2));
});

test.each([64, 128, 512, 4_096, 65_536])('the shares of clients add up to less than a heap of %i MiB', (mebibytes) => {
  const heapBytes = mebibytes * 2 ** 20;
  const all = Object.values(budgetSizes(heapBytes)).map((size) => (typeof size === 'number' ? size : size.bytes));
  expect(all.reduce((sum, bytes) => sum + bytes)).toBeLessThan(heapBytes);
});

test('a heap of 512 MiB has room for all 10,000 watches', () => {
  const budget = new Budget(budgetSizes(512 * 2 ** 20));
  for (let client = 1; client < 10_000; client++) budget.enter('watch', String(client), 1_024);
  expect(budget.enter('watch', 'last', 1_024).lane).toBe('watch');
  expect(() => budget.enter('watch', 'one more', 1_024)).toThrow('cannot accept further watches');
});
