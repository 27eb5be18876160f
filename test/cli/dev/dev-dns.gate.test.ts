import { createSocket } from 'node:dgram';
import { expect, it, onTestFinished } from 'vitest';
import { renderFirstSteps } from '../../../src/cli/commands/cluster/dev.ts';
import { withDns } from '../../../src/cli/dev/dev-dns.ts';
import { planCluster } from '../../../src/cli/dev/dev-plan.ts';
import { memberOptionsFrom } from '../../../src/cli/options/member-flags.ts';
import { freePorts } from '../../harness/cluster.ts';

/** @param dnsPorts those that the members would get */
async function planned(dnsPorts: readonly number[], environment = {}) {
  const warnings: string[] = [];
  const members = dnsPorts.flatMap((port) => planCluster(1, port - 100, 'd'));
  const plan = await withDns(members, memberOptionsFrom({}, environment), (text) => warnings.push(text));
  return { plan, warnings, ports: plan.map(({ dnsPort }) => dnsPort) };
}

it('turns DNS on where its port is available, and shows a query for that member', async () => {
  const [taken = 0, free = 0] = await freePorts(2);
  const socket = createSocket('udp4');
  onTestFinished(() => void socket.close());
  await new Promise<void>((bound) => socket.bind(taken, '127.0.0.1', bound));
  const { plan, ports, warnings } = await planned([taken, free, 65_536]);
  expect(ports).toEqual([undefined, free, undefined]);
  expect(plan.map(({ serveArguments }) => serveArguments.join(' ').endsWith(`--dns-port ${free}`))).toEqual([
    false,
    true,
    false,
  ]);
  expect(warnings).toEqual(
    [taken, 65_536].map((port) => `node-1 runs without DNS, because port ${port} is not available`),
  );
  expect(renderFirstSteps(plan, null)).toContain(`dig @127.0.0.1 -p ${free} hello.service.manifest SRV\n`);
});

it.each([{ MANIFEST_SECURE: 'true' }, { MANIFEST_ANONYMOUS: 'none' }])(
  'needs allowed networks with %j',
  async (closed) => {
    const free = await freePorts(1);
    const { plan, ports, warnings } = await planned(free, closed);
    expect([ports, warnings]).toEqual([[undefined], [expect.stringContaining('MANIFEST_DNS_ALLOW')]]);
    expect(renderFirstSteps(plan, null)).not.toContain('dig');
    expect((await planned(free, { ...closed, MANIFEST_DNS_ALLOW: '127.0.0.1' })).ports).toEqual(free);
  },
);
