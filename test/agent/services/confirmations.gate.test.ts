import { expect, test } from 'vitest';
import { type MemberRequest, NoMemberError } from '../../../src/agent/member-link.ts';
import { confirmationPath } from '../../../src/shared/model/nodes/confirmations.ts';
import { type HostedCheck, hostedPath } from '../../../src/shared/model/nodes/hosted.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { RestartingMember } from './restarting-member.ts';
import { ScriptedHost, type ServiceState, unsupported } from './scripted-host.ts';

useVirtualTime();

const node = { name: 'host-1', address: '10.0.0.7', meta: {}, version: '1.0.0' };

function webOf(ID: string, result: Partial<HostedCheck> = {}, checks = 1): ServiceState {
  const check = { name: ID, notes: '', kind: 'script', status: 'passing', output: 'ok', of_node: false } as const;
  return {
    service: { ID, Name: 'web', Port: 1_000 + Number(ID) },
    checks: Array.from({ length: checks }, (_, at) => ({ ...check, id: `${ID}:${at}`, ...result })),
    maintenance: null,
  };
}

/** Returns a host whose services are registered, and whose member has just restarted. */
async function restarted(count: number, stateOf = webOf, hasOwnTokens = false) {
  const member = await RestartingMember.start();
  const host = new ScriptedHost(member, node);
  for (const id of Array.from({ length: count }, (_, number) => String(number))) {
    if (hasOwnTokens) host.tokens.set(id, await member.createToken({ name: `web-${id}`, write: ['web'] }));
    await host.set(id, stateOf(id));
  }
  await member.restart();
  host.sent.length = 0;
  return {
    member,
    host,
    /** Returns the ids of the services that were sent as a whole. */
    written: () => host.sentTo(hostedPath).flatMap(({ body }) => Object(body).service?.ID ?? []),
    confirmed: () => host.sentTo(confirmationPath).map(({ body }) => Object(body).instances.length),
    async statuses() {
      const { value } = await member.current.member.registry.getInstances('web', {});
      return value.map(({ status }) => status).sort();
    },
  };
}

test('after a restart, one request confirms all unchanged services, and nothing else follows', async () => {
  const { member, host, written, confirmed, statuses } = await restarted(20);
  await member.stop();
  await host.pass(10);
  await member.start();
  await host.pass(60);
  expect([confirmed(), written()]).toEqual([[20], []]);
  expect(await statuses()).toEqual(Array(20).fill('up'));
  expect(host.warnings).toEqual(['no member accepts the heartbeats of this node']);
});

test('a host whose results exceed one request sends several', async () => {
  const long = (id: string) => webOf(id, { output: '"'.repeat(256) }, 30);
  const { host, written, confirmed, statuses } = await restarted(5, long);
  await host.pass(6);
  expect([confirmed(), written()]).toEqual([[3, 2], []]);
  expect(await statuses()).toEqual(Array(5).fill('up'));
});

test('a host with more services than one request may name sends several', async () => {
  const { host, written, confirmed } = await restarted(260, (id) => webOf(id, {}, 0));
  await host.pass(6);
  expect([confirmed(), written()]).toEqual([[250, 10], []]);
});

test('a service whose definition has changed without a write is sent as a whole', async () => {
  const { host, written, confirmed } = await restarted(4);
  host.services.set('0', { ...webOf('0'), check_targets: 'other' });
  host.services.set('1', webOf('1', { interval: 30 }));
  host.services.set('2', webOf('2', { output: 'still ok' }));
  await host.pass(6);
  expect([confirmed(), written().sort()]).toEqual([[2], ['0', '1']]);
});

test('a refused confirmation causes no warning, and is tried again later', async () => {
  const { member, host, written, confirmed, statuses } = await restarted(5, webOf, true);
  host.intercept = ({ path }) => (path === confirmationPath ? unsupported : undefined);
  await host.pass(6);
  expect([confirmed(), written().length]).toEqual([[1], 5]);
  expect(await statuses()).toEqual(Array(5).fill('up'));

  await host.pass(60);
  host.intercept = () => undefined;
  await member.restart();
  host.sent.length = 0;
  await host.pass(6);
  expect([confirmed(), written()]).toEqual([[1, 1, 1, 1, 1], []]);
  expect(host.warnings).toEqual([]);
});

const isOfService = ({ path, body }: MemberRequest) => path === confirmationPath || Boolean(Object(body).service);
const overloaded = () => Promise.reject(new NoMemberError('This member is overloaded.'));
const tooMany = () => ({ status: 429, headers: {}, body: 'Too many requests.' });

test.each([overloaded, tooMany])(
  'an agent that is refused backs off, and keeps its one request (%o)',
  async (refuse) => {
    const { host, written, confirmed, statuses } = await restarted(20);
    host.intercept = (request) => (isOfService(request) ? refuse() : undefined);
    await host.pass(60);
    const timesMs = host.sentTo(confirmationPath).map(({ atMs }) => atMs);
    const pauses = timesMs.slice(1).map((atMs, at) => Math.floor((atMs - (timesMs[at] ?? 0)) / 1_000));
    expect(pauses).toEqual([1, 3, 6, 12, 22]);
    host.intercept = () => undefined;
    await host.pass(30);
    // Each failed confirmation but the first is followed by one whole instance.
    expect([new Set(confirmed()), written().length, host.warnings]).toEqual([new Set([20]), 5, []]);
    expect(await statuses()).toEqual(Array(20).fill('up'));
  },
);

test('an overloaded member that refuses confirmations gets only a few requests in each round', async () => {
  const { host, written, statuses } = await restarted(20);
  host.intercept = ({ path, body }) => {
    if (path === confirmationPath) return unsupported;
    return Object(body).service ? overloaded() : undefined;
  };
  await host.pass(20);
  expect(written().length).toBeLessThanOrEqual(4 * 4);
  host.intercept = () => undefined;
  await host.pass(30);
  expect(await statuses()).toEqual(Array(20).fill('up'));
});

test('the change of a caller does not wait for the end of a pause', async () => {
  const { host, statuses } = await restarted(2);
  host.intercept = (request) => (isOfService(request) ? overloaded() : undefined);
  await host.pass(30);
  host.intercept = () => undefined;
  const failing = { node, claim: { id: 'boot' }, ...webOf('0', { status: 'critical' }) };
  const outcomes: boolean[] = [];
  await host.registrar.propose('0', {
    token: undefined,
    prepare: async () => failing,
    commit: ({ isConfirmed }) => void outcomes.push(isConfirmed),
  });
  expect([outcomes, await statuses()]).toEqual([[true], ['unhealthy', 'unknown']]);
});

test('a check that fails during a pause is reported as failed, and its instance is never up', async () => {
  const { member, host, statuses } = await restarted(2);
  host.intercept = (request) => (isOfService(request) ? overloaded() : undefined);
  await host.pass(5);
  await host.set('0', webOf('0', { status: 'critical' }));
  host.intercept = () => undefined;
  await host.pass(5);
  expect(await statuses()).toEqual(['unhealthy', 'up']);
  const { changes } = (await member.current.member.registry.history({ services: ['web'] })).value;
  const failed = changes.filter(({ record }) => record.id.startsWith('0-')).map(({ record }) => record.status);
  expect(failed.slice(0, failed.indexOf('unknown'))).toEqual(['unhealthy']);
});

const page = () => ({ status: 200, headers: {}, body: '<html>Welcome</html>' });

test.each([overloaded, tooMany, page])('a proxy that fails only confirmations delays little (%o)', async (refuse) => {
  const { host, confirmed, statuses } = await restarted(6);
  host.intercept = ({ path }) => (path === confirmationPath ? refuse() : undefined);
  await host.pass(6);
  expect([confirmed(), await statuses(), host.warnings]).toEqual([[6, 6], Array(6).fill('up'), []]);
});

test('a failure skips the pause, and its accepted write ends the pause for the others', async () => {
  const { host, written, statuses } = await restarted(3);
  host.intercept = (request) => (isOfService(request) ? overloaded() : undefined);
  await host.pass(30);
  host.intercept = () => undefined;
  host.sent.length = 0;
  await host.set('0', webOf('0', { status: 'critical' }));
  expect(await statuses()).toEqual(['unhealthy', 'unknown', 'unknown']);
  await host.pass(1);
  expect([written(), await statuses()]).toEqual([['0'], ['unhealthy', 'up', 'up']]);
});

test('under overload, a failure skips the pause only once, and a warning does not skip it', async () => {
  const { host, written } = await restarted(3);
  host.intercept = (request) => (isOfService(request) ? overloaded() : undefined);
  await host.pass(30);
  host.sent.length = 0;
  await host.set('0', webOf('0', { status: 'critical' }));
  await host.set('0', webOf('0', { status: 'critical', output: 'still down' }));
  await host.set('1', webOf('1', { status: 'warning' }));
  await host.pass(10);
  expect(written()).toEqual(['0']);
});

/** Returns a host with a token for each service, whose first slow request is in progress. Each takes 500 ms. */
async function recoveringSlowly(isRefusing = false) {
  const recovering = await restarted(24, webOf, true);
  const { host } = recovering;
  host.delayMsOf = (request) => (isOfService(request) ? 500 : 0);
  if (isRefusing) host.intercept = ({ path }) => (path === confirmationPath ? unsupported : undefined);
  while (!host.sent.some(isOfService)) await host.pass(0.05);
  const tokensInUse = host.sent.filter(isOfService).map(({ token }) => token);
  const [queued = ''] = [...host.tokens].findLast(([, token]) => !tokensInUse.includes(token)) ?? [];
  return { ...recovering, queued };
}

test('the confirmations of different tokens go side by side after the first response', async () => {
  const { host, confirmed, statuses } = await recoveringSlowly();
  expect(confirmed()).toEqual([1]);
  await host.pass(2);
  expect(await statuses()).toEqual(Array(24).fill('up'));
});

test('a confirmation carries the results of the moment at which it is sent', async () => {
  const { host, queued, written, statuses } = await recoveringSlowly();
  host.services.set(queued, webOf(queued, { status: 'critical' }));
  await host.pass(15);
  expect([written(), await statuses()]).toEqual([[], ['unhealthy', ...Array(23).fill('up')]]);
});

test.each([false, true])(
  'a failure does not wait behind queued requests (confirmations refused: %s)',
  async (isRefusing) => {
    const { host, queued, statuses } = await recoveringSlowly(isRefusing);
    await host.set(queued, webOf(queued, { status: 'critical' }));
    await host.pass(0.5);
    expect(await statuses()).toContain('unhealthy');
  },
);

test.each([false, true])(
  'a removal does not wait behind queued requests (confirmations refused: %s)',
  async (isRefusing) => {
    const { host, queued, statuses } = await recoveringSlowly(isRefusing);
    void host.registrar.propose(queued, {
      token: host.tokens.get(queued),
      prepare: async () => null,
      commit: () => void host.services.delete(queued),
    });
    await host.pass(0);
    expect(await statuses()).toHaveLength(23);
  },
);

test('a service whose caller is refused while it is queued still recovers', async () => {
  const { host, queued, statuses } = await recoveringSlowly();
  const proposal = { token: undefined, prepare: () => Promise.reject(new Error('No right.')), commit() {} };
  const refused = expect(host.registrar.propose(queued, proposal)).rejects.toThrow('No right.');
  await host.pass(15);
  await refused;
  expect(await statuses()).toEqual(Array(24).fill('up'));
});
