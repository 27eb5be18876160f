import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { defaultTtlPolicy } from '../../src/shared/model/lease-times.ts';
import { parseRegistration } from '../../src/shared/model/validation/instance-requests.ts';
import type { Row } from '../../src/state/registry/catalog/rows.ts';
import { MachineDriver } from '../harness/machine-driver.ts';

const page = readFileSync(new URL('../../docs/internals/rows.md', import.meta.url), 'utf8');
const [request = '', numbers, texts, profile = ''] = [...page.matchAll(/^```\w+\n(.*?)\n```$/gms)].map(
  ([, block]) => block,
);

function register(machine: MachineDriver, body: unknown): Row {
  const registration = parseRegistration(body, defaultTtlPolicy, (name) => name);
  machine.apply({ type: 'register', registration, validateDependencies: false });
  const row = machine.state.catalog.headerOf(registration.name, registration.id);
  if (!row) throw new Error('The registration was refused.');
  return row;
}

/** Prints a line with the name and the value of each field that is set. */
function print(fields: object): string {
  return Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name.padEnd(20)}${value}`)
    .join('\n');
}

test('the page on rows shows the row that its registration produces', () => {
  const { registration, ...row } = register(new MachineDriver(), JSON.parse(request));
  const { id, start, middle, end } = registration;
  expect(numbers).toBe(print(row));
  expect(texts).toBe(print({ id, '(head)': start.slice(0, -middle.length), middle, end }));
  expect(JSON.parse(profile)).toEqual(JSON.parse(registration.profile.text));
});

test('a second instance shares what the page on rows promises', () => {
  const machine = new MachineDriver();
  const body = JSON.parse(request);
  const first = register(machine, body).registration;
  const second = register(machine, { ...body, id: 'billing-2', interfaces: { REST: 'http://10.0.0.6:9000' } });
  const third = register(machine, { ...body, id: 'billing-3', metadata: { ...body.metadata, rack: 'r8' } });
  expect(second.registration.profile).toBe(first.profile);
  expect(second.registration.end).toBe(first.end);
  expect(third.registration.profile).toBe(first.profile);
  expect(third.registration.end).not.toBe(first.end);
});
