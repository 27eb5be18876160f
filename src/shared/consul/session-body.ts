/** This file parses the body of `PUT /v1/session/create`. */

import { maxChecksPerSession, type SessionRequest } from '../replicated/keys/sessions.ts';
import { agentCheckId } from '../replicated/nodes/nodes.ts';
import { Fields, invalid } from './fields.ts';
import { secondsOf } from './go-duration.ts';
import { sessionFields } from './known-fields.ts';

/** The fields of the body, with the right types but with unchecked values. */
export interface SessionBody {
  readonly name: string;
  readonly node: string;
  readonly ttl: string;
  readonly lockDelayNs: number;
  readonly behavior: string;
  /** The ids of all checks that the session depends on, without duplicates. */
  readonly checkIds: readonly string[];
}

export type SessionTerms = Pick<SessionRequest, 'name' | 'ttlText' | 'lifeMs' | 'lockDelayNs' | 'behavior'>;

const [minTtlSeconds, maxTtlSeconds] = [10, 24 * 3_600];
const defaultLockDelayNs = 15e9;

/** A longer name is cut and not refused, because `consul lock` puts its whole command line into the name. */
const maxNameLength = 256;

/** @throws RegistryError `validation_error` if a field has the wrong type */
export function parseSessionBody(body: unknown): SessionBody {
  const sent = body ?? {};
  if (typeof sent !== 'object' || Array.isArray(sent)) throw invalid('The body must be a JSON object.');
  // Consul ignores unknown fields here, and some clients send a whole session with its ID and indexes.
  const entries = Object.entries(sent).filter(([key]) => sessionFields.some((name) => isSame(name, key)));
  const fields = new Fields(Object.fromEntries(entries), sessionFields);
  const checks = fields.texts('Checks');
  // In Consul, an empty `Checks` also removes the default of `NodeChecks`.
  const hasDefault = !fields.isSet('NodeChecks') && !(fields.isSet('Checks') && checks.length === 0);
  const ofServices = fields.objects('ServiceChecks', ['ID', 'Namespace', 'Partition']).map((check) => check.text('ID'));
  return {
    name: fields.text('Name'),
    node: fields.text('Node'),
    ttl: fields.text('TTL'),
    lockDelayNs: fields.isSet('LockDelay') ? lockDelayIn(fields) : defaultLockDelayNs,
    behavior: fields.text('Behavior') || 'release',
    checkIds: [...new Set([...(hasDefault ? [agentCheckId] : fields.texts('NodeChecks')), ...checks, ...ofServices])],
  };
}

function isSame(name: string, other: string): boolean {
  return name.toLowerCase() === other.toLowerCase();
}

/** Consul takes a delay below 1,000 nanoseconds for a number of seconds. */
function lockDelayIn(fields: Fields): number {
  const nanoseconds = Math.round(fields.seconds('LockDelay') * 1e9);
  return nanoseconds < 1_000 ? nanoseconds * 1e9 : Math.min(nanoseconds, maxTtlSeconds * 1e9);
}

/**
 * @param hasAgent whether the session's node has a host agent, without which `serfHealth` always passes
 * @throws RegistryError `validation_error` if a value is not allowed
 */
export function parseTerms(
  { name, ttl, lockDelayNs, behavior, checkIds }: SessionBody,
  hasAgent = false,
): SessionTerms {
  if (behavior !== 'release' && behavior !== 'delete') {
    throw invalid(`Invalid Behavior setting ${JSON.stringify(behavior.slice(0, 40))}. Use "release" or "delete".`);
  }
  const seconds = secondsOf(ttl || '0');
  if (seconds === null || (seconds !== 0 && (seconds < minTtlSeconds || seconds > maxTtlSeconds))) {
    // Patroni recognises the first three words, and then tries a longer TTL.
    const cause = seconds === null ? ': invalid duration' : '';
    throw invalid(`Invalid Session TTL ${JSON.stringify(ttl.slice(0, 40))}${cause}. Use a duration from 10s to 24h.`);
  }
  if (checkIds.length > maxChecksPerSession) {
    throw invalid(`A session can have at most ${maxChecksPerSession} checks. Name only those that should end it.`);
  }
  if (seconds === 0 && checkIds.length === 1 && checkIds[0] === agentCheckId && !hasAgent) {
    throw invalid(
      `This session would keep its locks after its machine has failed, because ${agentCheckId} always passes without a host agent. Set a TTL, or name the check of a service in ServiceChecks. For a session that lasts until it is destroyed, set "Checks": [].`,
    );
  }
  // The conversion to UTF-8 replaces half of a surrogate pair, which the log could not store.
  const shortName = Buffer.from(name.slice(0, maxNameLength)).toString();
  const lifeMs = seconds === 0 ? null : Math.ceil(2_000 * seconds);
  return { name: shortName, ttlText: ttl, lifeMs, lockDelayNs, behavior };
}
