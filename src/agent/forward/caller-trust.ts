import type { Server } from 'node:https';

interface Internals {
  readonly _sharedCreds?: { readonly context?: { setAllowPartialTrustChain?(): void } };
}

/**
 * Lets a server accept the callers of an intermediate CA in its `ca`, until its context is replaced. The servers of
 * Node.js drop the option `allowPartialTrustChain`. If these internals change, such callers are refused.
 */
export function trustIntermediates(server: Server): void {
  (server as Internals)._sharedCreds?.context?.setAllowPartialTrustChain?.();
}
