/** The guard of drains decides by `PackedRegistration.consulName`, so these results change only with a feature level. */

import { expect, test, vi } from 'vitest';
import { registrationFromJson } from '../../../../src/shared/replicated/stored/logged-registration.ts';
import { type PackedRegistration, pack } from '../../../../src/state/registry/catalog/packed-registration.ts';

const head = { name: 'pay-api', id: 'east-1', version: '1.0.0', interfaces: { CLI: 'pay' } };
const ttl = { heartbeat_interval: 10, unhealthy_after: 30, remove_after: 60 };
const imitation = { first: 1, compat: { consul: { name: 'imitation' } } };

function packed(fields: object): PackedRegistration {
  return pack(registrationFromJson(JSON.stringify({ ...head, ...fields, source: 'east' })));
}

const withConsul = (consul: object) => packed({ compat: { consul }, metadata: {}, ttl });

function ordersOf<T>(items: readonly T[]): T[][] {
  if (items.length === 0) return [[]];
  return items.flatMap((item, at) => ordersOf(items.toSpliced(at, 1)).map((rest) => [item, ...rest]));
}

test.each([
  ['Pay_Api', 'pay_api'],
  ['Pay-Api', undefined],
  ['pay"api', 'pay"api'],
  ['pay\\api', 'pay\\api'],
  ['pay\u2028api', 'pay\u2028api'],
])(
  'the Consul name %j has the spelling %j, whatever the order of keys, the id and the metadata are',
  (name, spelling) => {
    for (const id of ['pay-1', '","name":"other'])
      for (const metadata of [{}, imitation])
        for (const inner of ordersOf(Object.entries({ id, name, port: 80, others: { Node: { name: 'node' } } })))
          for (const outer of ordersOf(
            Object.entries({ compat: { consul: Object.fromEntries(inner) }, metadata, ttl }),
          )) {
            const fields = Object.fromEntries(outer);
            expect(packed(fields).consulName, JSON.stringify(fields)).toBe(spelling);
          }
  },
);

test('an imitation in the metadata gives no spelling to an instance without a Consul name', () => {
  expect(packed({ metadata: imitation, ttl }).consulName).toBeUndefined();
});

test('an imitation in the other fields counts only if the real name follows an escape, as in release 0.6.0', () => {
  expect(withConsul({ id: 'pay-1', name: 'pay_api', others: imitation }).consulName).toBe('pay_api');
  expect(withConsul({ id: 'pay"1', name: 'pay_api', others: imitation }).consulName).toBe('imitation');
});

test('a usual text is not parsed for its spelling', () => {
  const registration = withConsul({ agent: '', id: 'pay-1', name: 'pay_api', port: 80 });
  const parse = vi.spyOn(registration, 'parse');
  expect(registration.consulName).toBe('pay_api');
  expect(parse).not.toHaveBeenCalled();
});
