/** Starts programs that become a service with the `serve` of a contender. */

import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import type { InstanceRecord, RegistrationBody } from '../../../src/shared/replicated/records.ts';
import { howToInstallPackages, modulePaths } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isMissing, timeoutMs } from '../programs/program.ts';
import { type Launch, Program, withNode, withPython } from './program.ts';
import type { Arrival } from './traffic.ts';
import type { Trial } from './trial.ts';

export type ServerKind = 'node:http' | 'http.server' | 'uvicorn';

const hasUvicorn = !isMissing(modulePaths('uvicorn'), howToInstallPackages);

/** One kind of server for each language. */
export const plainServers: readonly ServerKind[] = ['node:http', 'http.server'];

export const allServers: readonly ServerKind[] = hasUvicorn ? [...plainServers, 'uvicorn'] : plainServers;

export interface ServiceSettings extends Pick<RegistrationBody, 'name' | 'metadata' | 'ttl'> {
  readonly kind: ServerKind;
  /** The default is `127.0.0.1`. */
  readonly host?: string;
  /** The default is any free port. */
  readonly port?: number;
  /** A server of Node.js can have this many worker processes. */
  readonly workers?: number;
}

export function describeLaunch({ contender: { root }, registry }: Trial, settings: ServiceSettings): Launch {
  const { command, env } =
    settings.kind === 'node:http'
      ? withNode(root, settings.workers ? 'workers.mjs' : 'service.mjs')
      : withPython(root, 'service.py');
  const SERVICE = JSON.stringify({ host: '127.0.0.1', port: 0, ...settings });
  return { command, env: { ...env, MANIFEST_URL: registry, SERVICE } };
}

/** Repeats the request while a busy member refuses it. */
export function listInstances({ registry }: Trial, name: string): Promise<InstanceRecord[]> {
  const read = async (): Promise<InstanceRecord[] | undefined> => {
    const { status, body } = await call(registry, 'GET', `/v1/services/${name}/instances`);
    if (status === 404) return [];
    return status === 200 ? body : undefined;
  };
  return waitFor(read, { timeoutMs, everyMs: 300, what: `the instances of ${name}` });
}

export interface Service {
  readonly program: Program<Arrival>;
  /** The id of its instance, or of one of its workers. */
  readonly id: string;
  readonly address: string;
}

/** Waits until the program has registered. Start the programs of one service one after the other. */
export async function startService(
  trial: Trial,
  settings: ServiceSettings,
  onArrival: (arrival: Arrival) => void = () => {},
): Promise<Service> {
  const formerIds = (await listInstances(trial, settings.name)).map(({ id }) => id);
  const program = new Program(describeLaunch(trial, settings), onArrival);
  trial.hooks.onTestFinished(() => program.stop('SIGKILL'));
  const findOwn = async (): Promise<InstanceRecord | undefined> => {
    const added = (await listInstances(trial, settings.name)).filter(({ id }) => !formerIds.includes(id));
    if (added.length < (settings.workers ?? 1)) throw new Error(`The program has printed: ${program.errors}`);
    return added[0];
  };
  const { id, interfaces } = await waitFor(findOwn, { timeoutMs, everyMs: 300, what: `${settings.kind} to register` });
  return { program, id, address: String(interfaces.REST) };
}

export type StreamPath = '/feed' | '/quiet-feed' | '/answer' | '/pausing-answer' | '/logs/short' | '/logs/long';

export interface OpenResponse {
  /** The whole body, or nothing if the response has ended with an error. */
  readonly body: Promise<string | undefined>;
}

/** Sends a GET on a new connection, and waits for the headers of its response. */
export async function openResponse({ address }: Service, path: StreamPath | '/pid'): Promise<OpenResponse> {
  const request = get(address + path, { agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  request.on('error', (error) => response.destroy(error));
  return { body: text(response).catch(() => undefined) };
}

/** Returns the seconds from SIGTERM to the end of the process. */
export async function timeStop({ program }: Service): Promise<number> {
  if (!program.isRunning) throw new Error(`The program has ended before its stop: ${program.errors}`);
  const beganMs = performance.now();
  await program.stop('SIGTERM');
  return secondsSince(beganMs);
}

export function secondsSince(beganMs: number): number {
  return Math.round((performance.now() - beganMs) / 100) / 10;
}
