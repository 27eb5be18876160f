import { formatList } from '../../../shared/base/text/formats.ts';
import { listPhrases, type Phrase, phrase, timeOf, typed } from '../../../shared/base/text/phrases.ts';
import { shortLine } from '../../../shared/base/text/printable.ts';
import type { RefusedHeartbeats } from '../../../shared/model/causes/refused-heartbeats.ts';
import { isCrash, isExpiry, readReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { holdersOf } from '../../../shared/replicated/maintenance.ts';
import { containerStarting, engineCheckIdOf } from '../../../shared/replicated/nodes/engine-check.ts';
import { instanceLabel, isGeneratedId } from '../../../shared/replicated/nodes/instance-names.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { isHosted } from '../../../shared/replicated/owners.ts';
import { hideSecrets, shownTarget } from '../../../shared/replicated/secrets.ts';
import { failingCheckOf, kindOfFailingCheck } from '../../roster/failures.ts';
import { continuesDrain, isSourceExpiry, type Loss } from './losses.ts';

const maxQuotedCharacters = 200;
const maxNames = 5;

export function listOf(names: readonly string[]): string {
  return formatList(names, { most: maxNames });
}

/** Returns each name once, in sorted order. */
export const distinct = (names: Iterable<string>): string[] => [...new Set(names)].sort();

export function labelOf({ registration }: Instance): string {
  return instanceLabel(registration);
}

/** Returns "instance a" or "instances a and b", with names that the web UI can link. */
export function nameInstances(labels: readonly string[]): Phrase {
  const names = labels.slice(0, maxNames).map((label) => typed('instance', label));
  return phrase`${labels.length > 1 ? 'instances' : 'instance'} ${listPhrases(names, { total: labels.length })}`;
}

export function subjectOf(labels: readonly string[]): string {
  return `${labels.length > 1 ? 'Instances' : 'Instance'} ${listOf(labels)}`;
}

/** Marks text from a client as a quotation on one line. Its own quotation marks are escaped. */
export function quoted(text: string): string {
  return JSON.stringify(shortLine(hideSecrets(text), maxQuotedCharacters));
}

function byWhom(event: RegistryEvent | undefined): string {
  return event?.actor ? ` by ${event.actor}` : '';
}

function withReason(reason: string | undefined): string {
  return reason ? ` with the reason ${quoted(reason)}` : '';
}

/** A caller can type the words of a forced drain as a reason, but the instance then has them as its note. */
export function forcedIn(event: RegistryEvent | undefined): string {
  const reason = event?.reason === event?.instance.maintenance?.note ? undefined : readReason(event?.reason);
  return reason?.kind === 'forced-drain' ? `, and that drain was forced below the minimum of ${reason.minimum}` : '';
}

function drainDetailsOf({ instance, event }: Pick<Loss, 'instance' | 'event'>): string {
  const ofNode = holdersOf(instance.maintenance).some((holder) => holder.startsWith('node')) ? ' with the node' : '';
  const who = event && continuesDrain(event) ? '' : byWhom(event);
  return `${ofNode}${who}${withReason(instance.maintenance?.note ?? instance.maintenance?.reason)}${forcedIn(event)}`;
}

const conjugateWas = (labels: readonly string[]): string => (labels.length > 1 ? 'were' : 'was');

/**
 * Describes why an instance stopped serving, as a clause that begins in lower case.
 * @param labels all instances that have this reason
 */
export function clauseOf({ kind, instance, event }: Loss, labels = [labelOf(instance)]): Phrase {
  const [subject, was] = [nameInstances(labels), conjugateWas(labels)];
  const { source } = instance.registration;
  switch (kind) {
    case 'crash':
      return phrase`${subject} ${crashText(event?.reason)}`;
    case 'check':
      return describeFailedCheck({ instance, event }, labels);
    case 'heartbeats':
      return phrase`${subject} sent no heartbeat after ${timeOf(instance.lastHeartbeatMs)}`;
    case 'drain':
      return phrase`${subject} ${was} drained${drainDetailsOf({ instance, event })}`;
    case 'stop':
      return event ? removalClauseOf(event, labels) : phrase`${subject} ${was} removed`;
    case 'restart':
      return phrase`the status of ${subject} became unknown`;
    case 'reported':
      return phrase`the source ${source} reported ${subject} as unhealthy`;
    case 'unconfirmed':
      if (event?.type === 'expired') return removalClauseOf(event, labels);
      return event && isSourceExpiry(event)
        ? phrase`the source ${source} was not renewed, so the status of ${subject} became unknown`
        : phrase`the source ${source} had not confirmed the status of ${subject}`;
    case 'unchecked': {
      const output = instance.checks?.find(({ status }) => status === 'unknown')?.output;
      return phrase`a check of ${subject} had no result${output ? `: ${quoted(output)}` : ''}`;
    }
  }
}

function describeFailedCheck({ instance, event }: Pick<Loss, 'instance' | 'event'>, labels: readonly string[]): Phrase {
  const subject = nameInstances(labels);
  const { id = '', type, target, output } = failingCheckOf(instance) ?? {};
  if (id === engineCheckIdOf(instance.registration.compat?.consul.id ?? '')) {
    if (output === containerStarting.output) return phrase`the container of ${subject} was still starting`;
    // A registration has only the status of a check, and its output follows with the next write.
    if (!output) return phrase`the container of ${subject} had not been reported as ready yet`;
  }
  const result = output && ` with ${quoted(output)}`;
  if (nodeNameOf(instance.registration) !== undefined) {
    const check = isGeneratedId(id)
      ? `${kindOfFailingCheck(instance)} check`
      : `check ${shortLine(id, maxQuotedCharacters)}`;
    return phrase`the ${check} of ${subject} failed${result}`;
  }
  // A check of Consul's API is critical until its first report.
  if (type === 'ttl' && !output && event?.type === 'registered')
    return phrase`${subject} had not reported its ttl check`;
  const where = target && labels.length === 1 && ` (${shortLine(shownTarget(target), maxQuotedCharacters)})`;
  return phrase`the ${type} check of ${subject}${where} failed${result}`;
}

export function removalClauseOf(event: RegistryEvent, labels = [labelOf(event.instance)]): Phrase {
  const { type, instance, reason } = event;
  const [subject, was] = [nameInstances(labels), conjugateWas(labels)];
  const { source } = instance.registration;
  if (isSourceExpiry(event)) return phrase`${subject} ${was} removed, because the source ${source} was not renewed`;
  if (source !== undefined && type === 'deregistered') {
    return event.actor === `source ${source}`
      ? phrase`the source ${source} removed ${subject}`
      : phrase`${subject} ${was} removed when the source ${source} was deleted${byWhom(event)}`;
  }
  if (isExpiry(event)) {
    return phrase`${subject} ${was} removed, because ${failingCheckOf(instance) ? 'its check kept failing' : 'it sent no heartbeat'}`;
  }
  if (type !== 'deregistered') return phrase`${subject} ${was} moved to another environment${byWhom(event)}`;
  if (isCrash(event)) return phrase`${subject} ${crashText(reason)}`;
  const ofAgent = isHosted(instance.registration) && agentEndingText(reason, was);
  if (ofAgent) return phrase`${subject} ${ofAgent}`;
  const kind = readReason(reason)?.kind;
  if (kind === 'exit') return phrase`${subject} ended with exit code 0, and ${was} deregistered${byWhom(event)}`;
  if (kind === 'stopped') return phrase`${subject} ${was} ${reason}, and deregistered${byWhom(event)}`;
  return phrase`${subject} ${was} deregistered${byWhom(event)}${withReason(reason)}`;
}

/** A host agent only reports these ends, so its address or its token would name the wrong actor. */
function agentEndingText(reason: string | undefined, was: string): string | undefined {
  switch (readReason(reason)?.kind) {
    case 'exit':
      return `ended with ${reason}`;
    case 'stopped':
    case 'stopped-before-boot':
      return `${was} ${reason}`;
    case 'container-gone':
      return 'lost its container, and the agent does not know whether it crashed or was stopped';
    case 'container-killed-or-stopped':
      return 'ended with exit code 137, and the engine does not say whether it was killed or a stop timed out';
    case 'container-changed':
    case 'containers-disabled':
      return `${was} removed, since ${reason}`;
    default:
      return undefined;
  }
}

export function crashText(reason = ''): string {
  if (readReason(reason)?.kind === 'out-of-memory') return 'ran out of memory';
  return `crashed with ${shortLine(reason, maxQuotedCharacters)}`;
}

/** Describes missing heartbeats of an instance that may have sent some, which were refused. */
export function silenceClauseOf({ registration, lastHeartbeatMs }: Instance): Phrase {
  return phrase`the registry accepted no heartbeat of instance ${instanceLabel(registration)} after ${timeOf(lastHeartbeatMs)}`;
}

/** Describes refused heartbeats with their address. It does not claim that the instance itself sent them. */
export function refusalClauseOf(
  { address, id, lacksRight, error }: RefusedHeartbeats,
  { registration }: Instance,
): string {
  const token = lacksRight ? 'their token lacked the right' : 'they had no valid token';
  const reason = error ? `with the error ${error}` : `because ${token}`;
  return id
    ? `the registry refused heartbeats for instance ${instanceLabel(registration)} from ${address}, ${reason}`
    : `the registry refused heartbeats from ${address} that may be those of instance ${instanceLabel(registration)}, ${reason}`;
}
