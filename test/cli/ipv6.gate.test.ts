import { networkInterfaces } from 'node:os';
import { expect, test } from 'vitest';
import { createLogger } from '../../src/server/config/logger.ts';
import { readOptions } from '../../src/server/config/options.ts';
import { serveGateway } from '../../src/server/serve-gateway.ts';
import { serveMember } from '../../src/server/serve-member.ts';
import { freePorts } from '../harness/cluster.ts';
import { waitFor } from '../harness/wait-for.ts';

const logger = createLogger('silent');

const hasIpv6 = Object.values(networkInterfaces()).some((addresses) =>
  addresses?.some(({ family }) => family === 'IPv6'),
);

test.skipIf(!hasIpv6).each(['::1', '::'])('a member and a gateway listen on the IPv6 address %s', async (host) => {
  const [rest, grpc, peer, port = 0] = await freePorts(4);
  const flags = { host, 'rest-port': `${rest}`, 'grpc-port': `${grpc}`, 'peer-port': `${peer}`, storage: 'memory' };
  const member = await serveMember(readOptions({ flags: { ...flags, anonymous: 'write' }, environment: {} }), logger);
  const gateway = await serveGateway({ endpoints: [`[::1]:${grpc}`], host, port, allowedHosts: [] }, logger);
  try {
    for (const each of [rest, port]) {
      const ready = async () => {
        const response = await fetch(`http://[::1]:${each}/readyz`);
        return response.ok ? response.text() : undefined;
      };
      expect(await waitFor(ready, { timeoutMs: 60_000, what: `readiness on port ${each}` })).toBe('ready\n');
    }
  } finally {
    await gateway.stop();
    await member.stop();
  }
});
