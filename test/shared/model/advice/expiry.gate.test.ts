import { expect, test } from 'vitest';
import {
  expiriesOfUsedTokens,
  expiringCertificate,
  tokenFindings,
} from '../../../../src/shared/model/advice/expiry.ts';

const hour = 3_600_000;
const day = 24 * hour;

test.each([
  [365 * day, 30 * day],
  [90 * day, 9 * day],
  [hour, hour / 10],
])('a certificate with a lifetime of %i ms expires soon in its last %i ms', (untilMs, noticeMs) => {
  const at = (nowMs: number) => expiringCertificate([{ fromMs: 0, untilMs }], nowMs);
  expect(at(untilMs - noticeMs - 1)).toBeNull();
  expect(at(untilMs - noticeMs)).toEqual({ position: 1, untilMs, hasExpired: false });
  expect(at(untilMs + 1)).toEqual({ position: 1, untilMs, hasExpired: true });
});

test('a short-lived certificate does not hide its intermediate, which ends later', () => {
  const chain = [
    { fromMs: 0, untilMs: day },
    { fromMs: -1_000 * day, untilMs: 10 * day },
  ];
  expect(expiringCertificate(chain, hour)?.position).toBe(2);
  expect(expiringCertificate(chain, day)?.position).toBe(1);
});

test.each([
  ['is used long before its end', 50, 50, false],
  ['is used shortly before its end', 91, 92, true],
  ['was replaced in time', 80, 95, false],
  ['was never used', null, 95, false],
  ['expired in use', 99, 105, true],
  ['expired in use long ago', 99, 111, false],
])('a token for 100 hours that %s', (_, usedAt, now, isReported) => {
  const token = { createdAtMs: 0, expiresAtMs: 100 * hour, usedAtMs: usedAt && usedAt * hour };
  expect(expiriesOfUsedTokens([token, { ...token, expiresAtMs: null }], now * hour)).toEqual(
    isReported ? [100 * hour] : [],
  );
});

test('expired tokens and tokens that expire soon have one finding each', () => {
  expect(tokenFindings([1_000, 3_000, 4_000], 2_000).map(({ message }) => message.split('. ')[0])).toEqual([
    'A token expired while it was in use, at 1970-01-01T00:00:01.000Z',
    '2 tokens that are in use expire soon, the first at 1970-01-01T00:00:03.000Z',
  ]);
});
