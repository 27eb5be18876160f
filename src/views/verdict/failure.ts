/** Chooses the failure that a verdict names. */

import { shortLine } from '../../base/text/printable.ts';
import type { Refusals } from '../../model/causes/refused-heartbeats.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { instanceLabel } from '../../model/nodes/instance-names.ts';
import type { Failure } from '../../model/verdict.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';
import { lastFailedCheckOf } from '../../registry/presumptions.ts';
import { failedNodeOf } from '../nodes.ts';
import { isCrash } from '../why/losses.ts';
import { unhealthySince } from './endings.ts';

const maxOutputCharacters = 120;

/** Chooses the listed instance with the lowest id, so that all members agree, or else the latest loss. */
export function failureOf(
  listed: ListedService | undefined,
  unhealthy: readonly string[],
  [loss]: readonly RegistryEvent[],
  refusals: Refusals | undefined,
): Failure | undefined {
  const lowest = unhealthy.reduce<string | null>((least, id) => (least === null || id < least ? id : least), null);
  const instance = lowest === null ? loss?.instance : listed?.find(lowest)?.instance;
  if (!instance) return undefined;
  const { id, source } = instance.registration;
  const label = instanceLabel(instance.registration);
  const named = { instance: id, ...(label !== id && { label }) };
  if (lowest === null && loss?.type === 'deregistered')
    return isCrash(loss) ? { kind: 'crash', ...named, reason: loss.reason } : { kind: 'restart', ...named };
  if (source !== undefined) return { kind: 'source', ...named };
  const node = failedNodeOf(instance);
  const failed = { ...named, ...(node !== undefined && { node }) };
  const check = lastFailedCheckOf(instance);
  if (check)
    return { kind: 'check', ...failed, ...(check.output && { reason: shortLine(check.output, maxOutputCharacters) }) };
  const refused_from = refusals?.of(instance, unhealthySince(instance))?.address;
  return { kind: 'heartbeats', ...(refused_from === undefined ? failed : { ...named, refused_from }) };
}
