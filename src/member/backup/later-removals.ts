/**
 * A restore must not revive a token, a right, an invitation or a drain that newer data no longer has. The removals are
 * applied as commands, so that everything that depends on them follows. Nothing is ever added from the newer data.
 */

import { isDeepStrictEqual } from 'node:util';
import { invitationIdOf } from '../../shared/replicated/access/node-invitations.ts';
import { rightsOf, type StoredToken } from '../../shared/replicated/access/tokens.ts';
import type { Command, Tombstone } from '../../shared/replicated/machine.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { RegistryState } from '../../state/registry/registry-state.ts';
import type { RegistryCapture } from '../../state/registry/snapshot.ts';
import { commonRights } from './common-rights.ts';

export interface Removal {
  readonly kind: 'token' | 'rights' | 'invitation' | 'drain';
  readonly name: string;
}

const actor = 'restore';

const textOf = ({ name, id }: InstanceKey): string => `${name}/${id}`;

const keepsDrain = ({ drain, kept }: Tombstone): boolean => Boolean(drain ?? kept?.settings);

/**
 * Removes from `state` what `later` has lost.
 * @param backup the contents of `state` before this call
 * @param later newer data of the same cluster, or data of a cluster that may have been restored from it
 */
export function applyRemovals(state: RegistryState, backup: RegistryCapture, later: RegistryCapture): Removal[] {
  const isSameCluster = later.header.foundingRevision === backup.header.foundingRevision;
  const apply = (command: Command): void => {
    const { wallMs, leaseMs } = state.position;
    state.apply(state.appliedIndex + 1, { requestId: null, stamp: { wallMs, leaseMs }, command });
  };
  // Another cluster proves a deletion only if it has had the token. Its drains prove nothing.
  const created = new Set(later.tokenChanges.map(({ type, name, atMs }) => `${type} ${name} ${atMs}`));
  const hasHad = ({ name, createdAtMs }: StoredToken) => isSameCluster || created.has(`created ${name} ${createdAtMs}`);
  return [
    ...limitTokens(backup.tokens, later, hasHad, apply),
    ...endInvitations(backup, later, isSameCluster, apply),
    ...(isSameCluster ? endDrains(state, backup, later, apply) : []),
  ];
}

type Apply = (command: Command) => void;

function* limitTokens(
  tokens: readonly StoredToken[],
  later: RegistryCapture,
  hasHad: (token: StoredToken) => boolean,
  apply: Apply,
): Generator<Removal> {
  const byHash = new Map(later.tokens.map((token) => [token.hash, token]));
  for (const token of tokens) {
    const { name, hash, updates = 0 } = token;
    const newer = byHash.get(hash);
    if (newer ? (newer.updates ?? 0) === 0 : !hasHad(token)) continue;
    const rights = newer && commonRights(token, newer);
    if (isDeepStrictEqual(rights, rightsOf(token))) continue;
    apply(
      rights ? { type: 'update-token', name, hash, updates, ...rights, actor } : { type: 'delete-token', name, actor },
    );
    yield { kind: rights ? 'rights' : 'token', name };
  }
}

function* endInvitations(
  backup: RegistryCapture,
  later: RegistryCapture,
  isSameCluster: boolean,
  apply: Apply,
): Generator<Removal> {
  const byHash = new Map(later.nodeInvitations.map((each) => [each.hash, each]));
  for (const { hash, end, used, uses } of backup.nodeInvitations) {
    const newer = byHash.get(hash);
    const hasEnded = newer ? newer.end !== undefined || newer.used >= uses : isSameCluster;
    if (end || used >= uses || !hasEnded) continue;
    apply({ type: 'revoke-node-invitation', id: invitationIdOf(hash) });
    yield { kind: 'invitation', name: invitationIdOf(hash) };
  }
}

type Drained = InstanceKey & { readonly needsListing?: boolean };

function drainedIn(backup: RegistryCapture): ReadonlyMap<string, Drained> {
  const drained = new Map<string, Drained>();
  for (const tombstone of backup.tombstones.filter(keepsDrain)) drained.set(textOf(tombstone), tombstone);
  for (const { registration, maintenance } of backup.instances) {
    const { name, id, source, permanent, checks } = registration;
    // Such an instance needs no heartbeat to get traffic. If it has left since, only its drain keeps the traffic away.
    const needsListing = Boolean(permanent || checks?.length);
    if (maintenance?.draining && !source) drained.set(textOf(registration), { name, id, needsListing });
  }
  return drained;
}

function* endDrains(
  state: RegistryState,
  backup: RegistryCapture,
  later: RegistryCapture,
  apply: Apply,
): Generator<Removal> {
  const drained = drainedIn(backup);
  const listed = new Set<string>();
  const lasting = new Set(later.tombstones.filter(keepsDrain).map(textOf));
  for (const { registration, maintenance } of drained.size > 0 ? later.instances : []) {
    const text = textOf(registration);
    if (registration.source || !drained.has(text)) continue;
    listed.add(text);
    if (maintenance?.draining) lasting.add(text);
  }
  for (const [text, { name, id, needsListing }] of drained) {
    if (needsListing && !listed.has(text)) lasting.add(text);
    if (lasting.has(text)) continue;
    for (const holder of [undefined, 'maintenance'] as const)
      apply({ type: 'set-maintenance', name, id, draining: false, holder, actor });
    yield { kind: 'drain', name: text };
  }
  // The end of a drain also reaches the other workers and ids of a server, whose drains may have lasted.
  for (const [text, { name, id }] of drained) {
    const instance = state.catalog.find(name, id);
    if (lasting.has(text) && listed.has(text) && instance && !instance.maintenance?.draining)
      apply({ type: 'set-maintenance', name, id, draining: true, force: true, actor });
  }
}
