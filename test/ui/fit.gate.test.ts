import { expect, test } from 'vitest';
import type { SearchHit } from '../../src/shared/model/overview.ts';
import { alternativeTo, certainHit, fitOf } from '../../src/ui/parts/frame/fit.ts';

const url = 'http://10.0.0.2:8080/orders/7?full=1';

test.each([
  ['bill', 'billing-1', 'my-BILLING'],
  ['10.0.0.1', '10.0.0.1', 'http://10.0.0.1:9000', 'grpc://10.0.0.1'],
  ['http://10.0.0.2:80', 'http://10.0.0.2:80', 'http://10.0.0.2:80/orders'],
  [url, 'http://10.0.0.2:8080', 'http://10.0.0.2:8080/', '10.0.0.2:8080/orders', url],
  ['1', 'job-11-1'],
  ['Order history', 'order-history-1', 'order history'],
])('%s fits what contains it, and addresses that it begins with', (text, ...matches) => {
  for (const match of matches) expect(fitOf(match, text), match).toBeGreaterThan(0);
});

test.each([
  ['job-1', 'job-10'],
  ['10.0.0.1', 'http://10.0.0.10:9000'],
  ['10.0.0.1', 'http://110.0.0.1:9000'],
  ['2.4', '2.40.0'],
  [url, 'http://10.0.0.2:8080/billing'],
  [url, 'http://10.0.0.2:80'],
  [url, 'http://10.0.0.2:8080/order'],
])('%s is not %s', (text, match) => {
  expect(fitOf(match, text)).toBe(0);
});

test('the longest address that a URL begins with fits best', () => {
  expect(fitOf('http://10.0.0.2:8080/orders', url)).toBeGreaterThan(fitOf('http://10.0.0.2:8080', url));
});

test('a URL with a path has a host to search for, and words can be a name with hyphens', () => {
  expect(alternativeTo(url)).toBe('10.0.0.2:8080');
  expect(alternativeTo('order  history')).toBe('order-history');
  for (const text of ['http://10.0.0.2:8080', 'billing', '10.0.0.2/orders']) expect(alternativeTo(text)).toBe(null);
});

test('a version can be written like a Git tag', () => {
  expect(alternativeTo('v1.10.0')).toBe('1.10.0');
  expect(fitOf('1.10.0', 'v1.10.0')).toBeGreaterThan(0);
  expect(fitOf('1.10.0', 'v1.1')).toBe(0);
  expect(fitOf('http://api/v1.10', 'v1.10')).toBeGreaterThan(0);
  expect(alternativeTo('v2-gateway')).toBe(null);
});

test.each([
  ['gate', ['service gateway', 'instance gateway-1', 'instance gateway-2'], 'gateway'],
  ['job-1', ['instance job-1', 'instance job-12'], 'job-1'],
  ['job-1', ['instance job-12'], undefined],
  ['bill', ['service billing', 'service billing-history'], undefined],
  ['bill', [], undefined],
])('Enter opens a hit for %s that nobody has seen only if it is certain: %j', (text, found, opened) => {
  const hits = found.map((hit) => {
    const [kind = '', title = ''] = hit.split(' ');
    return { kind: kind as SearchHit['kind'], title, fit: fitOf(title, text) };
  });
  expect(certainHit(hits, text)?.title).toBe(opened);
});
