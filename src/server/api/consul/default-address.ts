import { isLoopback } from '../../../shared/base/loopback.ts';
import { accepts } from '../../../shared/base/own-address.ts';
import { LogLimit } from '../../../shared/base/runtime/log-limit.ts';
import { type ConsulDefinition, parseService } from '../../../shared/consul/definitions.ts';
import type { CompatOptions } from '../api-options.ts';
import type { RestRequest } from '../http/route.ts';
import { machineOf } from './requests.ts';

/** A program that registers before it opens its port has usually opened it after this time. */
const startMs = 30_000;

const laterLooks = new LogLimit();

/**
 * Returns the address that the caller's services get if they name none. A caller on loopback shares the machine of this member,
 * and other machines know that machine by the member's host.
 */
export function defaultAddressOf(request: RestRequest, { networkHost }: CompatOptions): string {
  const machine = machineOf(request);
  return isLoopback(machine) ? (networkHost ?? machine) : machine;
}

/**
 * Parses the service in a request. If it names no address and listens only on loopback, it keeps that address, because no caller
 * would reach it at the member's host.
 */
export async function parseOwnService(
  request: RestRequest,
  agent: string,
  options: CompatOptions,
): Promise<ConsulDefinition> {
  const [machine, host] = [machineOf(request), defaultAddressOf(request, options)];
  const service = parseService(request.body, agent, host);
  // The client of a proxy must not learn which ports of this machine are open.
  const { source, logger } = request.call;
  if (host === machine || source.isProxy || service.port === 0) return service;
  const local = parseService(request.body, agent, machine);
  if (local.address === service.address) return service;
  const { name, port } = service;
  if (await accepts(machine, port)) return (await accepts(host, port)) ? service : local;
  const warnIfOnlyLocal = async () => {
    if (!(await accepts(machine, port)) || (await accepts(host, port))) return;
    const text = `a service without Address has got the address ${host}, but listens only on ${machine}, so no caller reaches it. Set its Address to ${machine}, or let it listen on all interfaces`;
    logger.warn({ service: name, port }, text);
  };
  if (laterLooks.take()) setTimeout(warnIfOnlyLocal, startMs).unref();
  return service;
}
