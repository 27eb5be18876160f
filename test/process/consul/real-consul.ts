import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';

/** Empty if it is not installed. */
export const consulProgram = toolPath('consul');

export interface RealConsul {
  readonly url: string;
  readonly dnsPort: number;
  stop(): Promise<void>;
}

/** One agent with its data in memory, on loopback only. @param settings further lines of its configuration */
export async function startConsul(...settings: readonly string[]): Promise<RealConsul> {
  const [http, serf, server, wan, dnsPort = 0] = await freePorts(5);
  const configuration = [
    `ports { http = ${http}, serf_lan = ${serf}, server = ${server}, serf_wan = ${wan}, dns = ${dnsPort}, grpc = -1 }`,
    'disable_update_check = true',
    // Otherwise a new output reaches the catalog minutes later.
    'check_update_interval = "0s"',
    ...settings,
  ];
  const flags = ['-dev', '-bind=127.0.0.1', '-client=127.0.0.1', '-node=real', '-log-level=err'];
  const child = spawn(consulProgram, ['agent', ...flags, ...configuration.flatMap((line) => ['-hcl', line])], {
    stdio: 'ignore',
    env: {},
  });
  const url = `http://127.0.0.1:${http}`;
  // With ACLs, only a token can read the checks.
  const token = /master = "(.+?)"/.exec(settings.join('\n'))?.[1] ?? '';
  try {
    // Consul registers the check of its node a moment after its election, and creates no session without that check.
    const look = async () => (await call(url, 'GET', `/v1/health/state/passing?token=${token}`)).body?.[0]?.CheckID;
    await waitFor(look, { what: 'Consul to register its node' });
  } catch (error) {
    await end(child);
    throw error;
  }
  return { url, dnsPort, stop: () => end(child) };
}

export async function end(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'exit');
}
