import { type SessionRights, sessionRightsParameter } from '../../shared/model/keys/session-service.ts';
import { askConsul, freshness } from './ask-consul.ts';

/** A session in the format of Consul's API. */
export interface Session {
  readonly ID: string;
  readonly Name: string;
  readonly Node: string;
  readonly TTL: string;
  /** The delay is in nanoseconds. */
  readonly LockDelay: number;
  readonly Behavior: 'release' | 'delete';
  readonly NodeChecks: readonly string[] | null;
  readonly ServiceChecks: readonly { readonly ID: string }[] | null;
  readonly ManifestRights?: SessionRights;
}

/** Reads one session, or all that the caller may list, together with the member's decision about the caller's rights. */
export async function readSessions(id: string | undefined): Promise<readonly Session[]> {
  const path = id ? `info/${encodeURIComponent(id)}` : 'list';
  return JSON.parse(await askConsul('GET', `session/${path}?${sessionRightsParameter}&${freshness()}`));
}
