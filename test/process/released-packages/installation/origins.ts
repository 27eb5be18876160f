/** A real Consul and another region, whose instances the syncs of the installation copy. */

import { registration } from '../../../harness/rest.ts';
import { consulProgram } from '../../consul/real-consul.ts';
import { until } from '../load.ts';
import type { Installation, Release } from './installation.ts';

const [consul, abroad] = ['http://127.0.0.1:8500', 'http://127.0.0.1:9500'];

export async function startOrigins(site: Installation): Promise<void> {
  const settings = 'disable_update_check = true';
  await site.restart('consul', 'origins', [consulProgram, 'agent', '-dev', '-log-level=err', '-hcl', settings]);
  const member = 'serve --datacenter abroad --rest-port 9500 --grpc-port 9502 --data-dir data';
  await site.restart('abroad', 'origins', site.commandLine('old', member.split(' ')));
}

export async function restartSyncs(site: Installation, release: Release): Promise<void> {
  for (const [source, origin] of Object.entries({ consul: ['consul', consul], abroad: ['manifest', abroad] })) {
    const command = site.commandLine(release, ['sync', ...origin, '--source', source]);
    await site.restart(`sync-${source}`, 'origins', command, site.reach('syncs'));
  }
}

export function registerInConsul({ hosts }: Installation, Name: string, ID: string, Meta = {}): Promise<unknown> {
  const service = { Name, ID, Meta, Address: hosts.origins.address, Port: 80 };
  const send = () => hosts.origins.request('PUT', `${consul}/v1/agent/service/register`, service);
  return until('Consul', async () => (await send()).status === 200);
}

/** Registers an instance of `copied` at both origins, and waits for the copies. */
export async function expectCopies(site: Installation, id: string): Promise<void> {
  const metadata = { environment: 'production' };
  await registerInConsul(site, 'copied', id, metadata);
  const body = JSON.stringify(registration('copied', id, { permanent: true, metadata }));
  const send = () => site.hosts.origins.run('curl', '-sS', '--fail', '--json', body, `${abroad}/v1/services`);
  await until('the other region', () => send().then(() => true));
  await until(`the copies of ${id}`, async () => {
    const copies: { id: string }[] = await site.send('GET', 'services?service=copied&datacenter=*&status=up');
    return copies.filter((copy) => copy.id.includes(id)).length === 2;
  });
}
