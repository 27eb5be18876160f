/** Decides which services a container has. Whether the container runs, and how healthy it is, plays no part here. */

import { errorText } from '../../shared/base/text/error-text.ts';
import { noAddressKey, noAddressReasonKey } from '../../shared/replicated/consul/meta.ts';
import { type Endpoint, endpointText } from '../../shared/replicated/endpoints.ts';
import type { Body } from '../config/agent-config.ts';
import { readService } from '../services/definitions.ts';
import {
  addressAdviceOf,
  type ContainerAddress,
  guessedPortOf,
  offeredPorts,
  type PublishedPort,
  placeOfPort,
  probeTargetOf,
  publishedProtocolsOf,
  publishedTcpPortOf,
  withOneProtocol,
} from './addresses.ts';
import { composeDependencies, isOneOff, type NameLookup } from './compose.ts';
import type { InspectedContainer, Labels } from './engine.ts';
import { labelledPorts, labelOf, labelPrefix, refuseUnknownLabels, withSharedLabels } from './labels.ts';
import {
  isRegistratorName,
  registratorLabels,
  registratorPrefix,
  registratorServices,
  registratorWish,
  settingsWithoutEffect,
} from './registrator.ts';
import { type Label, readFlag, readName, type Wish, type WishedCheck, wrongLabel } from './wishes.ts';

export interface PlanContext {
  readonly nodeAddress: string;
  /** Whether registrator's known variables count as labels. */
  readonly readsVariables?: boolean | undefined;
  readonly namesOf?: NameLookup | undefined;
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
  /** The published or guessed TCP port of a service for which no label asks for a check. */
  readonly uncheckedPort: PublishedPort | null;
}

/** Names each of registrator's labels and variables that has no effect. */
type WithoutEffect = readonly string[];

export type ContainerPlan =
  | { readonly kind: 'services'; readonly services: readonly PlannedService[]; readonly withoutEffect: WithoutEffect }
  | { readonly kind: 'skipped'; readonly reason: string; readonly withoutEffect?: WithoutEffect }
  | { readonly kind: 'wrong'; readonly problem: string };

const defaultInterval = '10s';

/** Registrator's labels would otherwise turn a published range of ports into thousands of services. */
const maxServices = 32;

export function containerName({ Name }: Pick<InspectedContainer, 'Name'>): string {
  return Name.replace(/^\//, '');
}

/** Whether a container with these labels is worth an inspection. */
export function mayRegister(labels: Labels | null | undefined, readsVariables = false): boolean {
  return (
    readsVariables ||
    Object.keys(labels ?? {}).some((key) => key.startsWith(labelPrefix) || key.startsWith(registratorPrefix))
  );
}

/** It never throws, so that one odd container cannot stop the others. */
export function planOf(container: InspectedContainer, context: PlanContext): ContainerPlan {
  try {
    return planOrThrow(container, context);
  } catch (error) {
    return { kind: 'wrong', problem: errorText(error) };
  }
}

function planOrThrow(container: InspectedContainer, context: PlanContext): ContainerPlan {
  const { readsVariables = false } = context;
  const ignore = labelOf(container, 'ignore');
  if (ignore && readFlag(ignore)) return { kind: 'skipped', reason: `it has the label ${ignore.key}` };
  if (!ignore && isOneOff(container)) return { kind: 'skipped', reason: '"compose run" has created it' };
  refuseUnknownLabels(container);
  const labels = registratorLabels(container, readsVariables);
  const service = labelOf(container, 'service');
  const name = labels.find(({ key }) => isRegistratorName(key));
  if (service) {
    const services = [serviceOf(withSharedLabels(ownWish(service, container), container), container, context)];
    return { kind: 'services', services, withoutEffect: settingsWithoutEffect(labels, []) };
  }
  if (!name && !labels.some(({ key }) => key === 'SERVICE_IGNORE'))
    return {
      kind: 'skipped',
      reason: 'it has no label manifest.service',
      withoutEffect: settingsWithoutEffect(labels, []),
    };
  const named = registratorServices(container, readsVariables);
  if (!name || named.length === 0) return { kind: 'skipped', reason: 'SERVICE_IGNORE applies to each of its services' };
  if (named.filter(({ protocol }) => protocol !== 'udp').length > maxServices) {
    throw wrongLabel(name, `makes more than ${maxServices} services. Name single ports, as in SERVICE_80_NAME.`);
  }
  const wishes = named.map((each) => registratorWish(each, container));
  const services = wishes.map((wish) => serviceOf(wish, container, context));
  return { kind: 'services', services, withoutEffect: settingsWithoutEffect(labels, wishes) };
}

function ownWish(service: Label, container: InspectedContainer): Wish {
  const labelled = labelledPorts(container);
  const offered = labelled.length > 0 ? [] : offeredPorts(container);
  if (offered.length > 1) {
    const problem = `is missing, and the container has ${offered.length} ports. Set it to one of them`;
    throw wrongLabel('manifest.port', `${problem}, such as ${offered[0]} or ${offered[1]}.`);
  }
  const ports = [...labelled, ...offered.map((port) => ({ type: 'TCP', port }))];
  return { name: readName(service), idSuffix: '', ports, tags: [], meta: {}, checks: [] };
}

/** Decides the address of a service. A worker has none either, but that is no problem. */
function addressOf(
  wish: Wish,
  container: InspectedContainer,
  context: PlanContext,
): ContainerAddress & { readonly problem?: string; readonly guess?: PublishedPort } {
  if (context.hasEnded) return { endpoint: null, rule: 'it has ended' };
  const port = wish.ports[0]?.port ?? 0;
  const place = placeOfPort(container, port, context.nodeAddress);
  const ofRegistrator = labelOf(container, 'service')
    ? []
    : registratorLabels(container, context.readsVariables ?? false);
  const isLabelled =
    labelledPorts(container).length > 0 || ofRegistrator.some(({ key }) => key === `SERVICE_${port}_NAME`);
  const subject = `callers cannot find the container ${containerName(container)}`;
  const isGuess = port > 0 && !isLabelled && publishedProtocolsOf(container, port).length === 0;
  if (place.endpoint && isGuess && wish.checks.length === 0) {
    const guess = guessedPortOf(container, port, context.nodeAddress);
    if (guess) return { ...place, guess, rule: `${place.rule}, if a test reaches port ${port} from EXPOSE` };
    const rule = `the agent cannot test port ${port}, which only EXPOSE names`;
    const label = ofRegistrator.length > 0 ? `SERVICE_${port}_NAME` : 'manifest.port';
    return { endpoint: null, rule, problem: `${subject}, because ${rule}. Set ${label}.` };
  }
  if (place.endpoint || !(isLabelled || place.lacksIpVersion)) return place;
  return { ...place, problem: `${subject}, because ${place.rule}. ${addressAdviceOf(container, port, place)}` };
}

function serviceOf(wish: Wish, container: InspectedContainer, context: PlanContext): PlannedService {
  const { nodeAddress, hasEnded, namesOf = () => undefined } = context;
  const [id, name, main] = [containerName(container) + wish.idSuffix, wish.name, wish.ports[0]];
  const offered = main && wish.protocol ? withOneProtocol(container, main.port, wish.protocol) : container;
  const { endpoint, rule, problem, guess } = addressOf(wish, offered, context);
  // An instance has one address, so it cannot offer a port that is published elsewhere.
  const places = endpoint
    ? wish.ports.map((each) => ({ ...each, at: placeOfPort(offered, each.port, nodeAddress).endpoint }))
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
    planCheck(check, main ? probeTargetOf(container, check.port ?? main.port, nodeAddress) : null),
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
  return {
    id,
    name,
    body,
    addressRule: rule + omitted.join(''),
    addressProblem: problem,
    uncheckedPort: guess ?? uncheckedPort,
  };
}

function planCheck(
  { label, scheme, interval = defaultInterval, timeout, skipsVerification, method }: WishedCheck,
  target: Endpoint | null,
): Body {
  if (!target) throw wrongLabel(label, 'needs a port that the agent can reach. Publish one, or set manifest.port.');
  const times = { Interval: interval, ...(timeout && { Timeout: timeout }) };
  if (scheme === 'tcp') return { TCP: endpointText(target), ...times };
  if (scheme === 'h2ping') {
    if (!/^(plaintext|tls)$/i.test(label.value))
      throw wrongLabel(label, 'must be plaintext, or tls if the port uses TLS.');
    // No certificate names the changing address of a container, and a ping sends nothing that needs protection.
    return { H2PING: endpointText(target), H2PingUseTLS: /^tls$/i.test(label.value), TLSSkipVerify: true, ...times };
  }
  if (!/^\/[!-~]*$/.test(label.value)) throw wrongLabel(label, 'must be a path such as /health.');
  // A redirect would lead the probe away from the container.
  return {
    HTTP: `${scheme}://${endpointText(target)}${label.value}`,
    DisableRedirects: true,
    ...(method && { Method: method }),
    ...(skipsVerification && { TLSSkipVerify: true }),
    ...times,
  };
}
