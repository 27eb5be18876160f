/**
 * A cluster that has lost its data has lost the names that production kept too. If staging registers again first, a caller without an
 * environment gets staging there. For that caller, such an answer is as good as an empty one.
 */

import { dnsQueryPath, environmentHeader } from '../../shared/listeners/agent-protocol.ts';
import { environmentIn } from '../../shared/replicated/consul/meta.ts';
import { partsOf } from './answer-parts.ts';
import type { Answer } from './questions.ts';
import { trafficLookupOf } from './traffic-lookups.ts';

/** Returns whether a lookup that names no environment had production's instances, and may now have those of another one. */
export function mayHaveLostProduction(target: string, old: Answer, fresh: Answer): boolean {
  const isLost = target.startsWith(dnsQueryPath)
    ? environmentHeader in old.headers && !(environmentHeader in fresh.headers)
    : mayShowOthers(old, fresh) && hasProduction(target, old) && !hasProduction(target, fresh);
  return isLost && trafficLookupOf(target)?.place.length === 0;
}

/** This test spares most lookups the parsing of their bodies. */
function mayShowOthers(old: Answer, { body }: Answer): boolean {
  return !body.equals(old.body) && (body.includes('"staging"') || body.includes('"development"'));
}

function hasProduction(target: string, answer: Answer): boolean {
  return partsOf(target, answer).some(({ content }) => {
    const { Service, metadata } = Object(content);
    return ((Service ? environmentIn(Service.Meta ?? {}) : metadata?.environment) ?? 'production') === 'production';
  });
}
