/** Reports of failed calls through each API of a real member. */

import { beforeAll, describe, expect, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../../src/client/index.ts';
import type { LocalRegistry } from '../../../../src/member/service/local-registry.ts';
import type { StoredCallReport } from '../../../../src/shared/model/causes/call-reports.ts';
import { type MemberApis, startMemberApis } from './member-apis.ts';

let apis: MemberApis;
beforeAll(async () => {
  apis = await startMemberApis({ 'only-shop': { write: ['shop'], environments: ['staging'] } });
  for (const [name, id] of [
    ['billing', 'staging'],
    ['billing', 'production'],
    ['gone', 'staging'],
    ['shop', 'production'],
  ])
    await apis.registry.register({
      name,
      id,
      version: '1.0.0',
      interfaces: { CLI: name },
      metadata: { environment: id },
    });
  await apis.registry.deregister({ name: 'gone', id: 'staging' });
  return () => apis.stop();
});

const failed = (name = 'billing', id = 'staging') => ({ name, id, lease_id: 1, calls: 9, failures: 8, failure: '503' });

describe.each(['rest', 'grpc', 'gateway'] as const)('through %s', (way) => {
  const caller = { name: 'shop', id: way, environment: 'staging' } as const;

  function send(report: object): Promise<void> {
    const settings = { authToken: 'only-shop', discover: false };
    const url = way === 'rest' ? apis.url : apis.gateway;
    const client = way === 'grpc' ? new GrpcClient(apis.grpcAddress, settings) : new ManifestClient(url, settings);
    return client.calls.reportCalls(report).finally(() => client.close());
  }

  test('the member keeps only what concerns known instances, and keeps apart the calls across a boundary', async () => {
    const registry = apis.registry as LocalRegistry;
    const { revision } = registry.position();
    const kept = [failed(), failed('gone')];
    await send({ caller, instances: [...kept, failed('billing', 'production'), failed('billing', 'x'), failed('x')] });
    const { callReports } = registry;
    const ofCaller = (all: readonly StoredCallReport[]) => all.filter((each) => each.caller.id === way);
    const known = [...callReports.about('billing'), ...callReports.about('gone')];
    expect(ofCaller(known)).toMatchObject(kept.map((each) => ({ ...each, address: '127.0.0.1' })));
    expect(ofCaller(callReports.crossingTo('billing'))).toMatchObject([{ id: 'production' }]);
    expect(callReports.from(caller)).toHaveLength(3);
    expect(registry.position().revision).toBe(revision);
  });

  test.each([{ name: 'billing' }, { environment: 'production' }, { environment: undefined }, { id: 'production' }])(
    'the token cannot report for a caller with %o',
    async (other) => {
      await expect(send({ caller: { ...caller, ...other }, instances: [failed()] })).rejects.toMatchObject({
        code: 'forbidden',
      });
    },
  );

  test('a report can name a shortage of the caller', async () => {
    const unsent = { name: 'billing', id: 'staging', lease_id: 1, calls: 0, failures: 0, unsent: 7, shortage: 'ports' };
    await expect(send({ caller, instances: [unsent] })).resolves.toBeUndefined();
  });

  test('a report can count the first attempts', async () => {
    const counts = {
      ...failed(),
      first_attempts: 2,
      first_failures: 0,
      mixed_failures: true,
      first_failure_age_ms: 900,
    };
    await expect(send({ caller, instances: [counts] })).resolves.toBeUndefined();
  });

  test('a long or invalid report is refused', async () => {
    await expect(send({ caller, instances: Array(51).fill(failed()) })).rejects.toThrow('at most 50 instances');
    for (const wrong of [
      { calls: 1 },
      { failures: -1 },
      { failure: '<b>' },
      { failure: undefined },
      { first_attempts: 1 },
      { first_failures: 0 },
      { first_attempts: 1_000, first_failures: 0 },
      { first_attempts: 1, first_failures: 2 },
      { mixed_failures: true, first_attempts: -1, first_failures: 0 },
      { unsent: 1 },
      { unsent: 1, shortage: 'luck' },
    ])
      await expect(send({ caller, instances: [{ ...failed(), ...wrong }] })).rejects.toMatchObject({
        code: 'validation_error',
      });
    await expect(send({ instances: [] })).rejects.toMatchObject({ field: 'caller' });
  });
});
