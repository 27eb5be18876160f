import { expect, test } from 'vitest';
import { CallReportStore } from '../../../src/projections/history/call-report-store.ts';
import { type CallReport, isAlarming } from '../../../src/shared/model/causes/call-reports.ts';
import { heapUsed } from '../../garbage.ts';
import { isLongRun } from '../../long-run.ts';

function report(id: string, failures = 10, name = 'shop', lease_id = 1): CallReport {
  return {
    caller: { name, id },
    instances: [{ name: 'billing', id: 'b-1', lease_id, calls: 10, failures, failure: failures ? '503' : undefined }],
  };
}

const alarms = (record: CallReportStore, nowMs: number) =>
  record.about('billing').filter((each) => isAlarming(each, nowMs)).length;

test('members agree on 2,000 callers that change their member with each report', () => {
  const members = [0, 1, 2].map(() => new CallReportStore());
  for (const [round, [failures, expected]] of [
    [10, 0],
    [10, 2_000],
    [0, 0],
    [10, 0],
  ].entries()) {
    const nowMs = round * 10_000;
    for (let i = 0; i < 2_000; i++) members[round % 3]?.add(report(`shop-${i}`, failures), `10.0.0.${i % 200}`, nowMs);
    for (let ms = nowMs; ms < nowMs + 10_000; ms += 1_000) {
      for (const member of members) {
        const news = member.takeGossip(ms);
        for (const other of members.filter((each) => each !== member)) other.heard(news, ms);
      }
    }
    expect(members.map((member) => alarms(member, nowMs))).toEqual([expected, expected, expected]);
  }
});

test.runIf(isLongRun)('a full record with the longest texts takes at most the 16 MB that the manual states', () => {
  const records = [new CallReportStore()];
  const text = (n: number, length: number) => Buffer.from(`${n}`.padEnd(length, 'x')).toString();
  for (let n = 0; n < 8_000; n++) {
    const calls = {
      name: text(n, 64),
      id: text(n, 128),
      lease_id: 2 ** 50,
      calls: 1,
      failures: 1,
      failure: '503',
    } as const;
    const caller = { name: text(n, 64), id: text(n, 128), environment: 'development' } as const;
    records[0]?.add({ caller, instances: [calls] }, text(n, 64), 2e12, { client: text(n, 64), sender: text(n, 64) });
  }
  const before = heapUsed();
  records.pop();
  expect(before - heapUsed()).toBeLessThan(16e6);
});

test('a late call report from a member with a wrong clock completes an alarm', () => {
  const [one, other] = [new CallReportStore(), new CallReportStore()];
  one.add(report('a'), 'x', 60_000);
  other.add(report('a'), 'x', 10_000);
  other.heard(one.takeGossip(71_000), 11_000, 60_000);
  expect(other.about('billing')).toMatchObject([{ sinceMs: 0, atMs: 10_000 }]);
});

test.each([
  ['a pause', 30_000, 1],
  ['a new lease', 10_000, 2],
])('reports are not successive after %s', (_, nowMs, lease) => {
  const record = new CallReportStore();
  record.add(report('a'), 'x', 0);
  record.add(report('a', 10, 'shop', lease), 'x', nowMs);
  expect(alarms(record, nowMs)).toBe(0);
});

test('the last failure stays for an hour after calls work again', () => {
  const record = new CallReportStore();
  record.add(report('a'), 'x', 0);
  record.add(report('a', 0), 'x', 10_000);
  record.takeGossip(3_500_000);
  expect(record.from({ name: 'shop', id: 'a' })).toMatchObject([{ failures: 10, atMs: 0 }]);
  record.takeGossip(3_600_000);
  expect([...record.services()]).toEqual([]);
});

test.each([
  ['another address', (i: number) => ({ client: 'other', sender: `${i}`, name: `s-${i}` })],
  ['the same gateway', (i: number) => ({ client: 'x', sender: 'other', name: `s-${i}` })],
  ['the same host', () => ({ client: 'x', sender: '', name: 'other' })],
])('invented ids from %s displace no other caller', (_, senderOf) => {
  const record = new CallReportStore();
  record.add(report('a', 1), 'x', 0);
  for (let i = 0; i < 9_000; i++) record.add(report(`i-${i}`, 10, senderOf(i).name), 'x', 1, senderOf(i));
  expect(record.about('billing').length).toBeLessThanOrEqual(8_000);
  expect(record.from({ name: 'shop', id: 'a' })).toHaveLength(1);
  expect(record.takeGossip(2).map(({ callerId }) => callerId)).toContain('a');
});

test('a new alarm is passed on first', () => {
  const record = new CallReportStore();
  for (let i = 0; i < 2_000; i++) record.add(report(`i-${i}`), 'x', 0);
  record.add(report('i-1999'), 'x', 10_000);
  expect(record.takeGossip(10_000)[0]?.callerId).toBe('i-1999');
});

test('other members learn of a shortage of the caller, also beside an earlier failure', () => {
  const [one, other] = [new CallReportStore(), new CallReportStore()];
  const { caller, instances } = report('a', 0);
  const unsent = { unsent: 9, shortage: 'ports' } as const;
  one.add(report('a'), 'x', 0);
  one.add({ caller, instances: instances.map((each) => ({ ...each, calls: 0, ...unsent })) }, 'x', 10_000);
  other.heard(one.takeGossip(10_000), 10_000);
  expect(other.about('billing')).toMatchObject([{ ...unsent, reportedMs: 10_000, atMs: 0 }]);
});

test('a period counts repeated gossip once, and is forgotten after an hour without failures', () => {
  const [one, other] = [new CallReportStore(), new CallReportStore()];
  for (const nowMs of [0, 10_000]) {
    one.add(report('a'), 'x', nowMs);
    for (let i = 0; i < 3; i++) other.heard(one.takeGossip(nowMs), nowMs);
  }
  expect(other.periodsOf('billing', 'instance')).toMatchObject([{ sinceMs: 0, atMs: 10_000, failures: 20 }]);
  other.takeGossip(3_620_000);
  expect(other.periodsOf('billing', 'instance')).toEqual([]);
});

test('the periods of invented callers take a bounded room', () => {
  const record = new CallReportStore();
  for (let i = 0; i < 500; i++) record.add(report('a', 10, `caller-${i}`), 'x', i);
  expect(record.periodsOf('billing', 'service')).toHaveLength(200);
});
