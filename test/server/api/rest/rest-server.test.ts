import { expect, test } from 'vitest';
import { isLongRun } from '../../../long-run.ts';
import { validRegistration } from '../bad-input-cases.ts';
import { send } from '../http.ts';
import { startInFront, startInside } from '../servers.ts';
import { restConformance } from './rest-conformance.ts';

restConformance('inside a member', startInside);
// In the gate, `fast-path.gate.test.ts` shows that both paths respond alike.
if (isLongRun) restConformance('without the fast path', (settings) => startInside({ ...settings, hasFastPath: false }));
// A gateway knows the revision and the leader only from the results of reads.
restConformance('alone in front of a member', startInFront, [
  'with the revision and the leader, and an error without a state with revision 0',
]);

test('a deregistration returns its own revision, so that a watch from there does not begin with it', async () => {
  const server = await startInside();
  const { name, id } = await server.fake.register(validRegistration);
  const before = server.fake.position().revision;
  const { headers } = await send(server.url, { method: 'DELETE', path: `/v1/services/${name}/${id}` });
  await server.close();
  expect(Number(headers['x-manifest-index'])).toBe(before + 1);
});
