import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Channel } from '../../../src/client/grpc/channel.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { DecodedServices } from '../../../src/server/gateway/decoded-services.ts';
import { GatewayCalls } from '../../../src/server/gateway/gateway-calls.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { messageOf } from '../../../src/shared/grpc-messages/protocol.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { useIdleClock } from '../../client/idle-clock.ts';
import { useVirtualTime } from '../../virtual-time.ts';

useVirtualTime();

let registry: TestRegistry;
let direct: ManifestClient;
let gateway: GatewayCalls;

async function start() {
  registry = await startTestRegistry();
  direct = new ManifestClient(registry.url, { discover: false });
  gateway = new GatewayCalls([registry.grpcAddress], { discover: false });
}

useIdleClock();

afterEach(async () => {
  vi.restoreAllMocks();
  direct.close();
  gateway.close();
  await registry.close();
});

const register = (name: string, id: string, metadata = {}) =>
  direct.register({ name, id, version: '1.0.0', interfaces: { REST: 'http://10.0.0.1' }, metadata });

/** Returns a function that lists the methods which the gateway has called since. */
function spyOnCalls() {
  const spy = vi.spyOn(Channel.prototype, 'call');
  return () => spy.mock.calls.map(([method]) => method).filter((method) => method.startsWith('Get'));
}

describe('lookups', () => {
  beforeEach(start);

  test('that arrive together share one call, and get the records of a member', async () => {
    await register('web', 'a', { tags: ['blue'] });
    await register('web', 'b');
    await register('db', 'a');
    const called = spyOnCalls();
    const queries = [
      ['web', {}],
      ['web', {}],
      ['web', { tags: ['blue'] }],
      ['db', {}],
      ['nobody', {}],
    ] as const;
    const found = await Promise.all(queries.map(([name, filter]) => gateway.getInstances(name, filter)));
    expect(called()).toEqual(['GetServices']);
    for (const [at, [name, filter]] of queries.entries()) {
      expect(found[at]).toMatchObject({ value: await direct.getInstances(name, filter), staleness_ms: null });
    }
    expect((await gateway.getInstances('db', {}, { consistency: 'stale' })).staleness_ms).toBeTypeOf('number');
  });

  test('never get the result of a call that left before they began', async () => {
    const { call } = Channel.prototype;
    let release = () => {};
    const hasResponse = new Promise<void>((arrived) => {
      vi.spyOn(Channel.prototype, 'call').mockImplementationOnce(async function (this: Channel, ...request) {
        const response = await call.apply(this, request);
        arrived();
        await new Promise<void>((resolve) => {
          release = resolve;
        });
        return response;
      });
    });
    const early = gateway.getInstances('web');
    await hasResponse;
    await register('web', 'a');
    const late = gateway.getInstances('web');
    release();
    expect([(await early).value.length, (await late).value.length]).toEqual([0, 1]);
  });

  test('all get their result if one response cannot hold them, or one request', async () => {
    const names = Array.from({ length: 300 }, (_, i) => `web-${i}`);
    for (const name of names) await register(name, 'a', { text: 'x'.repeat(8_000) });
    const called = spyOnCalls();
    const found = await Promise.all(names.map((name) => gateway.getInstances(name)));
    expect(found.map(({ value }) => value[0]?.name)).toEqual(names);
    expect(called().length).toBeGreaterThan(2);
  });

  test('are not failed by a wrong lookup in their batch', async () => {
    await register('web', 'a');
    const results = await Promise.allSettled([gateway.getInstances('web'), gateway.getInstances('no name')]);
    expect(results).toMatchObject([{ value: { value: [{ id: 'a' }] } }, { reason: { code: 'validation_error' } }]);
  });

  test('show each heartbeat, and decode only the records that have changed', async () => {
    for (const id of ['a', 'b']) await register('web', id);
    const before = (await gateway.getInstances('web')).value;
    await registry.advance(1_000);
    await direct.heartbeat({ name: 'web', id: 'b' });
    const after = (await gateway.getInstances('web')).value;
    expect(after).toEqual(await direct.getInstances('web'));
    expect(after.map((record, at) => record === before[at])).toEqual([true, false]);
    const page = messageOf('manifest.v1.GetServiceResponse');
    const decoded = new DecodedServices(1e6);
    for (const instances of [after, after.slice(1), after.toReversed(), []]) {
      expect(inOneGo(decoded.decoding('web', page.serialize({ instances })))).toEqual(instances);
    }
  });
});
