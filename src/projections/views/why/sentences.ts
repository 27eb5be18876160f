import { listPhrases, type Phrase, phrase, typed } from '../../../shared/base/text/phrases.ts';
import { shortLine } from '../../../shared/base/text/printable.ts';
import type { RefusedHeartbeats } from '../../../shared/model/causes/refused-heartbeats.ts';
import { readReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { defaultWeight, holdersOf } from '../../../shared/replicated/maintenance.ts';
import { containerStarting, engineCheckIdOf } from '../../../shared/replicated/nodes/engine-check.ts';
import { instanceLabel, statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { isHosted } from '../../../shared/replicated/owners.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { failingCheckOf } from '../../roster/failures.ts';
import { continuesDrain, isCrash, isSourceExpiry, type Loss, type Release } from './losses.ts';

const maxQuotedCharacters = 200;
const maxNames = 5;

/** Formats a time for a sentence, in a form that `--at` accepts. */
export function timeOf(epochMs: number): string {
  return formatTimestamp(epochMs).replace(/\.\d+Z$/, 'Z');
}

export function sentence(clause: string): string {
  return `${clause.charAt(0).toUpperCase()}${clause.slice(1)}.`;
}

export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

export function listOf(names: readonly string[]): string {
  const shown = names.length > maxNames ? [...names.slice(0, maxNames), `${names.length - maxNames} more`] : names;
  return shown.length > 1 ? `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}` : shown.join('');
}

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
  return JSON.stringify(shortLine(text, maxQuotedCharacters));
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

/** Returns the subject of a clause about instances, and the form of "was" that fits it. */
function wordsFor(labels: readonly string[]): readonly [subject: string, was: string] {
  return labels.length > 1 ? [`instances ${listOf(labels)}`, 'were'] : [`instance ${labels[0]}`, 'was'];
}

/**
 * Describes why an instance stopped serving, as a clause that begins in lower case.
 * @param labels all instances that have this reason
 */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
export function clauseOf({ kind, instance, event }: Loss, labels = [labelOf(instance)]): string {
  const [subject, was] = wordsFor(labels);
  const { source } = instance.registration;
  switch (kind) {
    case 'crash':
      return `${subject} ${crashText(event?.reason)}`;
    case 'check': {
      const { id = '', type, target, output } = failingCheckOf(instance) ?? {};
      if (id === engineCheckIdOf(instance.registration.compat?.consul.id ?? '')) {
        if (output === containerStarting.output) return `the container of ${subject} was still starting`;
        // A registration has only the status of a check, and its output follows with the next write.
        if (!output) return `the container of ${subject} had not been reported as ready yet`;
      }
      if (nodeNameOf(instance.registration) !== undefined) {
        const result = output ? ` with ${quoted(output)}` : '';
        return `the check ${shortLine(id, maxQuotedCharacters)} of ${subject} failed${result}`;
      }
      // A check of Consul's API is critical until its first report.
      if (type === 'ttl' && !output && event?.type === 'registered') return `${subject} had not reported its ttl check`;
      const where = target && labels.length === 1 ? ` (${shortLine(target, maxQuotedCharacters)})` : '';
      return `the ${type} check of ${subject}${where} failed${output ? ` with ${quoted(output)}` : ''}`;
    }
    case 'heartbeats':
      return `${subject} sent no heartbeat after ${timeOf(instance.lastHeartbeatMs)}`;
    case 'drain':
      return `${subject} ${was} drained${drainDetailsOf({ instance, event })}`;
    case 'stop':
      return event ? removalClauseOf(event, labels) : `${subject} ${was} removed`;
    case 'restart':
      return `the status of ${subject} became unknown`;
    case 'reported':
      return `the source ${source} reported ${subject} as unhealthy`;
    case 'unconfirmed':
      if (event?.type === 'expired') return removalClauseOf(event, labels);
      return event && isSourceExpiry(event)
        ? `the source ${source} was not renewed, so the status of ${subject} became unknown`
        : `the source ${source} had not confirmed the status of ${subject}`;
    case 'unchecked': {
      const output = instance.checks?.find(({ status }) => status === 'unknown')?.output;
      return `a check of ${subject} had no result${output ? `: ${quoted(output)}` : ''}`;
    }
  }
}

export function removalClauseOf(event: RegistryEvent, labels = [labelOf(event.instance)]): string {
  const { type, instance, reason } = event;
  const [subject, was] = wordsFor(labels);
  const { source } = instance.registration;
  if (isSourceExpiry(event)) return `${subject} ${was} removed, because the source ${source} was not renewed`;
  if (source !== undefined && type === 'deregistered') {
    return event.actor === `source ${source}`
      ? `the source ${source} removed ${subject}`
      : `${subject} ${was} removed when the source ${source} was deleted${byWhom(event)}`;
  }
  if (type === 'expired') {
    return `${subject} ${was} removed, because ${failingCheckOf(instance) ? 'its check kept failing' : 'it sent no heartbeat'}`;
  }
  if (type !== 'deregistered') return `${subject} ${was} moved to another environment${byWhom(event)}`;
  if (isCrash(event)) return `${subject} ${crashText(reason)}`;
  const ofAgent = isHosted(instance.registration) && agentEndingText(reason);
  if (ofAgent) return `${subject} ${ofAgent.replace(/^was\b/, was)}`;
  const kind = readReason(reason)?.kind;
  if (kind === 'exit') return `${subject} ended with exit code 0, and ${was} deregistered${byWhom(event)}`;
  if (kind === 'stopped') return `${subject} ${was} ${reason}, and deregistered${byWhom(event)}`;
  return `${subject} ${was} deregistered${byWhom(event)}${withReason(reason)}`;
}

/** A host agent only reports these ends, so its address or its token would name the wrong actor. */
function agentEndingText(reason: string | undefined): string | undefined {
  switch (readReason(reason)?.kind) {
    case 'exit':
      return `ended with ${reason}`;
    case 'stopped':
    case 'stopped-before-boot':
      return `was ${reason}`;
    case 'container-gone':
      return 'lost its container, and the agent does not know whether it crashed or was stopped';
    case 'container-killed-or-stopped':
      return 'ended with exit code 137, and the engine does not say whether it was killed or a stop timed out';
    case 'container-changed':
    case 'containers-disabled':
      return `was removed, since ${reason}`;
    default:
      return undefined;
  }
}

function crashText(reason = ''): string {
  if (readReason(reason)?.kind === 'out-of-memory') return 'ran out of memory';
  return `crashed with ${shortLine(reason, maxQuotedCharacters)}`;
}

/** Describes missing heartbeats of an instance that may have sent some, which were refused. */
export function silenceClauseOf({ registration, lastHeartbeatMs }: Instance): string {
  return `the registry accepted no heartbeat of instance ${instanceLabel(registration)} after ${timeOf(lastHeartbeatMs)}`;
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

export function releaseClauseOf({ event, previousVersion }: Release): string {
  const { version } = event.instance.registration;
  const previous = statedVersion(previousVersion);
  return `version ${version} was registered${byWhom(event)}${previous ? ` to follow ${previous}` : ''}`;
}

/** Describes a change of an instance's registration or weight. It returns `null` for any other event. */
export function updateClauseOf(event: RegistryEvent): string | null {
  const fields = changedFieldsOf(event);
  if (fields.length === 0) return null;
  return `instance ${labelOf(event.instance)} got a change of its ${listOf(fields)}${byWhom(event)}`;
}

export function changedFieldsOf({ type, instance, previous }: RegistryEvent): string[] {
  if (type !== 'updated' || !previous) return [];
  const fields: string[] = (['interfaces', 'metadata', 'checks', 'ttl'] as const).filter(
    (field) => JSON.stringify(instance.registration[field]) !== JSON.stringify(previous.registration[field]),
  );
  const [weight, previousWeight] = [instance, previous].map(({ maintenance }) => maintenance?.weight ?? defaultWeight);
  return weight === previousWeight ? fields : [...fields, 'weight'];
}
