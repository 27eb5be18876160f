/**
 * This file has every reason that Manifest itself gives for a change. The log, the snapshots and the history store a
 * reason as text, so a change of a text needs a new feature level. Other code uses the kinds, and never the texts.
 */

import { forcedPrefix } from '../drains/forced.ts';

/** The ways in which the leader of a service loses its place, each with the words that follow its id. */
const leaderLosses = {
  resigned: 'resigned',
  drained: 'was drained',
  unhealthy: 'became unhealthy',
  unknown: 'has a check without a result',
  silent: 'sent no heartbeat after the registry restarted',
  unheard: 'sent no heartbeat during a mass silence',
  moved: 'moved to another environment',
  merged: 'was the later of two leaders in production',
  registered: 'was registered again',
  deregistered: 'was deregistered',
  expired: 'expired',
} as const;

export type LeaderLoss = keyof typeof leaderLosses;
export const leaderLossKinds = Object.keys(leaderLosses) as readonly LeaderLoss[];

/** The fields of each kind of reason. */
interface Fields {
  /** The process ended by itself. The code is text, because Python allows integers of any size. */
  exit: { code: string };
  /** A signal that nobody forwarded ended the process. */
  killed: { signal: string };
  exception: { name: string };
  /** The kernel ended the process, because it or its machine had no memory left. */
  'out-of-memory': object;
  /** The process was asked to end. */
  stopped: { signal: string };
  'stopped-before-boot': object;
  /** The container was removed before its agent could learn how it had ended. */
  'container-gone': object;
  /** SIGKILL ended a container whose engine does not announce every stop. */
  'container-killed-or-stopped': object;
  'container-changed': object;
  'containers-disabled': object;
  /** The program has registered with a new id, and nothing shows how its earlier process ended. */
  'replaced-by-new-id': object;
  /** A host agent has applied `DeregisterCriticalServiceAfter`. */
  'stayed-critical': object;
  'no-heartbeat': object;
  'mass-silence': object;
  'agent-silent': { node: string };
  'check-failed': CheckFields;
  'check-without-result': CheckFields;
  'check-warning': CheckFields;
  'registry-restarted': object;
  'registry-restored': object;
  'registry-leaderless': object;
  'source-not-renewed': { source: string };
  'source-deleted': { source: string };
  'source-removed': { source: string };
  'source-doubts': { source: string };
  'source-silent-since-restart': { source: string };
  'source-reports': { source: string; status: string };
  /** Consul's maintenance mode, as a source has copied it. */
  'source-maintenance': object;
  /** The guard would have refused the drain. `note` is the reason that the caller gave. */
  'forced-drain': { minimum: string; note?: string };
  resigned: object;
  /** `cause` is the text of `no-earlier-leader`, `leader-lost` or `registry-restored`. */
  elected: { cause: string };
  'no-earlier-leader': object;
  'leader-lost': { id: string; loss: LeaderLoss };
}

type CheckFields = { check: string; output?: string };

export type ReasonKind = keyof Fields;
export type RecordedReason<Kind extends ReasonKind = ReasonKind> = {
  [K in Kind]: { readonly kind: K } & Readonly<Fields[K]>;
}[Kind];

interface Wording<Kind extends ReasonKind> {
  write(fields: Readonly<Fields[Kind]>): string;
  read(text: string): Fields[Kind] | undefined;
}

function fixed(words: string) {
  return { write: () => words, read: (text: string) => (text === words ? {} : undefined) };
}

/** @param pattern has a named group for each field */
function worded<F>(write: (fields: F) => string, pattern: RegExp) {
  return { write, read: (text: string) => pattern.exec(text)?.groups as F | undefined };
}

/** The id of a check ends before the first colon with a space, because the output can contain any words. */
function ofCheck(verb: string) {
  return worded<CheckFields>(
    ({ check, output }) => `check ${check} ${verb}${output ? `: ${output}` : ''}`,
    new RegExp(`^check (?<check>(?:(?!: ).)+?) ${verb}(?:: (?<output>.+))?$`, 's'),
  );
}

function ofSource(before: string, after: string) {
  return worded<{ source: string }>(
    ({ source }) => `${before} ${source} ${after}`,
    new RegExp(`^${before} (?<source>\\S+) ${after}$`),
  );
}

const wordings: { readonly [K in ReasonKind]: Wording<K> } = {
  exit: worded(({ code }) => `exit code ${code}`, /^exit code (?<code>-?\d+)$/),
  killed: worded(({ signal }) => `signal ${signal}`, /^signal (?<signal>[A-Z0-9]+)$/),
  exception: worded(({ name }) => `exception ${name}`, /^exception (?<name>\S+)$/),
  'out-of-memory': fixed('out of memory'),
  stopped: worded(({ signal }) => `stopped by ${signal}`, /^stopped by (?<signal>SIG[A-Z0-9]+)$/),
  'stopped-before-boot': fixed('stopped during a shutdown'),
  'container-gone': fixed('the container no longer runs'),
  'container-killed-or-stopped': fixed('the container was killed, or its stop timed out'),
  'container-changed': fixed('the container no longer defines this service'),
  'containers-disabled': fixed('the agent was started without --containers'),
  'replaced-by-new-id': fixed('a new id has taken its address'),
  'stayed-critical': fixed('its check stayed critical'),
  'no-heartbeat': fixed('no heartbeat'),
  'mass-silence': fixed('most hosts fell silent together'),
  'agent-silent': worded(({ node }) => silenceText(node), /^the agent of (?<node>.+) stopped sending heartbeats$/),
  'check-failed': ofCheck('failed'),
  'check-without-result': ofCheck('has no result'),
  'check-warning': ofCheck('has a warning'),
  'registry-restarted': fixed('the registry restarted'),
  'registry-restored': fixed('the registry was restored from a backup'),
  'registry-leaderless': fixed('the registry had no leader'),
  'source-not-renewed': ofSource('the source', 'was not renewed'),
  'source-deleted': ofSource('the source', 'was deleted'),
  'source-removed': ofSource('the source', 'no longer has it'),
  'source-doubts': ofSource('the origin of the source', 'no longer confirms it'),
  'source-silent-since-restart': ofSource('the source', 'has not confirmed it since the registry restarted'),
  'source-reports': worded(
    ({ source, status }) => `the source ${source} reports it as ${status}`,
    /^the source (?<source>\S+) reports it as (?<status>\w+)$/,
  ),
  'source-maintenance': fixed('The source reports maintenance.'),
  'forced-drain': worded<Fields['forced-drain']>(
    ({ minimum, note }) => `${forcedPrefix}${minimum}${note ? `: ${note}` : ''}`,
    new RegExp(`^${forcedPrefix}(?<minimum>\\d+)(?:: (?<note>.+))?$`, 's'),
  ),
  resigned: fixed('resigned'),
  elected: worded(({ cause }) => `elected because ${cause}`, /^elected because (?<cause>.+)$/s),
  'no-earlier-leader': fixed('no other instance was the leader'),
  'leader-lost': {
    write: ({ id, loss }) => `${id} ${leaderLosses[loss]}`,
    read(text) {
      const loss = leaderLossKinds.find((kind) => text.endsWith(` ${leaderLosses[kind]}`));
      return loss && { id: text.slice(0, -leaderLosses[loss].length - 1), loss };
    },
  },
};

const reasonKinds = Object.keys(wordings) as readonly ReasonKind[];

/** Returns the text that is stored for a reason. */
export function writeReason<Kind extends ReasonKind>(reason: RecordedReason<Kind>): string {
  return wordings[reason.kind].write(reason);
}

/**
 * Returns the reason that a stored text stands for, or `undefined` for a user's own words. A user can also type the
 * words of any reason, so the caller must check that the kind fits the type of the change.
 */
export function readReason(text: string | undefined): RecordedReason | undefined {
  if (text === undefined) return undefined;
  if (text !== lastRead.text) lastRead = { text, reason: parseReason(text) };
  return lastRead.reason;
}

/** A report asks many times for the reason of each event, and the events of one outage mostly have the same one. */
let lastRead: { readonly text?: string; readonly reason?: RecordedReason | undefined } = {};

function parseReason(text: string): RecordedReason | undefined {
  for (const kind of reasonKinds) {
    const fields = wordings[kind].read(text);
    if (fields) return { kind, ...fields } as RecordedReason;
  }
  return undefined;
}

export type CrashReason = RecordedReason<'exit' | 'killed' | 'exception' | 'out-of-memory'>;

/** Returns whether the reason of a deregistration says that the process failed. */
export function isCrashReason(reason: RecordedReason | undefined): reason is CrashReason {
  if (reason?.kind === 'exit') return reason.code !== '0';
  return reason?.kind === 'killed' || reason?.kind === 'exception' || reason?.kind === 'out-of-memory';
}

interface Change {
  readonly type: string;
  readonly reason?: string | undefined;
}

/** Returns whether a change is the deregistration of a process that failed. */
export function isCrash(change: Change | undefined): boolean {
  return change?.type === 'deregistered' && isCrashReason(readReason(change.reason));
}

/** Returns whether a rule has removed a failed instance. A member applies such a rule itself, and a host agent deregisters. */
export function isExpiry({ type, reason }: Change): boolean {
  return type === 'expired' || (type === 'deregistered' && readReason(reason)?.kind === 'stayed-critical');
}

/** Returns whether an instance left the catalog because it crashed or expired. */
export function isLoss(change: Change): boolean {
  return isExpiry(change) || isCrash(change);
}

export function silenceText(node: string): string {
  return `the agent of ${node} stopped sending heartbeats`;
}
