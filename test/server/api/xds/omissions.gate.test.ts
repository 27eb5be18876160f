/** What the log, the status and `doctor` say when xDS gives a service that is up no endpoints. */

import { expect, onTestFinished, test } from 'vitest';
import { maxOmissions, sameOmissionMs, XdsOmissions } from '../../../../src/member/status/xds-omissions.ts';
import { hashOf, newToken } from '../../../../src/server/api/access/secrets.ts';
import { finding } from '../../../../src/shared/model/advice/sentences.ts';
import { parseTokenRequest } from '../../../../src/shared/replicated/validation/token-request.ts';
import { run } from '../../../cli/command-line.ts';
import { call } from '../../../harness/rest.ts';
import { startMember } from '../dns/dns-member.ts';
import { envoyNode, grpcInstance, nodeWithToken, type RawXdsStream, serveXds } from './xds-client.ts';

const rest = { interfaces: { REST: 'http://10.0.0.1:9000' } };
const hostName = { interfaces: { REST: 'http://web.internal:9000' } };
/** An instance is not checked yet, and so does not serve, until this check has a result. */
const starting = { permanent: false, checks: [{ type: 'tcp', target: '10.0.0.1:9000' }] };
const inEnvironment = (environment: string) => ({ metadata: { environment } });

async function newRegistry() {
  const running = await startMember();
  const xds = await serveXds(running.member);
  onTestFinished(async () => {
    await xds.close();
    await running.stop();
  });
  const { registry, cluster } = running.member;
  const findings = async () => (await cluster.status()).xds_omissions ?? [];
  return {
    ...running,
    xds,
    findings,
    add: (...instance: Parameters<typeof grpcInstance>) => registry.register(grpcInstance(...instance)),
    pollCodes: () => expect.poll(async () => (await findings()).map(({ code }) => code)),
    async createToken(name: string, rights: object): Promise<string> {
      const token = newToken();
      await registry.tokens.create(parseTokenRequest({ name, ...rights }), hashOf(token), 'test');
      return token;
    },
  };
}

async function receiveAll(stream: RawXdsStream, names: readonly string[]): Promise<RawXdsStream> {
  stream.ask('assignment', names);
  for (let received = 0; received < names.length;) received += Object.keys((await stream.next()).resources).length;
  return stream;
}

test('a name is not reported while it has an endpoint, or while no instance that it selects serves', async () => {
  const { xds, add, findings, member } = await newRegistry();
  await add('mixed', 1, rest);
  await add('mixed', 2, hostName);
  await add('starting', 1, { ...hostName, ...starting });
  await add('gaining-grpc', 1, rest);
  await add('gaining-grpc', 2, starting);
  await add('leaving', 1, hostName);
  await member.registry.setMaintenance({ name: 'leaving', id: 'at-1', draining: true });
  await add('old', 1, { ...hostName, ...inEnvironment('production') });
  const names = ['mixed#REST', 'absent', 'starting#REST', 'gaining-grpc', 'leaving#REST', 'v2.old#REST', 'staging.old'];
  await receiveAll(xds.open(envoyNode), names);
  expect([await findings(), xds.logged]).toEqual([[], []]);
});

test.each([
  ['web', rest, 'xds-no-interface', /no interface "gRPC"\. .* the service_name "web#REST"\.$/],
  ['v1.web#http', rest, 'xds-no-interface', /no interface "http"\. .* the service_name "v1\.web#REST"\.$/],
  ['web', { interfaces: { 'http1.1': '10.0.0.1:80' } }, 'xds-no-interface', /the service_name "web#http1-1"\.$/],
  ['web', { interfaces: { CLI: 'web' } }, 'xds-no-interface', /Register that interface\.$/],
  ['web#REST', hostName, 'xds-host-name', /interface "REST" has a host name/],
  ['web', { interfaces: { gRPC: 'unix:///run/web.sock' } }, 'xds-no-port', /interface "gRPC" is no address/],
])('the log, the status and doctor say why %s gets no endpoints from %j', async (name, instance, code, reason) => {
  const { xds, add, findings, url } = await newRegistry();
  await add('web', 1, instance);
  expect(await xds.open(envoyNode).ask('assignment', [name]).nextPorts()).toEqual({ [name]: [] });
  const message = expect.stringMatching(reason);
  expect(await findings()).toEqual([{ code, members: ['node-1'], message }]);
  expect(xds.logged).toMatchObject([{ code, agent: 'edge-1 (envoy)', msg: message }]);
  const doctor = await run(['doctor', '--url', url, '-o', 'json']);
  const rows: { details: string }[] = JSON.parse(doctor.out);
  const naming = rows.filter(({ details }) => details.includes(`"${name}"`));
  expect([doctor.code, naming]).toEqual([0, [{ check: 'xds', result: 'warning', details: message }]]);
});

// A released `doctor` takes any advice, and any finding with an unknown code, for a problem of the cluster.
test('omissions stay out of the advice and the findings, and `status` has a line for each', async () => {
  const { xds, add, url } = await newRegistry();
  await add('web', 1, rest);
  await receiveAll(xds.open(envoyNode), ['web#admin', 'web#http']);
  const { body } = await call(url, 'GET', '/v1/cluster');
  expect(body).toMatchObject({ advice: null, findings: [], xds_omissions: { length: 2 } });
  const { code, out, err } = await run(['status', '--url', url]);
  const lines = (out + err).split('\n').filter((line) => line.includes('xDS'));
  const lineOf = (name: string) => expect.stringMatching(`^warning: .* for "${name}", .* service_name "web#REST"\\.$`);
  expect([code, lines]).toEqual([0, [lineOf('web#admin'), lineOf('web#http')]]);
});

test('the finding follows the service and the clients, and the log has it once', async () => {
  const { xds, add, pollCodes } = await newRegistry();
  const open = () => receiveAll(xds.open(envoyNode), ['web#REST']);
  const [first, second] = [await open(), await open()];
  await add('web', 1, hostName);
  await pollCodes().toEqual(['xds-host-name']);
  await add('web', 1, rest);
  await pollCodes().toEqual([]);
  await add('web', 1, hostName);
  await pollCodes().toEqual(['xds-host-name']);

  first.stream.end();
  await first.end();
  await pollCodes().toEqual(['xds-host-name']);
  second.ask('assignment', ['other']);
  await pollCodes().toEqual([]);
  const third = await open();
  await pollCodes().toEqual(['xds-host-name']);
  third.stream.close();
  await pollCodes().toEqual([]);
  expect(xds.logged).toHaveLength(1);
});

test('only the log and the readers of all services learn that a token hides a service', async () => {
  const { xds, add, pollCodes, findings, createToken, url } = await newRegistry();
  const token = await createToken('edge-token', { read_services: ['web', 'mail'], environments: ['staging'] });
  await add('web', 1, inEnvironment('production'));
  await add('mail', 1, { ...hostName, ...inEnvironment('production') });
  const names = ['payroll', 'absent', 'web', 'staging.web', 'production.web', 'mail#REST'];
  const stream = xds.open({ ...envoyNode, ...nodeWithToken(token) }).ask('assignment', names);
  expect(await stream.nextPorts()).toEqual(Object.fromEntries(names.map((name) => [name, []])));
  await add('payroll', 1);
  // The other names are quiet, because their services have not started in the environment of the token.
  await pollCodes().toEqual(['xds-environment-hidden', 'xds-service-hidden']);
  expect(xds.logged).toMatchObject(
    ['production.web', 'payroll'].map((name) => ({ tokenName: 'edge-token', msg: expect.stringContaining(name) })),
  );
  expect(JSON.stringify(await findings())).not.toContain('edge-token');

  const headers = { authorization: `Bearer ${token}` };
  for (const path of ['/v1/cluster', '/v1/health']) {
    const { status, body } = await call(url, 'GET', path, undefined, { headers });
    expect([status, JSON.stringify(body)]).toEqual([200, expect.not.stringMatching(/payroll|xds/i)]);
  }
  for (const command of ['status', 'doctor']) {
    const { out, err } = await run([command, '--url', url, '--token', token]);
    expect(out + err).toContain('may not read');
    expect(out + err).not.toMatch(/payroll|xds/i);
  }
  stream.stream.end();
  expect(await stream.end()).toEqual({ code: 0, message: '', responses: 0 });
});

test("a finding has a harmless form of the client's text, without its token", async () => {
  const { xds, add, findings, createToken } = await newRegistry();
  const token = await createToken('reader', {});
  await add('web', 1);
  await receiveAll(xds.open(nodeWithToken(token)), [`web#\u001b\u202e\u2028"${token}${'x'.repeat(400)}`]);
  const [{ message } = { message: '' }] = await findings();
  expect(message).toContain('for "web#   \\"…xxx');
  expect(message.length).toBeLessThan(500);
});

test('the status lists ten names and says that there are more, and the log has all of them', async () => {
  const { xds, add, findings } = await newRegistry();
  await add('web', 1);
  await receiveAll(
    xds.open(envoyNode),
    Array.from({ length: 30 }, (_, at) => `web#type-${at}`),
  );
  const codes = (await findings()).map(({ code }) => code);
  expect(codes).toEqual([...Array(10).fill('xds-no-interface'), 'xds-more-omissions']);
  expect(xds.logged).toHaveLength(30);
});

test('a member tracks a limited number of omissions, and one that has long been over is new again', () => {
  let nowMs = 0;
  const omissions = new XdsOmissions(() => nowMs);
  const add = (at: number) => omissions.add({ finding: finding('xds-host-name', [], `web-${at}`, 'REST') });
  const all = Array.from({ length: maxOmissions }, (_, at) => add(at) ?? expect.unreachable());
  expect(add(maxOmissions)).toBeNull();
  for (const { shared } of all) omissions.remove(shared);
  expect([omissions.findings, add(0)?.isNew, add(maxOmissions)?.isNew]).toEqual([[], false, true]);
  nowMs += sameOmissionMs;
  expect(add(1)?.isNew).toBe(true);
});
