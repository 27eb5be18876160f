import { RecentMap } from '../../base/recent-map.ts';
import { RegistryError } from '../../model/errors.ts';
import type { InstanceFilter } from '../../model/service.ts';
import { atLeast } from '../calls/arguments.ts';
import { Ending } from '../calls/ending.ts';
import { systemFacilities } from '../calls/facilities.ts';
import type { ServiceView } from '../discovery/service-view.ts';
import { Balancer, type BalancerSettings } from './balancer.ts';
import { Call } from './call.ts';
import { factsOf, optionsOf, outcomeOfError } from './fetch-requests.ts';
import { FollowedServices, type Follower } from './followed-services.ts';
import { reporterOf } from './witness.ts';

export interface ByNameOptions {
  /** The interface whose address is called. The default is `REST`. */
  readonly interface?: string | undefined;
  /** Instances with this `metadata.zone` are preferred. The default is the variable `MANIFEST_ZONE`. */
  readonly zone?: string | undefined;
  /**
   * An attempt fails if the headers of its response have not arrived after this many milliseconds. Without this option,
   * a call waits at an instance that hangs. The `signal` of a call covers all its attempts.
   */
  readonly attemptTimeoutMs?: number | undefined;
  /** Limits the instances of single services, as in `{ billing: { version: '^2' } }`. A view has its own filter instead. */
  readonly filters?: Readonly<Record<string, InstanceFilter>> | undefined;
  /**
   * The service in whose name failed calls are reported to the registry, or `false` to report nothing. The default is
   * the instance that the client has registered or serves. Without such an instance or a name, nothing is reported.
   */
  readonly reportAs?: string | false | undefined;
}

const optionNames: readonly string[] = [
  'interface',
  'zone',
  'attemptTimeoutMs',
  'filters',
  'reportAs',
] satisfies (keyof ByNameOptions)[];

/** The pauses and sessions of at least half of this many services are remembered. */
const maxBalancers = 2_000;

/**
 * Returns a `fetch` that takes the host of each URL as the name of a service, as in `http://billing/invoices/7`. If an
 * instance fails, the call continues at another instance, provided that repeating the request is safe. Create the
 * function once and keep it, because it remembers which instances have failed.
 * @param source a client, which follows each called service until it is closed, or a view of the services
 * @throws RegistryError `invalid_parameter`. A call throws the errors of `fetch`, or RegistryError `service_not_found`
 */
export function fetchByName(source: Follower | ServiceView, options: ByNameOptions = {}): typeof fetch {
  checkArguments(source, options);
  const { zone = globalThis.process?.env?.MANIFEST_ZONE, attemptTimeoutMs, filters = {} } = options;
  const settings: BalancerSettings = {
    interface: options.interface ?? 'REST',
    zone,
    facilities: systemFacilities,
    reporter: reporterOf(source, options.reportAs),
  };
  const services = 'follow' in source ? new FollowedServices(source, filters) : { viewOf: () => source };
  const balancers = new RecentMap<string, Balancer>(maxBalancers);
  return async (input, given) => {
    const isRequest = input instanceof Request;
    const url = new URL(isRequest ? input.url : input);
    const name = serviceIn(url);
    const init = isRequest ? await optionsOf(input, given) : (given ?? {});
    const view = services.viewOf(name);
    if (view.revision === null && 'calls' in source)
      await view.ready({ timeoutMs: source.calls.timeoutMs, ...(init.signal && { signal: init.signal }) });
    init.signal?.throwIfAborted();
    let balancer = balancers.get(name);
    if (!balancer) {
      balancer = new Balancer(name, settings);
      balancers.set(name, balancer);
    }
    balancer.update(view.get(name));
    return send(new Call(balancer, factsOf(url, init)), url, init, attemptTimeoutMs);
  };
}

async function send(call: Call, named: URL, given: RequestInit, timeoutMs: number | undefined): Promise<Response> {
  // A refused connection after a redirect would look like a request that no instance has seen.
  const init: RequestInit =
    /^(GET|HEAD)$/i.test(given.method ?? 'GET') || given.redirect === 'error'
      ? given
      : { ...given, redirect: 'manual' };
  for (;;) {
    const url = call.url(named.pathname, named.search.slice(1));
    try {
      const response = await (timeoutMs === undefined ? fetch(url, init) : fetchWithin(timeoutMs, url, init));
      const { status, headers } = response;
      if (!call.repeatsAfter(status, headers.get('mcp-session-id'))) return response;
      response.body?.cancel().catch(() => {});
    } catch (error) {
      const outcome = outcomeOfError(error, url, init);
      if (init.signal?.aborted) call.end(outcome);
      else if (call.repeatsAfter(outcome)) continue;
      throw error;
    }
  }
}

/** The caller's signal must also abort the reading of a body, so it stays connected for as long as that body exists. */
const openBodies = new FinalizationRegistry((ending: Ending) => ending.release());

/** The time limit ends when the headers have arrived, so that it does not cut off a stream of events. */
async function fetchWithin(timeoutMs: number, url: string, init: RequestInit): Promise<Response> {
  const timeout = new AbortController();
  const cancel = systemFacilities.after(timeoutMs, () => {
    timeout.abort(new DOMException(`${new URL(url).host} did not respond within ${timeoutMs} ms.`, 'TimeoutError'));
  });
  const ending = init.signal && new Ending([init.signal, timeout.signal]);
  let response: Response | undefined;
  try {
    response = await fetch(url, { ...init, signal: (ending ?? timeout).signal });
    return response;
  } finally {
    cancel();
    if (ending && response?.body) openBodies.register(response.body, ending);
    else ending?.release();
  }
}

/** The host never goes to DNS, where a search domain could send the caller's credentials to a stranger. */
function serviceIn({ protocol, hostname, port, username, password }: URL): string {
  if (!/^[a-z0-9-]+$/.test(hostname)) {
    const message = `'${hostname}' is not the name of a service. Call other hosts with the ordinary fetch.`;
    throw new RegistryError('service_not_found', message, { value: hostname });
  }
  if (protocol === 'http:' && !port && !username && !password) return hostname;
  const message = `Begin the URL with http://${hostname}/. The address that an instance has registered decides the port, and whether the call uses TLS.`;
  throw new RegistryError('invalid_parameter', message, { field: 'url' });
}

function checkArguments(source: unknown, options: ByNameOptions): void {
  const refuse = (field: string, message: string): never => {
    throw new RegistryError('invalid_parameter', message, { field });
  };
  const isClient = 'follow' in Object(source);
  if (!isClient && !('pick' in Object(source))) refuse('source', 'Pass a ManifestClient or a view to fetchByName.');
  const unknown = Object.keys(options).find((name) => !optionNames.includes(name));
  if (unknown)
    refuse(unknown, `"${unknown}" is not an option of fetchByName. The options are ${optionNames.join(', ')}.`);
  if (options.filters && !isClient) refuse('filters', 'A view has its own filter. To use "filters", pass the client.');
  const { reportAs = false } = options;
  if (reportAs !== false && !(typeof reportAs === 'string' && /^[a-z0-9-]{1,64}$/.test(reportAs)))
    refuse('reportAs', 'reportAs must be the name of the calling service, such as "shop", or false to report nothing.');
  if (options.attemptTimeoutMs !== undefined) atLeast(1, 'attemptTimeoutMs', options.attemptTimeoutMs);
}
