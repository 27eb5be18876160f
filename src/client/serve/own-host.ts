import { isLoopback, isLoopbackUrl } from '../../shared/base/loopback.ts';
import { bestSource, sourcesTowards } from '../../shared/base/own-address.ts';
import { withoutBrackets } from '../../shared/base/text/brackets.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { invalidParameter, RegistryError } from '../../shared/replicated/errors.ts';
import { Ending } from '../calls/ending.ts';
import { sleep, systemFacilities } from '../calls/facilities.ts';

/** A host agent that restarts is back within this time. */
const agentRestartMs = 3_000;
const retryMs = 250;

/** An agent responds only after it has waited up to 5 s for the members. */
const agentResponseMs = 10_000;

interface AgentSelf {
  readonly Config?: { readonly Server?: boolean };
  readonly Member?: { readonly Addr?: string };
}

const isOneAddress = (bound: string | undefined): boolean => !!bound && bound !== '0.0.0.0' && bound !== '::';

/** Whether `ownHost` has to detect the host, because neither the server nor the user states it. */
export const isDetected = (bound: string | undefined): boolean => !isOneAddress(bound) && !process.env.MANIFEST_ADDRESS;

/**
 * Chooses the host at which other machines reach a server. `own_host.py` has the same rule for Python.
 * @param bound the address on which the server listens, if it is known
 * @param members the URLs or gRPC addresses of members
 * @throws RegistryError `service_unavailable` if this machine has no route to a member, or if its host agent may be down
 */
export async function ownHost(
  bound: string | undefined,
  members: readonly string[],
  signal?: AbortSignal,
): Promise<string> {
  if (bound && isOneAddress(bound)) return bound;
  if (process.env.MANIFEST_ADDRESS) return checkedHost(process.env.MANIFEST_ADDRESS);
  const [only = ''] = members.length === 1 ? members : [];
  const mayBeAgent = /^http:/i.test(only) && isLoopbackUrl(only);
  const ofAgent = mayBeAgent && (await agentHost(only, signal));
  if (ofAgent) return ofAgent;
  const host = await hostTowards(members, bound);
  if (host) return host;
  const message = `The address of this service is unknown, because no route leads from its server to a member. Check the addresses of the members, or set MANIFEST_ADDRESS.`;
  throw new RegistryError('service_unavailable', message);
}

/**
 * Replaces a detected loopback host by this machine's address if the members advertise network addresses, because callers
 * on other machines are then likely. A development cluster advertises loopback.
 * @throws RegistryError if no member responds
 */
export async function outwardHost(
  host: string,
  bound: string | undefined,
  readStatus: () => Promise<Pick<ClusterStatus, 'members'>>,
): Promise<string> {
  if (!isDetected(bound) || !isLoopback(host)) return host;
  const { members } = await readStatus().catch((error: unknown) => {
    // A proxy can refuse this path, and serve all others.
    if (error instanceof RegistryError && !error.retryable) return { members: [] };
    throw error;
  });
  const advertised = members
    .map(({ rest_address }) => rest_address)
    .filter((url) => URL.parse(url) && !isLoopbackUrl(url));
  return (await hostTowards(advertised, bound)) ?? host;
}

async function hostTowards(members: readonly string[], bound: string | undefined): Promise<string | undefined> {
  for (const family of bound === '0.0.0.0' ? ([4] as const) : ([4, 6] as const)) {
    const hosts = (await Promise.all(members.map((member) => sourcesTowards(member, family)))).flat();
    const host = bestSource(hosts) ?? hosts[0];
    if (host) return host;
  }
  return undefined;
}

/** Returns the address that the host agent at `url` advertises, or nothing if another program, such as a member, responds. */
async function agentHost(url: string, signal?: AbortSignal): Promise<string | undefined> {
  const untilMs = systemFacilities.monotonicMs() + agentRestartMs;
  do {
    const ending = new Ending([signal], agentResponseMs);
    try {
      const response = await fetch(new URL('/v1/agent/self', url), { redirect: 'manual', signal: ending.signal });
      const self = (await response.json()) as AgentSelf | null;
      return self?.Config?.Server === false ? self.Member?.Addr : undefined;
    } catch (error) {
      if (error instanceof SyntaxError) return undefined;
    } finally {
      ending.release();
    }
    await sleep(systemFacilities, retryMs, signal);
    signal?.throwIfAborted();
  } while (systemFacilities.monotonicMs() < untilMs);
  const message = `No member or host agent responds at ${url}. Start it, or name the members in MANIFEST_URL.`;
  throw new RegistryError('service_unavailable', message);
}

function checkedHost(value: string): string {
  const host = withoutBrackets(value);
  if (/^[\w.-]+$/.test(host) || process.getBuiltinModule('node:net').isIPv6(host)) return host;
  const message = 'MANIFEST_ADDRESS must be a host name or an IP address without a port, such as 10.0.0.7.';
  throw invalidParameter('MANIFEST_ADDRESS', message);
}
