/**
 * A check without a target, or with only a path, gets its target from an interface. The registry stores the whole target,
 * so an update of the interface must derive it again.
 */

import { checkKinds } from '../../replicated/checks/check-kinds.ts';
import type { CheckBody } from '../../replicated/checks/checks.ts';
import { endpointOf, endpointsOf, endpointText } from '../../replicated/endpoints.ts';
import type { Registration } from '../../replicated/records.ts';

type Interfaces = Registration['interfaces'];

/** Returns whether a check, as its client sends it, takes its target from an interface. */
export function usesInterface({ target }: CheckBody): boolean {
  return !target || target.startsWith('/');
}

/** Returns the target of a check that `usesInterface`, or `undefined` if the interfaces lack an address for it. */
export function derivedTarget({ type, target }: CheckBody, interfaces: Interfaces): string | undefined {
  const rule = checkKinds[type]?.target;
  if (!rule) return undefined;
  if (rule.form === 'address') {
    const endpoint = endpointsOf(interfaces).find((each) => !rule.interface || each.type === rule.interface);
    return endpoint && endpointText(endpoint);
  }
  const base = URL.parse(interfaces[rule.interface] ?? '');
  if (!base || !/^https?:$/.test(base.protocol) || !endpointOf(base.origin)) return undefined;
  // The user and the password of an interface are omitted, because no target may have them.
  return URL.parse(base.origin + (target || base.pathname + base.search + base.hash))?.href;
}

/** Returns the checks that a client could have sent to get this stored check from an interface. */
export function possibleBodies({ type, target = '' }: CheckBody): readonly CheckBody[] {
  const url = checkKinds[type].target?.form === 'url' ? URL.parse(target) : null;
  return url ? [{ type }, { type, target: url.href.slice(url.origin.length) }] : [{ type }];
}
