import { describe, expect, test } from 'vitest';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import type { RegistryLimits } from '../../../src/state/registry/memories.ts';
import { bytesOf, captureOf, hashOf, stateOf, throughSnapshot } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { RandomLog } from './random-commands.ts';

/** Small, so that thousands of commands make the memories forget again and again. */
const limits: RegistryLimits = { tombstoneMs: 20_000, tombstoneMax: 12, requestMemoryMs: 8_000, requestMemoryMax: 15 };

const seeds = isLongRun ? [1, 2, 3, 4] : [1, 2];
const entries = 1_200;

describe.each(seeds)('with seed %i', (seed) => {
  const log = new RandomLog(seed);
  const data: Uint8Array[] = [];
  const first = emptyState(limits);
  const hashes: string[] = [];
  const outcomes: string[] = [];
  for (let index = 1; index <= entries; index++) {
    const bytes = log.next(first);
    data.push(bytes);
    outcomes.push(JSON.stringify(first.apply(index, bytes)));
    hashes.push(hashOf(first));
  }

  test('a second member is in the same state after every single entry, and gave the same results', () => {
    const second = emptyState(limits);
    data.forEach((bytes, position) => {
      expect(JSON.stringify(second.apply(position + 1, bytes))).toBe(outcomes[position]);
      expect(hashOf(second)).toBe(hashes[position]);
    });
    expect(bytesOf(captureOf(second)).equals(bytesOf(captureOf(first)))).toBe(true);
  });

  test('a snapshot at any point and the rest of the log give the same states and results as the whole log', () => {
    const whole = emptyState(limits);
    for (let at = 0; at < entries; at += 1 + log.random.integer(150)) {
      while (whole.appliedIndex < at) whole.apply(whole.appliedIndex + 1, data[whole.appliedIndex] ?? new Uint8Array());
      const restored = throughSnapshot(whole, limits);
      expect(hashOf(restored)).toBe(hashOf(whole));
      data.slice(at).forEach((bytes, offset) => {
        const outcome = restored.apply(at + offset + 1, bytes);
        if (offset < 100) expect(JSON.stringify(outcome)).toBe(outcomes[at + offset]);
      });
      expect(hashOf(restored)).toBe(hashes.at(-1));
      expect(restored.catalog.counts()).toEqual(first.catalog.counts());
    }
  });

  test('the sequence was worth it: every kind of outcome came up', () => {
    const all = outcomes.join('\n');
    for (const sign of [
      '"created":true',
      '"created":false',
      '"type":"deregistered"',
      'dependency_not_found',
      'lease_mismatch',
      'service_not_found',
      '"type":"expired"',
      '"status":"unhealthy"',
      '"status":"unknown"',
      'null,{"status":"up"',
      '"permanent":true',
      '"status":"critical"',
      '"type":"check-set"',
      '"reason":',
      '"outcome":"done"',
      '"outcome":"exists"',
    ]) {
      expect(all).toContain(sign);
    }
  });

  test('revisions are dense, lease ids are never given twice, and the lease clock never goes back', () => {
    const state = emptyState(limits);
    let revision = 0;
    const leases = new Set<number>();
    data.forEach((bytes, position) => {
      const { leaseMs } = state.position;
      for (const event of state.apply(position + 1, bytes).events) {
        expect(event.revision).toBe(++revision);
        if (event.previous?.leaseId === event.instance.leaseId) continue;
        expect(leases.has(event.instance.leaseId)).toBe(false);
        leases.add(event.instance.leaseId);
      }
      expect(state.position.revision).toBe(revision);
      expect(state.position.leaseMs).toBeGreaterThanOrEqual(leaseMs);
    });
  });

  test('a capture shows the state at its moment, however the state goes on', () => {
    const state = emptyState(limits);
    for (let index = 1; index <= 700; index++) state.apply(index, data[index - 1] ?? new Uint8Array());
    const capture = captureOf(state);
    for (let index = 701; index <= data.length; index++) state.apply(index, data[index - 1] ?? new Uint8Array());
    expect(hashOf(state)).not.toBe(hashes[699]);
    expect(bytesOf(capture).equals(bytesOf(captureOf(stateOf(capture, limits))))).toBe(true);
    expect(hashOf(stateOf(capture, limits))).toBe(hashes[699]);
  });
});

test('states that differ in anything that is remembered have different hashes', () => {
  const log = new RandomLog(99);
  const state = emptyState(limits);
  for (let index = 1; index <= 200; index++) state.apply(index, log.next(state));
  const capture = captureOf(state);
  const [instance] = capture.instances;
  const [tombstone] = capture.tombstones;
  const [request] = capture.requests;
  if (!instance || !tombstone || !request) throw new Error('The sequence left something out.');
  const others = [
    { ...capture, header: { ...capture.header, leaseMs: capture.header.leaseMs + 1 } },
    { ...capture, header: { ...capture.header, nextLeaseId: capture.header.nextLeaseId + 1 } },
    { ...capture, instances: [{ ...instance, leaseRenewedAtMs: 7 }, ...[...capture.instances].slice(1)] },
    { ...capture, tombstones: [{ ...tombstone, cause: tombstone.cause === 'expired' ? 'deregistered' : 'expired' }] },
    {
      ...capture,
      requests: [
        { requestId: 'another', atLeaseMs: request.atLeaseMs, result: request.result },
        ...capture.requests.slice(1),
      ],
    },
  ] as const;
  const hashes = others.map((other) => hashOf(stateOf(other, limits)));
  expect(new Set([hashOf(state), ...hashes]).size).toBe(others.length + 1);
});
