/** The client of these tests rejects as Envoy does. `test/process/xds/envoy.long.test.ts` shows the same with the real Envoy. */

import { expect, onTestFinished, test } from 'vitest';
import { startMember } from '../dns/dns-member.ts';
import { envoyNode, grpcInstance, type RawXdsStream, serveXds, type XdsResponse } from './xds-client.ts';

const names = ['first', 'edge', 'last'];
const error_detail = { message: 'Unexpected non-zero priority for local cluster' };

const namesIn = ({ resources }: XdsResponse) => Object.keys(resources);

/** Envoy rejects a second priority for its local cluster. */
const isRejected = ({ resources }: XdsResponse) => resources.edge?.some(({ priority }) => priority > 0) ?? false;

async function newRegistry() {
  const running = await startMember();
  const xds = await serveXds(running.member);
  onTestFinished(async () => {
    await xds.close();
    await running.stop();
  });
  const { registry, cluster } = running.member;
  const add = (name: string, port: number) => registry.register(grpcInstance(name, port));
  const drain = (draining: boolean) => registry.setMaintenance({ name: 'edge', id: 'at-2', draining });
  for (const name of names) await add(name, 1);
  await add('edge', 2);
  await drain(true);
  const pollWarnings = () => expect.poll(async () => (await cluster.status()).xds_omissions);
  return { xds, add, drain, pollWarnings };
}

/** Answers the next responses, and returns the names in each of them and the last nonce. */
async function answer(stream: RawXdsStream, count: number, wanted = names) {
  const responses: string[][] = [];
  let response_nonce = '';
  while (responses.length < count) {
    const response = await stream.next();
    response_nonce = response.nonce;
    responses.push(namesIn(response));
    stream.ask('assignment', wanted, { response_nonce, ...(isRejected(response) && { error_detail }) });
  }
  return { responses, response_nonce };
}

async function countRest(stream: RawXdsStream): Promise<number> {
  stream.stream.end();
  return (await stream.end()).responses;
}

test('each assignment of a rejected response is sent once more, alone, also after a reconnect', async () => {
  const { xds } = await newRegistry();
  let version_info = '';
  for (const _ of ['first stream', 'next stream']) {
    const stream = xds.open(envoyNode).ask('assignment', names, { version_info });
    expect((await answer(stream, 4)).responses).toEqual([names, ['first'], ['edge'], ['last']]);
    expect(await countRest(stream)).toBe(0);
    version_info = (await xds.open().ask('assignment', names).next()).version;
  }
  expect(xds.logged.map(({ resource }) => resource)).toEqual([undefined, 'edge', undefined, 'edge']);
});

test('a rejected name comes alone and last until the client accepts it, and the other names share a response', async () => {
  const { xds, drain } = await newRegistry();
  const stream = xds.open(envoyNode).ask('assignment', names);
  const { response_nonce } = await answer(stream, 4);
  // Envoy gets a new cluster, and so needs all assignments again.
  const more = [...names, 'new'];
  stream.ask('assignment', more, { response_nonce });
  expect((await answer(stream, 2, more)).responses).toEqual([['first', 'last', 'new'], ['edge']]);

  await drain(false);
  const accepted = await answer(stream, 1, more);
  stream.ask('assignment', more, { response_nonce: accepted.response_nonce });
  expect((await answer(stream, 1, more)).responses).toEqual([more]);
  expect(await countRest(stream)).toBe(0);
});

test('the status names the rejected assignment until the client accepts it or no longer wants it', async () => {
  const { xds, add, drain, pollWarnings } = await newRegistry();
  const message = expect.stringMatching(/"edge".*"Unexpected non-zero priority.*local_cluster_name/);
  const warnings = [{ code: 'xds-endpoints-rejected', members: ['node-1'], message }];
  const stream = xds.open(envoyNode).ask('assignment', names);
  await answer(stream, 4);
  await pollWarnings().toEqual(warnings);

  // A change that the client has not answered yet does not end the warning.
  await add('edge', 3);
  await stream.next();
  await pollWarnings().toEqual(warnings);
  await drain(false);
  await answer(stream, 1);
  await pollWarnings().toBeUndefined();

  await drain(true);
  const { response_nonce } = await answer(stream, 1);
  await pollWarnings().toEqual(warnings);
  stream.ask('assignment', ['first'], { response_nonce });
  await pollWarnings().toBeUndefined();
});

test('a rejection that arrives after later responses repeats the names that those responses lack', async () => {
  const { xds, add } = await newRegistry();
  const stream = xds.open(envoyNode).ask('assignment', names);
  const rejected = await stream.next();
  await add('first', 2);
  expect(namesIn(await stream.next())).toEqual(['first']);
  stream.ask('assignment', names, { response_nonce: rejected.nonce, error_detail });
  expect((await answer(stream, 2)).responses).toEqual([['edge'], ['last']]);
  expect(await countRest(stream)).toBe(0);
});

test('one rejection for several responses repeats the shared ones, and names no cause', async () => {
  const { xds, add } = await newRegistry();
  const stream = xds.open(envoyNode).ask('assignment', names);
  await stream.next();
  await add('first', 2);
  stream.ask('assignment', names, { response_nonce: (await stream.next()).nonce, error_detail });
  const repeated = [await stream.next(), await stream.next()];
  expect(repeated.map(namesIn)).toEqual([['edge'], ['last']]);
  stream.ask('assignment', names, { response_nonce: repeated[1]?.nonce, error_detail });
  expect(await countRest(stream)).toBe(0);
  expect(xds.logged.map(({ resource }) => resource)).toEqual([undefined, undefined]);
});

test('a client that rejects everything, and repeats its errors, gets each name twice', async () => {
  const { xds } = await newRegistry();
  const stream = xds.open().ask('assignment', names);
  for (const _ of [names, ...names]) {
    const rejection = { response_nonce: (await stream.next()).nonce, error_detail };
    stream.ask('assignment', names, rejection).ask('assignment', names, rejection);
  }
  expect(await countRest(stream)).toBe(0);
});
