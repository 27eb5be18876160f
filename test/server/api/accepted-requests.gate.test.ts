import { expect, test } from 'vitest';
import { MemoryFiles } from '../../../src/consensus/storage/memory-files.ts';
import type { ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import type { RegistryCapture, SectionName } from '../../../src/state/registry/snapshot.ts';
import { PoolBlocks } from '../../garbage.ts';
import { bytesOf, captureOf, decodeCapture, hashOf, stateOf } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { HandClock } from '../../member/hand-clock.ts';
import { RandomRequests, type Send } from './accepted-requests/random-requests.ts';
import { ServedMember, tickMs } from './accepted-requests/served-member.ts';

/**
 * This command tries other seeds:
 * `REQUEST_SEED=1000 REQUEST_SEEDS=500 npx vitest run test/server/api/accepted-requests.gate.test.ts`.
 */
const firstSeed = Number(process.env.REQUEST_SEED ?? 1);
const seedCount = Number(process.env.REQUEST_SEEDS ?? (isLongRun ? 40 : 2));
const seeds = Array.from({ length: seedCount }, (_, index) => firstSeed + index);

const rounds = 40;
const roundsAfterRestart = 5;
const actionsPerRound = 8;

const maxRosterTextLength = 500;

/** The disk in memory, the connections and the first use of a module keep a few blocks, however many requests come. */
const maxKeptBlocks = 8;

/** The heap of an empty state, and the noise of a measurement. */
const slackBytes = 500_000;

/** The rosters age with the wall clock, for days. To let so much time pass tick by tick would take too long. */
class JumpingClock extends HandClock {
  aheadMs = 0;

  override wallMs(): number {
    return super.wallMs() + this.aheadMs;
  }
}

const shares = new Map<string, { sent: number; accepted: number; refusal: string }>();

function sender(served: ServedMember, trace: string[], pool: PoolBlocks): Send {
  return async (kind, request) => {
    const { status, text } = await served.send(request);
    const line = `${request.method} ${request.path} ${JSON.stringify(request.body) ?? ''}`;
    trace.push(`${status} ${line.replace(/(.)\1{20,}/gu, (run, character) => `${character}{${run.length}}`)}`);
    pool.endOf(`${kind}: ${request.path.slice(0, 80)}`);
    const share = shares.get(kind) ?? { sent: 0, accepted: 0, refusal: '' };
    shares.set(kind, share);
    share.sent++;
    if (status >= 300) {
      share.refusal = `${status} ${text.slice(0, 300)}`;
      return null;
    }
    share.accepted++;
    return text.startsWith('{') ? JSON.parse(text) : {};
  };
}

/** Returns sections of a snapshot with one character for each escape of JSON, as the heap has them. */
function textOf(capture: RegistryCapture, ...names: readonly SectionName[]): string {
  const lines = names.flatMap((name): readonly unknown[] => capture[name]).map((item) => JSON.stringify(item));
  return lines.join('').replace(/\\(u....|.)/g, '.');
}

function checkSnapshot(state: ProjectedState): void {
  const capture = captureOf(state);
  const bytes = bytesOf(capture);
  const hash = hashOf(state);
  for (const origin of ['own', undefined] as const) {
    const restored = stateOf(decodeCapture(bytes, 65_536, origin));
    expect(hashOf(restored), `the hash after a load as ${origin ?? 'foreign'}`).toBe(hash);
    // The hash omits the rosters, because members of different releases may differ in them.
    expect(captureOf(restored).rosters, 'the rosters after a load').toEqual(capture.rosters);
    expect(restored.storedBytes).toBe(state.storedBytes);
  }
  const { requests, tombstones, rosters } = state.rememberedBytes;
  expect(textOf(capture, 'requests').length, 'the remembered requests').toBeLessThanOrEqual(requests);
  expect(textOf(capture, 'tombstones', 'departures').length, 'the tombstones').toBeLessThanOrEqual(tombstones);
  // The quota of the listed instances covers what the rosters know about them.
  expect(textOf(capture, 'rosters').length, 'the rosters').toBeLessThanOrEqual(rosters + state.storedBytes);
  // The limit of the rosters is too high for this test to reach. It holds many departures only because their texts are short.
  const texts = textOf(capture, 'rosters').split('"');
  const longest = texts.reduce((most, { length }) => Math.max(most, length), 0);
  expect(longest, 'the longest text of the rosters').toBeLessThanOrEqual(maxRosterTextLength);
}

function estimateOf(state: ProjectedState): number {
  const remembered = Object.values(state.rememberedBytes).reduce((sum, bytes) => sum + bytes);
  // These parts have a limit in number, or a quota that is not part of the state.
  const others = [
    'tokens',
    'tokenChanges',
    'nodeInvitations',
    'audit',
    'clusterEvents',
    'sources',
    'leases',
    'keyDeletions',
  ] as const;
  return state.storedBytes + state.keys.used.bytes + remembered + 4 * textOf(captureOf(state), ...others).length;
}

test.each(seeds)(
  'no accepted request spoils a snapshot, stops the member or escapes the estimate, under seed %i',
  async (seed) => {
    const clock = new JumpingClock();
    const files = new MemoryFiles();
    const served = new ServedMember(clock);
    const trace: string[] = [];
    const pool = new PoolBlocks();
    const listed = () =>
      Array.from(captureOf(served.state).instances, ({ registration: { name, id }, leaseId }) => ({
        name,
        id,
        lease_id: leaseId,
      }));
    const requests = new RandomRequests(seed, sender(served, trace, pool), listed);
    const { values } = requests;
    /** Starts the member, sends requests and stops it. @returns the estimated memory of its state */
    const live = async (count: number) => {
      await served.start(files);
      for (let round = 0; round < count; round++) {
        for (let action = 0; action < actionsPerRound; action++) await requests.next();
        const jumpMs = values.maybe(10, -3_600_000, 600_000, 3_600_000, 86_400_000, 8 * 86_400_000) ?? 0;
        const passMs = values.pick([0, 0, 100, 1_000, 3_000, 10_000, values.pick([5_000, 70_000])]);
        trace.push(`The wall clock jumps by ${jumpMs} ms, and then ${passMs} ms pass.`);
        clock.aheadMs += jumpMs;
        await clock.pass(passMs, tickMs);
        expect(served.errors).toEqual([]);
        await clock.until(() => !served.state.isApplying, 'the end of an entry');
        checkSnapshot(served.state);
      }
      const kept = await pool.kept();
      expect(kept.length, `the kept blocks of the buffer pool:\n${kept.join('\n')}\n`).toBeLessThanOrEqual(
        maxKeptBlocks,
      );
      await served.stop();
      expect(served.errors).toEqual([]);
      return estimateOf(served.state);
    };
    try {
      const estimate = await live(rounds);
      await clock.pass(60_000, 10_000);
      const measured = await served.measureState();
      expect(measured, 'the memory of the state').toBeLessThan(1.2 * estimate + slackBytes);
      await live(roundsAfterRestart);
    } catch (error) {
      console.error(`The last requests under seed ${seed}:\n${trace.slice(-40).join('\n')}`);
      throw error;
    } finally {
      await served.stop();
    }
  },
);

test('the member has accepted a large share of each kind of request', () => {
  expect(shares.size).toBeGreaterThan(25);
  expect([...shares].filter(([, { sent, accepted }]) => accepted < Math.floor(sent / 4))).toEqual([]);
});
