/** Classifies the events of one service for the table of changes. */

import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { shortLine } from '../../../shared/base/text/printable.ts';
import type { RecordedChange } from '../../../shared/model/causes/explanation.ts';
import { isCrash, isExpiry, readReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isTakenAsUp, standingOf } from '../../../shared/replicated/conditions.ts';
import { addressOf } from '../../../shared/replicated/drains/addresses.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import type { Instance, RegistryEvent } from '../../../shared/replicated/machine.ts';
import { defaultWeight } from '../../../shared/replicated/maintenance.ts';
import { isGeneratedId, statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { isNodeInstance, nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { failingCheckOf, kindOfFailingCheck } from '../../roster/failures.ts';
import { bootedHostsOf, isRemoval } from '../../roster/observations.ts';
import { environmentOf } from './losses.ts';
import { crashText, listOf, quoted } from './sentences.ts';

interface Description extends Pick<RecordedChange, 'kind' | 'before' | 'after'> {
  /** The words that follow the names of the instances. They fit one instance and several. */
  readonly words: string;
}

export interface Change extends Description {
  readonly event: RegistryEvent;
  /** The instance as it was before, or the removed instance whose id or address it has taken. */
  readonly replaced: Instance | undefined;
  /** The removal of that instance. */
  readonly removal: RegistryEvent | undefined;
}

/**
 * @param events the events of one service, oldest first
 * @param versions the versions that ran before the events
 * @param shown if it is given, only these of the events get a change
 */
export function* findingChanges(
  events: readonly RegistryEvent[],
  versions: ReadonlySet<string>,
  shown?: ReadonlySet<RegistryEvent>,
): Sliced<Change[]> {
  const changes: Change[] = [];
  const removals = new Map<string, RegistryEvent>();
  const known = new Set(versions);
  for (const event of events) {
    if (slice.isOver(longStep / 4)) yield;
    const { instance, previous } = event;
    if (isRemoval(event)) for (const key of listKeys(instance)) removals.set(key, event);
    const removal =
      previous || removals.size === 0 ? undefined : listKeys(instance).flatMap((key) => removals.get(key) ?? [])[0];
    if (removal) for (const key of listKeys(removal.instance)) removals.delete(key);
    // Once a new version has appeared, each further instance is stated with its version, so that a rollback shows too.
    const hasOtherVersion = known.add(instance.registration.version).size > Math.max(1, versions.size);
    if (shown && !shown.has(event)) continue;
    const replaced = previous ?? removal?.instance;
    const description = replaced ? describeChange(event, replaced, removal) : describeStart(instance, hasOtherVersion);
    if (description) changes.push({ event, replaced, removal, ...description });
  }
  return changes;
}

/** A successor has the id or the address of a removed instance. An instance in a preview is always another process. */
function listKeys(instance: Instance): string[] {
  const preview = isPreview(environmentOf(instance)) ? environmentOf(instance) : '';
  const address = addressOf(instance.registration);
  return [`${preview} id ${instance.registration.id}`, ...(address ? [`${preview} at ${address}`] : [])];
}

function describeStart({ registration: { version } }: Instance, hasOtherVersion: boolean): Description {
  if (!hasOtherVersion || !statedVersion(version)) return { kind: 'added', words: 'added' };
  return { kind: 'release', after: version, words: `added with version ${version}` };
}

function describeChange(event: RegistryEvent, replaced: Instance, removal?: RegistryEvent): Description | undefined {
  const { instance } = event;
  if (isRemoval(event)) return describeRemoval(event);
  // The node has its own row for a boot, so an instance that returns with another version shows that instead.
  const isRelease = instance.registration.version !== replaced.registration.version;
  if (bootedHostsOf(event).length > 0 && (!isRelease || isNodeInstance(instance.registration)))
    return describeBoot(instance, replaced);
  for (const [kind, verb, read] of identities) {
    const [before, after] = [read(replaced), read(instance)];
    if (before !== after) return { kind, before, after, words: `${verb} ${after ?? 'none'}` };
  }
  if (replaced.leaseId === instance.leaseId)
    return describeState(instance, replaced) ?? describeUpdate(event, replaced);
  const verb = showsRestart(instance, replaced, removal) ? 'restarted' : 'registered again';
  const fields = listChangedFields(instance, replaced);
  return { kind: 'restart', words: fields.length > 0 ? `${verb}, and changed ${listOf(fields)}` : verb };
}

/** A process that was only cut off registers again too. A host agent does so after a move from Consul or a change of its files. */
function showsRestart({ registration }: Instance, replaced: Instance, removal?: RegistryEvent): boolean {
  if (isNodeInstance(registration) || registration.source !== replaced.registration.source) return false;
  if (removal) return !isExpiry(removal);
  return isTakenAsUp(replaced) && !replaced.presumed && nodeNameOf(registration) === undefined;
}

/** If one event changes several of these values, the first of them describes it. */
const identities = [
  ['move', 'moved to', (instance: Instance) => environmentOf(instance) ?? assumedEnvironment],
  ['release', 'deployed with version', ({ registration }: Instance) => registration.version],
  ['address', 'got the address', ({ registration }: Instance) => addressOf(registration)],
] as const;

/** After a quick reboot, one event can be the only record of both the boot and a process that has not started again. */
function describeBoot(instance: Instance, previous: Instance): Description {
  const state = isNodeInstance(instance.registration) ? undefined : describeState(instance, previous);
  if (state?.kind === 'failure') return { kind: 'failure', words: `${state.words} after a reboot` };
  return { kind: 'boot', words: 'rebooted' };
}

function describeRemoval(event: RegistryEvent): Description {
  if (isExpiry(event)) return { kind: 'failure', words: 'expired' };
  if (isCrash(event)) return { kind: 'crash', words: crashText(event.reason) };
  const { kind } = readReason(event.reason) ?? {};
  return { kind: 'stop', words: kind === 'exit' || kind === 'stopped' ? 'stopped' : 'deregistered' };
}

function describeState(instance: Instance, previous: Instance): Description | undefined {
  const { draining = false, note, reason = note } = instance.maintenance ?? {};
  if (draining !== (previous.maintenance?.draining ?? false)) {
    const words = `drained${reason ? `: ${quoted(reason)}` : ''}`;
    return draining ? { kind: 'drain', words } : { kind: 'undrain', words: 'undrained' };
  }
  const [hadFailed, hasFailed] = [standingOf(previous).hasFailed, standingOf(instance).hasFailed];
  if (hadFailed && isTakenAsUp(instance)) return { kind: 'recovery', words: 'became healthy' };
  if (hadFailed || !hasFailed) return undefined;
  const [{ source }, check] = [instance.registration, failingCheckOf(instance)];
  if (source !== undefined) return { kind: 'failure', words: `failed in the source ${source}` };
  if (!check) return { kind: 'failure', words: 'missed heartbeats' };
  const name = isGeneratedId(check.id) ? kindOfFailingCheck(instance) : shortLine(check.id, 200);
  return { kind: 'failure', words: `failed the check ${name}` };
}

function describeUpdate({ type, instance }: RegistryEvent, previous: Instance): Description | undefined {
  if (type !== 'updated') return undefined;
  const fields = listChangedFields(instance, previous);
  const [weight, previousWeight] = [instance, previous].map(({ maintenance }) => maintenance?.weight ?? defaultWeight);
  if (weight !== previousWeight) fields.push('weight');
  return fields.length > 0 ? { kind: 'update', words: `changed ${listOf(fields)}` } : undefined;
}

/** Names what differs between two registrations of a process. Their ids may differ, and so may the ids of their checks. */
function listChangedFields({ registration }: Instance, { registration: before }: Instance): string[] {
  const comparable = ({ interfaces, metadata, checks, ttl }: Registration) => ({
    interfaces,
    metadata,
    checks: checks?.map(({ id: _, ...check }) => check),
    ttl,
  });
  const [now, earlier] = [comparable(registration), comparable(before)];
  return listDifferingKeys(now, earlier).map((field) => {
    const keys = field === 'metadata' ? listDifferingKeys(now.metadata, earlier.metadata) : [];
    return keys.length > 0 ? `metadata (${shortLine(listOf(keys), 200)})` : field;
  });
}

function listDifferingKeys<Fields extends object>(one: Fields, other: Fields): string[] {
  const keys = Object.keys({ ...one, ...other }) as (keyof Fields & string)[];
  return keys.filter((key) => JSON.stringify(one[key]) !== JSON.stringify(other[key]));
}
