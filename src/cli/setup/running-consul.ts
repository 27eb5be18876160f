/** This file asks the Consul agent of this host whether `setup` may stop it. */

import { z } from 'zod';
import { printable } from '../../shared/base/text/printable.ts';
import { serversService } from '../../shared/consul/members-alias.ts';
import { type ConsulApi, readBody } from '../../sync/consul/consul-api.ts';
import { isFiltered } from '../../sync/consul/consul-reads.ts';
import { OriginError } from '../../sync/origin-error.ts';
import { consulAt } from '../consul/connect.ts';
import { namesText } from '../consul/leftovers.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import type { Show } from './service.ts';

const timeoutMs = 10_000;
const skipAdvice = 'To switch without this test, stop Consul first.';

const self = z.object({ Config: z.object({ NodeName: z.string() }) });
const sessions = z.array(z.object({ ID: z.string(), Name: z.string().default('') })).nullable();
const byId = z.record(z.string(), z.unknown());

/**
 * @param report the output of the agent's dry run, which has the addresses of Consul's files and all that the agent takes over
 * @throws CommandError if the host has sessions in Consul, if a registration would be lost, or if Consul does not say
 */
export async function refuseToStopConsul(node: string, report: string, show: Show): Promise<void> {
  const url = apiUrlIn(report);
  if (url === undefined) return show('warning: Consul has no HTTP API, so its sessions and services were not checked.');
  const consul = consulAt(url, timeoutMs);
  try {
    const name = (await read(consul, '/v1/agent/self', self))?.Config.NodeName ?? node;
    refuseSessions((await read(consul, `/v1/session/node/${encodeURIComponent(name)}`, sessions)) ?? []);
    const [services, checks] = [
      await read(consul, '/v1/agent/services', byId),
      await read(consul, '/v1/agent/checks', byId),
    ];
    refuseLosses(Object.keys(services ?? {}), Object.keys(checks ?? {}), report);
  } catch (error) {
    if (!(error instanceof OriginError)) throw error;
    // No program can renew a session or register a service at a port that is closed.
    if (Object(error.cause).code === 'ECONNREFUSED')
      return show(`warning: Consul does not listen at ${url}, so its sessions and services were not checked.`);
    const isRefused = error.failure === 'unauthorized';
    const fix = isRefused
      ? 'set CONSUL_HTTP_TOKEN to a token that reads the agent, its sessions and its services'
      : error.hint;
    throw new CommandError(
      `Consul keeps running, because it does not show the locks and services of this host: ${error.message}`,
      isRefused ? exitCodes.unauthorized : exitCodes.unavailable,
      `${fix ?? 'wait until Consul works'}, and repeat this command. ${skipAdvice}`,
    );
  }
}

/** @returns `null` if Consul does not have the path. @throws OriginError unless the response is complete */
async function read<T>(consul: ConsulApi, path: string, schema: z.ZodType<T>): Promise<T | null> {
  const response = await consul.call({ method: 'GET', path });
  if (isFiltered(response)) throw new OriginError(`it hides a part of ${path}`, 'unauthorized');
  const body = readBody(response, schema);
  if (body !== null || response.status === 404 || response.text.trim() === 'null') return body;
  throw new OriginError(`${consul.url} responded to ${path}, but not as Consul does`, 'unexpected');
}

/** A session without a lock counts too, because its program waits for a lock and would get it in Manifest. */
function refuseSessions(found: NonNullable<z.infer<typeof sessions>>): void {
  if (found.length === 0) return;
  throw new CommandError(
    `Consul keeps running, because this host has sessions there ${printable(namesText(found.map(({ ID, Name }) => Name || ID)))}. A lock could get a second holder in Manifest`,
    exitCodes.failure,
    `stop their programs on all hosts (docs/leaving-consul.md#5-move-the-programs-that-share-a-lock), wait until the sessions end, and repeat this command. ${skipAdvice}`,
  );
}

function refuseLosses(serviceIds: readonly string[], checkIds: readonly string[], report: string): void {
  const lines = report.split('\n');
  const taken = lines.flatMap((line) => /^From Consul's data: (.*)/.exec(line)?.[1] ?? []);
  const ids = new Set([
    ...taken.map((text) => /^service .*? with the id (.*)/.exec(text)?.[1]),
    // The second column of the table has the ids from the files.
    ...lines.map((line) => line.split(/ {2,}/)[1]),
  ]);
  const maintenances = checkIds.flatMap((id) => {
    const owner = id === '_node_maintenance' ? 'the node' : /^_service_maintenance:(.*)/s.exec(id)?.[1];
    return owner === undefined ? [] : `maintenance of ${owner}`;
  });
  const lost = [
    ...serviceIds.filter((id) => id !== serversService && !ids.has(printable(id))).map((id) => `service ${id}`),
    ...maintenances.filter((text) => !taken.includes(printable(text))),
  ];
  if (lost.length === 0) return;
  throw new CommandError(
    `Consul keeps running, because the agent cannot take over all that is registered there ${printable(namesText(lost, 20))}`,
    exitCodes.failure,
    `correct the warnings above, and check that data_dir is set and that the agent's own data directory is empty. Or remove these registrations from Consul. Then repeat this command. ${skipAdvice}`,
  );
}

/** The host agent listens where Consul does, so the first line of the report has the address of Consul's API. */
function apiUrlIn(report: string): string | undefined {
  const [, kind, host = '', port] = /, (API|HTTPS)[ a-z]* on (\S+):(\d+)/.exec(report.split('\n')[0] ?? '') ?? [];
  const reachable = { '0.0.0.0': '127.0.0.1', '[::]': '[::1]' }[host] ?? host;
  return kind && `${kind === 'API' ? 'http' : 'https'}://${reachable}:${port}`;
}
