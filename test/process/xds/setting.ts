import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { AssertionFailure, type Cluster, clusterSecret, fastProgram, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { type Caller, isFailure } from './callers.ts';

export const timeoutMs = 60_000;

/** Runs `chora-manifest` as an operator in the cluster's directory, and returns its standard output. */
export async function command(cluster: Pick<Cluster, 'directory'>, ...parameters: readonly string[]): Promise<string> {
  const options = { cwd: cluster.directory, env: { MANIFEST_CLUSTER_SECRET: clusterSecret } };
  return (await promisify(execFile)(process.execPath, [fastProgram(), ...parameters], options)).stdout;
}

/** Saves the unchanged output of `chora-manifest xds-bootstrap`, and returns the path of the file. */
export async function bootstrapFile(cluster: Cluster, ...flags: readonly string[]): Promise<string> {
  const file = join(cluster.directory, `xds-${randomUUID()}.json`);
  writeFileSync(file, await command(cluster, 'xds-bootstrap', ...flags));
  return file;
}

export interface Gateway {
  readonly xdsPort: number;
  stop(): Promise<void>;
}

export async function startGateway(cluster: Cluster, ...flags: readonly string[]): Promise<Gateway> {
  const [port = 0, xdsPort = 0] = await freePorts(2);
  const ports = ['--port', String(port), '--xds-port', String(xdsPort)];
  const parameters = [fastProgram(), 'gateway', ...ports, '--endpoints', cluster.grpcAddresses.join(), ...flags];
  const child = spawn(process.execPath, parameters, { cwd: cluster.directory, env: {}, stdio: 'ignore' });
  const exited = once(child, 'exit');
  const stop = async () => {
    child.kill('SIGKILL');
    await exited;
  };
  const serves = async () => (await call(`http://127.0.0.1:${port}`, 'GET', '/readyz')).status === 200 || undefined;
  try {
    await waitFor(serves, { timeoutMs, what: 'the gateway to serve' });
  } catch (error) {
    await stop();
    throw error;
  }
  return { xdsPort, stop };
}

/**
 * Calls until a whole sample in a row has reached only these servers, and each of them has had a call.
 * @throws AssertionFailure as soon as a call fails, unless `mayFail` is set
 */
export async function reaches(caller: Caller, name: string, ids: readonly string[], mayFail = false): Promise<void> {
  const reached = new Set<string>();
  const look = async (): Promise<true> => {
    const outcomes = await caller.call(name, caller.sampleSize);
    const failure = outcomes.find(isFailure);
    if (failure && !mayFail) throw new AssertionFailure(`A call to ${name} ${failure}`);
    if (outcomes.every((id) => ids.includes(id))) for (const id of outcomes) reached.add(id);
    else reached.clear();
    if (reached.size < ids.length) throw new Error(`the last calls had the outcomes ${[...new Set(outcomes)]}`);
    return true;
  };
  await waitFor(look, { timeoutMs, everyMs: 20, what: `calls to ${name} to reach ${ids}` });
}
