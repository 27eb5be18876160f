/** The three ways to call a service that the benchmark compares. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { fetchByName, ManifestClient } from '../../../src/client/index.ts';
import { freePorts } from '../../../test/harness/cluster.ts';
import { withHttpLibraries } from '../../../test/harness/http-libraries.ts';
import { startPython } from '../../../test/harness/python.ts';
import { toolPath } from '../../../test/harness/tools.ts';
import { patienceMs, waitFor } from '../../../test/harness/wait-for.ts';
import { limitedUser } from './instances.ts';

export const callsAtOnce = 16;
const attemptTimeoutMs = 2_000;

export const haproxy: string = toolPath('haproxy');

export interface Service {
  readonly name: string;
  readonly ports: readonly number[];
  readonly registryUrl: string;
}

export interface Caller {
  /**
   * Makes this many calls, of which every fourth is a POST. Returns how many did not get the status 200.
   * @param hasLimitedUser adds the calls of that user, which do not count, and gives each call its own URL
   */
  failuresOf(count: number, hasLimitedUser?: boolean): Promise<number>;
  stop(): void;
}

type Send = (url: string, init: RequestInit) => Promise<Response>;

async function works(send: Send, url: string, init: RequestInit = {}): Promise<boolean> {
  try {
    const response = await send(url, init);
    await response.text();
    return response.status === 200;
  } catch {
    return false;
  }
}

/** A quarter of the calls do, at irregular intervals. `httpx_caller.py` has the same formula. */
const followsLimitedCall = (number: number): boolean => number ** 3 % 1_013 < 253;

async function failuresOf(send: Send, url: string, count: number, hasLimitedUser = false): Promise<number> {
  let [sent, failures] = [0, 0];
  const keepCalling = async () => {
    while (sent < count) {
      const number = sent++;
      if (hasLimitedUser && followsLimitedCall(number))
        await works(send, `${url}limited/${number}`, { headers: limitedUser });
      const init = number % 4 ? {} : { method: 'POST', body: 'order' };
      if (!(await works(send, hasLimitedUser ? `${url}${number}` : url, init))) failures++;
    }
  };
  await Promise.all(Array.from({ length: callsAtOnce }, keepCalling));
  return failures;
}

export function withFetch({ name, registryUrl }: Service): Caller {
  const client = new ManifestClient(registryUrl);
  const send = fetchByName(client, { attemptTimeoutMs });
  return { failuresOf: (...given) => failuresOf(send, `http://${name}/`, ...given), stop: () => client.close() };
}

export function withHttpx({ name, registryUrl }: Service): Caller {
  const file = fileURLToPath(new URL('httpx_caller.py', import.meta.url));
  const parameters = [file, name, String(callsAtOnce), String(attemptTimeoutMs / 1_000)];
  const child = startPython(parameters, { ...withHttpLibraries, MANIFEST_URL: registryUrl });
  child.stderr.pipe(process.stderr);
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    async failuresOf(count, hasLimitedUser = false) {
      child.stdin.write(`${count} ${hasLimitedUser}\n`);
      const { done, value } = await lines.next();
      if (done) throw new Error('The caller with httpx has ended early. Its output above names the cause.');
      return Number(value);
    },
    stop: () => child.kill(),
  };
}

export async function throughHaproxy({ ports }: Service): Promise<Caller> {
  const [port = 0] = await freePorts(1);
  const directory = mkdtempSync(join(tmpdir(), 'manifest-haproxy-'));
  const file = join(directory, 'haproxy.cfg');
  writeFileSync(file, configurationOf(port, ports));
  const child = spawn(haproxy, ['-db', '-f', file], { stdio: 'ignore' });
  const url = `http://127.0.0.1:${port}/`;
  try {
    await once(child, 'spawn');
    await waitFor(async () => (await works(fetch, url)) || undefined, { timeoutMs: patienceMs, what: 'HAProxy' });
  } catch (error) {
    child.kill();
    throw error;
  } finally {
    rmSync(directory, { recursive: true });
  }
  return { failuresOf: (...given) => failuresOf(fetch, url, ...given), stop: () => child.kill() };
}

/** HAProxy repeats the same requests as a call by name, and takes an instance out after three errors in a row. */
function configurationOf(port: number, instancePorts: readonly number[]): string {
  return `defaults
  mode http
  timeout connect 1s
  timeout client 30s
  timeout server ${attemptTimeoutMs}
listen service
  bind 127.0.0.1:${port}
  balance roundrobin
  retries 2
  option redispatch 1
  retry-on conn-failure empty-response response-timeout 502 503 504
  http-request disable-l7-retry if METH_POST
  default-server check observe layer7 error-limit 3 on-error mark-down
${instancePorts.map((each, position) => `  server s${position} 127.0.0.1:${each}\n`).join('')}`;
}
