/** Decides which services a container has. Whether the container runs, and how healthy it is, plays no part here. */

import { errorText } from '../../base/text/error-text.ts';
import { noAddressKey, noAddressReasonKey } from '../../model/consul/meta.ts';
import { type Endpoint, endpointText } from '../../model/endpoints.ts';
import type { Body } from '../config/agent-config.ts';
import { readService } from '../services/definitions.ts';
import {
  addressAdviceOf,
  hasHostNetwork,
  offeredPorts,
  type Place,
  type PublishedPort,
  placeOf,
  probeTargetOf,
  publishedTcpPortOf,
} from './addresses.ts';
import { composeDependencies, isOneOff, type NamesOf } from './compose.ts';
import type { InspectedContainer, Labels } from './engine.ts';
import { labelledPorts, labelOf, labelPrefix, refuseUnknownLabels, withSharedLabels } from './labels.ts';
import { isRegistratorName, registratorLabels, registratorServices, registratorWish } from './registrator.ts';
import { flagIn, type Label, nameIn, type Wish, type WishedCheck, wrongLabel } from './wishes.ts';

export interface PlanContext {
  readonly nodeAddress: string;
  /** Whether registrator's known variables count as labels. */
  readonly readsVariables?: boolean | undefined;
  readonly namesOf?: NamesOf | undefined;
  /** The plan only serves to record an end, so it needs no address and no probe, which a stopped container cannot have. */
  readonly hasEnded?: boolean | undefined;
}

export interface PlannedService {
  /** It comes from the container's name, so it survives a recreation, as a drain needs. */
  readonly id: string;
  readonly name: string;
  /** A registration that `readService` accepts. It has only the checks that labels ask for. */
  readonly body: Body;
  /** Why the service has its address, or has none, in words. */
  readonly addressRule: string;
  /** The cause and the fix, if the service is meant to be called but has no address. */
  readonly addressProblem: string | undefined;
  /** The published TCP port of a service for which no label asks for a check. */
  readonly uncheckedPort: PublishedPort | null;
}

export type ContainerPlan =
  | { readonly kind: 'services'; readonly services: readonly PlannedService[] }
  | { readonly kind: 'skipped'; readonly reason: string }
  | { readonly kind: 'wrong'; readonly problem: string };

const defaultInterval = '10s';

/** With registrator's labels, a published range of ports would otherwise become thousands of services. */
const maxServices = 32;

export function containerName({ Name }: Pick<InspectedContainer, 'Name'>): string {
  return Name.replace(/^\//, '');
}

/** Whether a container with these labels is worth an inspection. */
export function mayRegister(labels: Labels | null | undefined, readsVariables = false): boolean {
  return (
    readsVariables || Object.keys(labels ?? {}).some((key) => key.startsWith(labelPrefix) || isRegistratorName(key))
  );
}

/** It never throws, so that one odd container cannot stop the others. */
export function planOf(container: InspectedContainer, context: PlanContext): ContainerPlan {
  try {
    const wishes = wishesOf(container, context);
    if (typeof wishes === 'string') return { kind: 'skipped', reason: wishes };
    const services = wishes.map((wish) => serviceOf(withSharedLabels(wish, container), container, context));
    return { kind: 'services', services };
  } catch (error) {
    return { kind: 'wrong', problem: errorText(error) };
  }
}

/** Returns a reason if the container has no service. */
function wishesOf(container: InspectedContainer, { readsVariables = false }: PlanContext): readonly Wish[] | string {
  const ignore = labelOf(container, 'ignore');
  if (ignore && flagIn(ignore)) return `it has the label ${ignore.key}`;
  if (!ignore && isOneOff(container)) return '"compose run" has created it';
  refuseUnknownLabels(container);
  const service = labelOf(container, 'service');
  if (service) return [ownWish(service, container)];
  const name = registratorLabels(container, readsVariables).find(({ key }) => isRegistratorName(key));
  if (!name) return 'it has no label manifest.service';
  const services = registratorServices(container, readsVariables);
  if (services.length > maxServices) {
    throw wrongLabel(name.key, `makes more than ${maxServices} services. Name single ports, as in SERVICE_80_NAME.`);
  }
  return services.length > 0 ? services.map(registratorWish) : 'SERVICE_IGNORE applies to each of its services';
}

function ownWish(service: Label, container: InspectedContainer): Wish {
  const labelled = labelledPorts(container);
  const offered = labelled.length > 0 ? [] : offeredPorts(container);
  const needsChoice = !hasHostNetwork(container) || labelOf(container, 'check.http');
  if (offered.length > 1 && needsChoice) {
    const problem = `is missing, and the container has ${offered.length} ports. Set it to one of them`;
    throw wrongLabel('manifest.port', `${problem}, such as ${offered[0]} or ${offered[1]}.`);
  }
  const ports = [...labelled, ...offered.map((port) => ({ type: 'TCP', port }))];
  return { name: nameIn(service), idSuffix: '', ports, tags: [], meta: {}, checks: [] };
}

/** Decides the address of a service. A worker has none either, but that is no problem. */
function addressOf(
  wish: Wish,
  container: InspectedContainer,
  context: PlanContext,
): Place & { readonly problem?: string } {
  if (context.hasEnded) return { endpoint: null, rule: 'it has ended' };
  const port = wish.ports[0]?.port ?? 0;
  const place = placeOf(container, port, context.nodeAddress);
  const ofRegistrator = labelOf(container, 'service')
    ? []
    : registratorLabels(container, context.readsVariables ?? false);
  const isLabelled =
    labelledPorts(container).length > 0 || ofRegistrator.some(({ key }) => key === `SERVICE_${port}_NAME`);
  // The image's EXPOSE is only a guess here, and any program of the host may have that port.
  if (hasHostNetwork(container) && port > 0 && !isLabelled && wish.checks.length === 0)
    return { endpoint: null, rule: "a port in the host's network needs manifest.port or a probe" };
  if (place.endpoint || !(isLabelled || place.lacksIpVersion)) return place;
  const subject = `callers cannot find the container ${containerName(container)}`;
  return { ...place, problem: `${subject}, because ${place.rule}. ${addressAdviceOf(container, port, place)}` };
}

function serviceOf(wish: Wish, container: InspectedContainer, context: PlanContext): PlannedService {
  const { nodeAddress, hasEnded, namesOf = () => undefined } = context;
  const [id, name, main] = [containerName(container) + wish.idSuffix, wish.name, wish.ports[0]];
  const { endpoint, rule, problem } = addressOf(wish, container, context);
  // An instance has one address, so it cannot offer a port that is published elsewhere.
  const places = endpoint
    ? wish.ports.map((each) => ({ ...each, at: placeOf(container, each.port, nodeAddress).endpoint }))
    : [];
  const isThere = (at: Endpoint | null) => at && (at.host || nodeAddress) === (endpoint?.host || nodeAddress);
  const ports = places.flatMap(({ type, at }) =>
    isThere(at) ? { Name: type, Port: at?.port, Default: type === main?.type } : [],
  );
  const omitted = places.flatMap(({ port, at }) => (isThere(at) ? [] : `, but port ${port} is not`));
  // An empty label turns the dependencies from Compose off.
  const hasOwnDependencies = container.Config?.Labels?.['manifest.dependencies'] !== undefined;
  const dependencies = hasOwnDependencies
    ? []
    : composeDependencies(container, namesOf).filter((each) => each !== name);
  const checks = (hasEnded ? [] : wish.checks).map((check) =>
    checkOf(check, main ? probeTargetOf(container, main.port, nodeAddress) : null),
  );
  const body = {
    ID: id,
    Name: name,
    ...(endpoint?.host && { Address: endpoint.host }),
    ...(endpoint?.port && { Port: endpoint.port }),
    ...(ports.some(({ Name }) => Name !== 'TCP') && { Ports: ports }),
    Tags: wish.tags,
    Meta: {
      // The members give a service with this key a REST interface.
      ...(main?.type === 'REST' && { secure: 'false' }),
      ...(dependencies.length > 0 && { dependencies: dependencies.join() }),
      ...wish.meta,
      ...(!endpoint && { [noAddressKey]: 'true', [noAddressReasonKey]: rule }),
    },
    ...(checks.length > 0 && { Checks: checks }),
  };
  readService(body, { isFromFile: false });
  const uncheckedPort =
    main && endpoint && checks.length === 0 ? publishedTcpPortOf(container, main.port, nodeAddress) : null;
  return { id, name, body, addressRule: rule + omitted.join(''), addressProblem: problem, uncheckedPort };
}

function checkOf({ label, scheme, interval = defaultInterval, timeout }: WishedCheck, target: Endpoint | null): Body {
  if (!target) throw wrongLabel(label.key, 'needs a port that the agent can reach. Publish one, or set manifest.port.');
  const times = { Interval: interval, ...(timeout && { Timeout: timeout }) };
  if (scheme === 'tcp') return { TCP: endpointText(target), ...times };
  if (!/^\/[!-~]*$/.test(label.value)) throw wrongLabel(label.key, 'must be a path such as /health.');
  // A redirect would lead the probe away from the container.
  return { HTTP: `${scheme}://${endpointText(target)}${label.value}`, DisableRedirects: true, ...times };
}
