/**
 * Finds out why a name gets no endpoints although its service is up. A name has no such reason while none of the instances
 * that it selects serves, because services and their versions often start after their callers.
 */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { finding } from '../../../shared/model/advice/sentences.ts';
import type { XdsOmission } from '../../../shared/model/advice/xds-omissions.ts';
import { type Matcher, selectorOfName } from '../../../shared/model/selector/selector.ts';
import { type XdsObstacle, xdsObstacleOf } from '../../../shared/model/xds/endpoint.ts';
import type { Following } from '../../../shared/model/xds/following.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { endpointsOf } from '../../../shared/replicated/endpoints.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { withInterface, type XdsName } from './names.ts';
import { listOfferedInterfaces } from './offered-interfaces.ts';

/** Why the instances that a client may see give it no endpoint. */
export interface Obstacle {
  readonly kind: XdsObstacle;
  /** An interface with a host and a port that an instance has in place of the missing one. */
  readonly otherType?: string | undefined;
}

/** Call this only for a name without endpoints. */
export function* findingObstacle(
  instances: readonly Instance[],
  isSelected: Matcher,
  interfaceType: string | undefined,
): Sliced<Obstacle | null> {
  let lacking: Instance | undefined;
  let isInterfaceKnown = false;
  for (const instance of instances) {
    if (slice.isOver()) yield;
    if (!isSelected(instance)) continue;
    const kind = xdsObstacleOf(listOfferedInterfaces(instance.registration), interfaceType);
    isInterfaceKnown ||= kind !== 'no_interface';
    if (kind === null || !isServing(instance)) continue;
    if (kind !== 'no_interface') return { kind };
    lacking ??= instance;
  }
  // If an instance that does not serve has the interface, the name is right, and that instance is starting or has failed.
  if (!lacking || isInterfaceKnown) return null;
  const { interfaces, metadata } = lacking.registration;
  return { kind: 'no_interface', otherType: endpointsOf(interfaces, metadata, 1)[0]?.type };
}

/** What a stream knows about a name for which it has read an empty assignment. */
export interface EmptyName {
  readonly text: string;
  readonly name: XdsName;
  readonly obstacle: Obstacle | null;
}

export interface Asker {
  readonly following: Following;
  readonly tokenName: string;
  /** Makes a client's text fit for a log and a terminal. */
  shown(text: string): string;
}

/** Returns the reason for operators, or `null` if nothing is wrong. The reason can say what the client must not learn. */
export function explainEmptyName({ text, name, obstacle }: EmptyName, asker: Asker): XdsOmission | null {
  const { following, tokenName, shown } = asker;
  if (!obstacle) {
    const { environments, further } = selectorOfName(name.conditions);
    const hidden = following.findHidden(name.service, name.datacenter, [...environments, ...further]);
    return hidden && { finding: finding(`xds-${hidden}-hidden`, [], shown(text)), tokenName: shown(tokenName) };
  }
  const { kind, otherType } = obstacle;
  const type = shown(name.interfaceType ?? 'gRPC');
  if (kind === 'host_name') return { finding: finding('xds-host-name', [], shown(text), type) };
  if (kind === 'no_port') return { finding: finding('xds-no-port', [], shown(text), type) };
  const otherName = otherType && shown(withInterface(text, otherType));
  return { finding: finding('xds-no-interface', [], shown(text), type, otherName) };
}
