/** Keeps a registration at an address that its machine has. `moving.py` has the same rule for Python. */

import { isLoopback } from '../../shared/base/loopback.ts';
import { interfaceAddresses } from '../../shared/base/own-address.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { warn } from '../calls/warnings.ts';
import type { KeptRegistration } from '../registration/kept-registration.ts';

interface Following {
  readonly instance: Pick<KeptRegistration, 'name' | 'state' | 'move'>;
  readonly host: string;
  readonly port: number;
  readonly findHost: () => Promise<string>;
  /** Sends a request to the registry, and rejects with an error of the registry unless it succeeds. */
  readonly askMember: () => Promise<unknown>;
  readonly signal: AbortSignal;
}

/**
 * Moves the instance when its machine has lost the detected address, and moves it back when a lost address is again the
 * route to the members. Any other new route, such as that of a VPN, moves nothing, because the callers still reach the old
 * address.
 */
export function followAddress({ instance, host, port, findHost, askMember, signal }: Following, lookMs = 5_000): void {
  let current = host;
  /** The addresses that the instance has left because its machine lost them, with the oldest first. */
  let lost: readonly string[] = [];
  const findDestination = async (): Promise<string | undefined> => {
    const isLost = !hasAddress(current);
    if (!isLost && lost.length === 0) return undefined;
    const found = await findHost();
    // A machine without a network has only its loopback address, which no caller reaches.
    if (found === current || isLoopback(found)) return undefined;
    return isLost || lost.includes(found) ? found : undefined;
  };
  const look = async (): Promise<void> => {
    const found = await findDestination();
    if (found === undefined) return;
    // While a tunnel is down, the default route seems to lead to the members. They respond only when the tunnel is back.
    await askMember().catch(rethrowUnlessForbidden);
    if ((await findDestination()) !== found || signal.aborted) return;
    const [from, to] = [endpointText({ host: current, port }), endpointText({ host: found, port })];
    await instance.move((text) => withAddress(text, from, to));
    lost = lost.includes(found) ? lost.slice(0, lost.indexOf(found)) : [...lost, current];
    current = found;
    const text = `The service "${instance.name}" has moved from ${from} to ${to}, because the address of its machine has changed.`;
    warn(text, 'ManifestRegistrationWarning');
  };
  const lookLater = (): void => {
    setTimeout(() => {
      // The next look repeats a move that has failed, and the heartbeats report a registry that cannot be reached.
      if (!signal.aborted && instance.state !== 'stopped') void look().then(lookLater, lookLater);
    }, lookMs).unref();
  };
  if (!isLoopback(host)) lookLater();
}

/** A token may write a service that it may not read, and the refusal is a response too. */
function rethrowUnlessForbidden(error: unknown): void {
  if (!(error instanceof RegistryError && error.code === 'forbidden')) throw error;
}

function hasAddress(host: string): boolean {
  try {
    return interfaceAddresses().some(({ address }) => address === host);
  } catch {
    // A sandbox can forbid listing the interfaces, and then the route decides.
    return false;
  }
}

/** Replaces a `host:port` in a text, but no longer host or port that contains it. */
function withAddress(text: string, from: string, to: string): string {
  return text.replace(new RegExp(`(?<![\\w.-])${RegExp.escape(from)}(?!\\d)`, 'g'), to);
}
