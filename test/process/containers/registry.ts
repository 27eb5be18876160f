import { expect } from 'vitest';
import { fastProgram } from '../../harness/cluster.ts';
import { processPatienceMs, waitFor } from '../../harness/wait-for.ts';
import type { Daemon } from '../host-agent/network.ts';
import type { EngineHost } from './engine-host.ts';

export const soon = { timeout: processPatienceMs, interval: 200 };

const memberUrl = 'http://127.0.0.1:7500';

export const manifest = (...args: readonly string[]): string[] => [process.execPath, fastProgram(), ...args];

export async function startMember({ host }: EngineHost): Promise<void> {
  host.start(manifest('serve', '--data-dir', 'member', '--rest-port', '7500'));
  await waitFor(() => host.run('curl', '-sf', `${memberUrl}/readyz`), { what: 'the member' });
}

/** The agent has no settings, so it must choose the host's address among those of the engine's bridges. */
export function startAgent({ host, socket }: EngineHost, ...options: readonly string[]): Daemon {
  return host.start(manifest('agent', '--url', memberUrl, '--data-dir', 'agent', '--containers', socket, ...options));
}

/** Returns what the agent's DNS has for the services, in the form of `EngineHost.answering`. */
export async function inDns({ host }: EngineHost, services: readonly string[]): Promise<string[]> {
  const dig = (...query: string[]) => host.run('dig', '@127.0.0.1', '-p', '8600', '+short', ...query);
  const lines: string[] = [];
  for (const service of services) {
    for (const [, port, target = ''] of (await dig(`${service}.service.manifest`, 'SRV')).matchAll(/(\d+) (\S+)$/gm)) {
      lines.push(`${service} ${(await dig(target)).trim()}:${port}`);
    }
  }
  return lines.sort();
}

export async function why({ host }: EngineHost, service: string): Promise<string> {
  return JSON.parse((await host.request('GET', `http://127.0.0.1:8500/v1/why/${service}`)).text).summary;
}

/** Waits until containers of the services `running` respond, and returns them. */
export async function untilAnswering(engine: EngineHost, running: readonly string[]): Promise<string[]> {
  let answering: string[] = [];
  const services = async () => {
    answering = await engine.answering();
    return answering.map((line) => line.split(' ')[0]);
  };
  await expect.poll(services, soon).toEqual(running);
  return answering;
}
