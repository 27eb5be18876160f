/** Drains a member. Scripts stop the member when the command succeeds, so it succeeds only if that stop is safe. */

import { setTimeout as delay } from 'node:timers/promises';
import { findingsOf, has } from '../../shared/model/advice/findings.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { maxWaitMs, type StatusView, survey, viewOf } from './member-views.ts';
import { callAsOperator } from './operator-call.ts';
import type { OperatorFlags } from './operator-options.ts';

export interface MemberDrainFlags extends OperatorFlags {
  readonly undo?: boolean;
  readonly force?: boolean;
}

/**
 * @param status the most reliable status among `views`
 * @returns the line to print
 * @throws CommandError
 */
export async function drainMember(
  id: string,
  status: ClusterStatus,
  views: readonly StatusView[],
  flags: MemberDrainFlags,
): Promise<string> {
  const known = status.members.find((member) => member.id === id);
  if (!known) {
    const ids = status.members.map((member) => member.id).join(', ');
    throw new CommandError(`There is no member "${id}". The members are ${ids}.`, exitCodes.notFound);
  }
  const view = (await survey(views, flags, maxWaitMs)).verified.find((each) => each.status?.node === id);
  if (!view?.status) {
    throw new CommandError(`${id} does not respond`, exitCodes.unavailable, 'if it runs, give its address in --url');
  }
  const path = `/v1/cluster/drained/${encodeURIComponent(id)}`;
  const send = (method: 'PUT' | 'DELETE') => callAsOperator({ ...flags, url: view.address }, { method, path });
  if (flags.undo) {
    await send('DELETE');
    return `${id} is no longer drained.\n`;
  }

  const ofFiles = has(findingsOf(view.status), 'missing-files', id) ? 'it could not start again' : null;
  // The only voter refuses its drain itself, even with --force, and says how to add another one.
  const mayBeNeeded = known.voter && status.members.some((member) => member.voter && member.id !== id);
  const findLossOfQuorum = async () => (mayBeNeeded ? describeLossOfQuorum(await settledStatus(view)) : null);
  let danger = ofFiles ?? (status.failures_tolerated === 0 ? await findLossOfQuorum() : null);
  if (danger && !flags.force) throw refusalOf(id, danger);
  await send('PUT').catch(throwAsRefusal);
  // The status is read again, because a hanging member delays this command by seconds, and may not have counted as
  // failed in the first status.
  danger ??= await findLossOfQuorum();
  if (!danger) return `${id} is drained. You can stop it now.\n`;
  if (flags.force) return `${id} is drained. Do not stop it: ${danger}.\n`;
  if (!known.drained) await send('DELETE');
  throw refusalOf(id, danger);
}

function describeLossOfQuorum(status: StatusView['status']): string | null {
  if (!status) return 'it has not confirmed that the cluster tolerates a failure';
  return status.failures_tolerated === 0 ? 'the cluster tolerates no failure' : null;
}

function refusalOf(id: string, danger: string): CommandError {
  return new CommandError(
    `${id} must not be stopped, because ${danger}`,
    exitCodes.tooFewInstances,
    'follow the advice of "chora-manifest status" and try again, or add --force to drain the member anyway',
  );
}

/** A member refuses its drain with a validation error if it is the only voter, or if too many others are drained. */
function throwAsRefusal(error: unknown): never {
  const isRefusal = error instanceof RegistryError && error.code === 'validation_error';
  throw isRefusal ? new CommandError(error.message, exitCodes.tooFewInstances) : error;
}

/**
 * Polls the status until a failure is tolerated, for at most `maxWaitMs`. Just after a change of leader, a member
 * briefly reports that no failure is tolerated.
 */
async function settledStatus({ address, member, options }: StatusView): Promise<StatusView['status']> {
  const untilMs = performance.now() + maxWaitMs;
  for (; ; await delay(100)) {
    const { status } = await viewOf(address, member, options);
    if (status?.failures_tolerated !== 0 || performance.now() > untilMs) return status;
  }
}
