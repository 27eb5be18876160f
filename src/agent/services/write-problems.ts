/** The messages with which the registrar logs that the writes of an instance fail, and that they work again. */

import { errorText } from '../../shared/base/text/error-text.ts';
import { RefusalError } from './member-calls.ts';
import type { HostProblems } from './problems.ts';
import { nodeSlot, type Slot } from './slot.ts';

export function logAcceptedWrite(problems: HostProblems, { key: id, drainRefusal: cause }: Slot): void {
  if (id === nodeSlot) problems.end(`write ${id}`, 'the node is registered');
  else problems.end(`write ${id}`, 'the members have the current state of a service', { id });
  if (!cause) problems.end(`drain ${id}`, 'a refused maintenance has begun, or was disabled', { id });
  else problems.begin(`drain ${id}`, 'the members refuse a maintenance, and the agent keeps trying', { id, cause });
}

/** An outage is logged only for the node, because it concerns all services alike. */
export function logFailedWrite(problems: HostProblems, { key: id }: Slot, error: unknown, isNameTaken: boolean): void {
  const isRefused = error instanceof RefusalError;
  const cause = errorText(error);
  if (id === nodeSlot) {
    const otherwise = isRefused ? 'a member refuses the write' : 'no member can serve the write';
    const why = isNameTaken ? 'another machine has its name' : otherwise;
    problems.begin(`write ${id}`, `the node is not up to date at the members, because ${why}`, { cause });
  } else if (isRefused) {
    problems.begin(`write ${id}`, 'the members refuse a service, and the agent keeps trying', { id, cause });
  }
}
