import { networkInterfaces } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { HttpFront } from '../../../src/agent/forward/http-front.ts';
import { agentLimits, limitsWithin } from '../../../src/agent/forward/limits.ts';
import { listenOnAll } from '../../../src/agent/listening.ts';

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'));

test.each(['0.0.0.0', ...(hasIpv6 ? ['0.0.0.0 ::1', '::'] : [])])(
  '%s serves local callers of each IP version as local',
  async (hosts) => {
    const front = new HttpFront({
      serve: async ({ headers }) => ({ status: 200, headers: {}, body: Buffer.from(String(headers.via)) }),
      allowedHosts: [],
      limits: agentLimits,
      log: { info() {}, warn() {}, error() {} },
    });
    onTestFinished(() => front.close());
    const port = await listenOnAll(front, 'http', hosts.split(' '), 0);
    for (const host of ['127.0.0.1', ...(hasIpv6 ? ['[::1]'] : [])])
      expect(await (await fetch(`http://${host}:${port}/`)).text()).toMatch(/^1.1 manifest-agent-\w+$/);
  },
);

test.each([
  ['EAFNOSUPPORT', 0],
  ['EADDRNOTAVAIL', 0],
  ['EADDRINUSE', 1],
])('IPv4 is served if IPv6 fails with %s', async (code, warnings) => {
  const listen = async (host: string, port: number) =>
    host === '::' ? Promise.reject(Object.assign(new Error(code), { code })) : port;
  const warn = vi.fn();
  expect(await listenOnAll({ listen }, 'dns', ['0.0.0.0'], 8600, { warn })).toBe(8600);
  expect(warn).toHaveBeenCalledTimes(warnings);
  expect(await listenOnAll({ listen }, 'dns', ['::'], 8600).catch(() => null)).toBe(warnings ? null : 8600);
});

test.each([
  [256, 128],
  [1_024, 512],
  [4_096, 1_024],
])('of %i open files, the limits leave %i to the agent', (files, left) => {
  const { connections, requests, blockingQueries, dnsConnections, recursions } = limitsWithin(files, {
    http: 2,
    dns: 2,
  });
  expect(2 * (connections + dnsConnections) + requests + blockingQueries + recursions).toBeLessThanOrEqual(
    files - left,
  );
  expect(connections).toBeGreaterThan(blockingQueries);
});
