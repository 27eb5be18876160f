/** Finds out whether the program in a container listens behind its published port. */

import { isLoopback } from '../../shared/base/loopback.ts';
import { type PortTest, testPort } from '../../shared/probes/open-port.ts';
import { hasAddress } from '../config/machine.ts';
import type { PublishedPort } from './addresses.ts';

export interface PortAccess {
  readonly test: PortTest;
  /** Whether an address belongs to the agent's own machine. */
  isLocal(address: string): boolean;
}

export const systemPorts: PortAccess = {
  test: testPort,
  isLocal(address: string): boolean {
    if (isLoopback(address)) return true;
    try {
      return hasAddress(address);
    } catch {
      // A sandbox can forbid the list of interfaces.
      return false;
    }
  },
};

/**
 * Returns `null` if the agent cannot tell.
 * @param isReachable whether an earlier test has shown that the agent's connections reach the published port
 */
export async function isListening(
  { published, direct }: PublishedPort,
  ports: PortAccess,
  isReachable: boolean,
): Promise<boolean | null> {
  const state = await ports.test(published);
  if (state === 'open') return true;
  if (state === 'unknown') return null;
  // No proxy stands before the container's own address, so a connection that is dropped there has reached the program.
  const directState = direct ? await ports.test(direct) : 'unknown';
  if (directState !== 'unknown') return directState !== 'refused';
  // A refusal from another machine's address may come from a router or a firewall that lets real callers through.
  return state === 'dropped' || isReachable || ports.isLocal(published.host) ? false : null;
}
