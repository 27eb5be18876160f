import { expect, onTestFinished, test, vi } from 'vitest';
import { RegistryCalls } from '../../../src/client/calls/registry-calls.ts';
import { live } from './live.ts';

const day = `fleet members=1 hosts=6
service web health=heartbeats on=h1,h2,h3,h4,h5,h6
20s drain web h6
22s hang web h1,h2 for=6
35s kill web h2,h3,h4,h5
50s end`;

test('calls by name outlast a drain, a hang and the death of most instances', async () => {
  const { breaches, counts, text } = await live(day, [6]);
  expect(breaches, text).toEqual([]);
  expect(counts['6-call-lost'], 'the calls whose first attempt failed').toBeGreaterThan(0);
  expect(counts['6-sent-twice'], 'the POST requests whose first attempt failed').toBeGreaterThan(0);
});

const crashLoop = `fleet members=1 hosts=2
service web health=heartbeats on=h1,h2 ids=new
20s kill web h1 for=1
23s kill web h1 for=1
26s kill web h1 for=1
30s hang web h1
40s end`;

test('a call tries an address only once, although several registrations have it', async () => {
  const { breaches, text } = await live(crashLoop, [6]);
  expect(breaches, text).toEqual([]);
});

const deadHosts = `fleet members=1 hosts=6
service web health=heartbeats on=h1,h2,h3,h4,h5,h6
20s power-off h1,h2,h3,h4,h5
26s end`;

test('a request that nobody has seen continues past five hosts without power', async () => {
  const { breaches, counts, text } = await live(deadHosts, [6]);
  expect(breaches, text).toEqual([]);
  expect(counts['6-unseen-lost'], 'the calls that met a host without power').toBeGreaterThan(0);
});

const reusedAddresses = `fleet members=1 hosts=3
service web.production health=heartbeats on=h1,h2,h3 serve=yes
20s reuse web.production h1 by=mail.production for=5
30s reuse web.production h2 by=web.staging
36s end`;

test('no call reaches another service or environment at a reused address', async () => {
  const { breaches, counts, text } = await live(reusedAddresses, [6]);
  expect(breaches, text).toEqual([]);
  expect(counts['6-unseen-lost'], 'the calls that were refused').toBeGreaterThan(0);
});

const errors = `fleet members=1 hosts=4
service web health=heartbeats on=h1,h2,h3,h4
15s reset-calls web h1,h2,h3,h4 for=1
25s answer-500 web h1
70s end`;

test('an instance that answers 500 gets few calls, and a reset repeats no POST', async () => {
  const { breaches, counts, text } = await live(errors, [6]);
  expect(breaches, text).toEqual([]);
  expect(counts['6-errors-unbounded'], 'the responses with the status 500').toBeGreaterThan(0);
});

const healthyDay = `fleet members=1 hosts=3 witnesses=desk
service web health=heartbeats on=h1,h2,h3 min_up=2 wrapped=yes
25s roll-out web h1,h2,h3
90s end`;

test('a day with a safe restart under load has no report of a caller, and no alarm', async () => {
  const reports = vi.spyOn(RegistryCalls.prototype, 'reportCalls');
  onTestFinished(() => reports.mockRestore());
  const { breaches, text } = await live(healthyDay, [3, 4, 5], false);
  expect(breaches, text).toEqual([]);
  expect(text).not.toContain('failing_calls');
  expect(reports).not.toHaveBeenCalled();
  await live(healthyDay.replace('roll-out', 'answer-503').replace('90s', '40s'), []);
  expect(reports, 'the reports of a day on which calls fail').toHaveBeenCalled();
});
