/** This file keeps the agent's refusals from naming a service that the caller may not read. */

import { invalid } from '../../shared/consul/fields.ts';
import type { Host } from './host.ts';
import { TakenCheckId } from './inventory.ts';
import { NodeWideRefusal, RefusalError } from './member-calls.ts';

/** Returns the error that the caller gets in place of `error`. */
export async function withoutHiddenServices(error: unknown, host: Host, caller: string | undefined): Promise<unknown> {
  if (!(error instanceof TakenCheckId || error instanceof NodeWideRefusal)) return error;
  const hidden = await host.access.hiddenFrom(caller);
  if (error instanceof TakenCheckId) {
    if (!hidden.includes(error.holder)) return error;
    return invalid(`Another service has a check with the ID ${JSON.stringify(error.checkId)}. Choose another CheckID.`);
  }
  if (hidden.length === 0) return error;
  return new RefusalError(
    error.status,
    'The request is not in effect for all services of the node, and this token may not read all of them. Repeat it with the token of the node to see the reason.',
  );
}
