/** Consul 1.7.3, a member and a host agent get checks with unusual spellings of a loopback address, and probe the test's servers. */

import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import { networkInterfaces } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { startAgentAndMember } from './agent-and-member.ts';
import { consulProgram, startConsul } from './real-consul.ts';

const hasIpv6 = networkInterfaces().lo?.some(({ address }) => address === '::1');

const hostsOfUrls = [
  ...['[127.0.0.1]', '[127.0.0.010]', '127.0.0.09', '[localhost]', '[]', 'user:secret@', 'user:secret@[127.0.0.1]'],
  ...(hasIpv6 ? ['::1', '[::1%25lo]', '[::ffff:127.0.0.01]'] : []),
];
const hostsOfTcp = ['[127.0.0.1]', '[localhost]', '[]', ...(hasIpv6 ? ['[::1%lo]'] : [])];
const addresses = ['127.0.0.1', '127.0.0.9', '127.0.0.10', ...(hasIpv6 ? ['::1'] : [])];

/** `localhost` can mean either loopback address. */
function describeProbe({ socket, url, headers }: IncomingMessage): string {
  return `${socket.localAddress?.replace(/^::1$/, '127.0.0.1')} ${url} ${headers.authorization}`;
}

test.runIf(consulProgram && process.platform === 'linux')('a check reaches what it reaches with Consul', async () => {
  const [port] = await freePorts(1);
  const probes: Record<string, Record<string, string>> = { consul: {}, member: {}, agent: {} };
  for (const address of addresses) {
    const server = createServer((request, response) => {
      const { 'x-prober': prober, 'x-host': host } = request.headers;
      Object.assign(probes[String(prober)] ?? {}, { [String(host)]: describeProbe(request) });
      response.end();
    });
    await once(server.listen(port, address), 'listening');
    onTestFinished(() => void server.close().closeAllConnections());
  }
  const consul = await startConsul();
  onTestFinished(consul.stop);
  const { member, agent, stop } = await startAgentAndMember();
  onTestFinished(stop);
  const urls = Object.entries({ consul: consul.url, member, agent });
  for (const [prober, url] of urls) {
    const checks = [
      ...hostsOfUrls.map((host) => ({
        HTTP: `http://${host}:${port}/health?a=[b]`,
        Header: { 'X-Prober': [prober], 'X-Host': [host] },
      })),
      ...hostsOfTcp.map((host) => ({ TCP: `${host}:${port}` })),
    ];
    for (const [position, check] of checks.entries()) {
      const service = { ID: `${prober}-${position}`, Name: `of-${prober}`, Check: { ...check, Interval: '1s' } };
      const { status, body } = await call(url, 'PUT', '/v1/agent/service/register', service);
      expect(status, `${JSON.stringify(check)} at the ${prober}: ${body}`).toBe(200);
    }
  }
  for (const [prober, url] of urls) {
    const readPassing = async () => (await call(url, 'GET', `/v1/health/service/of-${prober}?passing`)).body;
    await expect.poll(readPassing).toHaveLength(hostsOfUrls.length + hostsOfTcp.length);
  }
  expect(probes).toEqual({ consul: probes.consul, member: probes.consul, agent: probes.consul });
});
