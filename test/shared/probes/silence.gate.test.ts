/** Released clients recognise silence by the output of a probe. So the prober must produce the texts of their shared cases. */

import { readFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { silenceCodeOf } from '../../../src/shared/model/checks/probe-results.ts';
import { Prober } from '../../../src/shared/probes/prober.ts';
import type { ProbedType, silenceOutputs } from '../../../src/shared/replicated/checks/checks.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';

type Step = Partial<Record<'state' | 'shows', readonly Partial<InstanceRecord>[]>>;

const cases: readonly { readonly steps: readonly Step[] }[] = JSON.parse(
  readFileSync(new URL('../../client-cases/client-partition-cases.json', import.meta.url), 'utf8'),
);

/** Returns the status that both clients show after their own cut, if the only probe of an instance has this output. */
function statusInClients(output: string) {
  const hasOutput = ({ checks = [] }: Partial<InstanceRecord>) =>
    checks.length === 1 && checks[0]?.type !== 'reported' && checks[0]?.output === output;
  return cases.flatMap(({ steps }) => steps).find(({ state }) => state?.some(hasOutput))?.shows?.[0]?.status;
}

/** Probes with a socket that connects to nothing. The socket fails with the error code, or hangs if there is none. */
async function probe(type: ProbedType, code: string | null): Promise<string> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  const connect = vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket) {
    setImmediate(() => (code ? this.destroy(Object.assign(new Error(), { code })) : vi.advanceTimersByTime(1_000)));
    return Object.assign(this, { connecting: true });
  });
  onTestFinished(() => {
    connect.mockRestore();
    vi.useRealTimers();
  });
  const target = type === 'tcp' || type === 'grpc' ? '127.0.0.1:9000' : 'http://127.0.0.1:9000/';
  const check = { id: type, type, target, interval: 10, timeout: 1 };
  const result = await new Prober([]).probe(check, { address: '127.0.0.1', isLocal: true });
  expect(result?.status).toBe('critical');
  return result?.output ?? '';
}

const errors: Record<Exclude<keyof typeof silenceOutputs, 'ttl_expired'>, string | null> = {
  connect_timeout: null,
  host_unreachable: 'EHOSTUNREACH',
  network_unreachable: 'ENETUNREACH',
};

describe.each(['tcp', 'http', 'grpc', 'mcp'] as const)('a probe of the type %s', (type) => {
  test.each(Object.entries(errors))('reports %s with an output that clients take as silence', async (code, error) => {
    const output = await probe(type, error);
    expect([silenceCodeOf(type, output), statusInClients(output)], output).toEqual([code, 'up']);
  });

  test('reports a refused connection with an output that clients take as a failure', async () => {
    const output = await probe(type, 'ECONNREFUSED');
    expect([silenceCodeOf(type, output), statusInClients(output)], output).toEqual([undefined, 'unhealthy']);
  });
});
