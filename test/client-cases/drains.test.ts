/** The test registry for Python has its own copy of the rule for `min_up`. Both copies decide the same cases. */

import { expect, test } from 'vitest';
import { tooFewInstances } from '../../src/shared/model/drains/refusal.ts';
import { shortfallOf } from '../../src/shared/replicated/drains/guard.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { outputOf, projectDirectory, startPython } from '../harness/python.ts';

const up = { status: 'up' };
const draining = { status: 'up', draining: true };
const states = [
  up,
  draining,
  { status: 'unhealthy' },
  { status: 'unhealthy', draining: true },
  { status: 'unknown' },
  { status: 'unknown', presumed: 'up' },
  { status: 'unknown', presumed: 'unhealthy' },
  { ...up, metadata: { environment: 'production', min_up: 2 } },
  { ...up, metadata: { environment: 'staging', min_up: 3 } },
];
const declared = [0, 1, 2, '2', '02', 1e30, '9'.repeat(400), -1, 1.5, '1.5', ' 2', '2\n', '٢', '', true, null, [2]];

/** The first instance is to be drained. */
const caseOf = (requested: number, instances: readonly object[]) => ({
  requested,
  records: instances.map(
    (state, at) => ({ name: 'billing', id: `i-${at}`, interfaces: {}, metadata: {}, ...state }) as InstanceRecord,
  ),
});

const cases = [
  ...[0, 1, 2].flatMap((requested) =>
    states.flatMap((own) => states.map((other) => caseOf(requested, [own, other, up]))),
  ),
  ...declared.map((min_up) => caseOf(0, [{ ...up, metadata: { min_up } }])),
  ...[0, 1, 2, 3, 4, 5, 12].map((count) => caseOf(13, [up, ...Array(count).fill(up), ...Array(count).fill(draining)])),
];

const program = `
import json, sys
from chora_manifest_client.testing.drains import refusal_text, shortfall_of
found = [shortfall_of(each["records"], each["records"][0], each["requested"], lambda *_: None) for each in json.load(sys.stdin.buffer)]
print(json.dumps([each and {"message": refusal_text(each), "details": each} for each in found]))
`;

test('the test registry for Python refuses the same drains as a member, with the same words and details', async () => {
  const expected = cases.map(({ records, requested }) => {
    const details = shortfallOf(records, ['i-0'], requested);
    return details && { message: tooFewInstances(details).message, details };
  });
  expect(new Set(expected.map((refusal) => refusal?.details.impossible))).toEqual(new Set([undefined, true, false]));
  const python = startPython(['-c', program], { PYTHONPATH: `${projectDirectory}clients/python/src` });
  python.stdin.end(JSON.stringify(cases));
  expect(JSON.parse(await outputOf(python, 'the Python rule'))).toEqual(expected);
});
