/** The operations with which a node gets its token, and loses it again. */

import { randomBytes } from 'node:crypto';
import { invitationTarget } from '../../../shared/model/access/invitations.ts';
import {
  type CreatedNodeInvitation,
  enrolmentActorOf,
  type NodeInvitationRecord,
  nodeInvitationPrefix,
  unknownInvitationText,
  withoutPin,
} from '../../../shared/model/access/node-invitation-service.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import type { AuditNote } from '../../../shared/replicated/access/audit.ts';
import { invitationIdOf } from '../../../shared/replicated/access/node-invitations.ts';
import { isTokenOfNode } from '../../../shared/replicated/access/tokens.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { isHosted } from '../../../shared/replicated/owners.ts';
import {
  enrolmentRequest,
  nodeName,
  parseNodeInvitationRequest,
} from '../../../shared/replicated/validation/node-invitation-request.ts';
import { parseRequest, tokenName } from '../../../shared/replicated/validation/token-request.ts';
import { auditResultOf } from '../access/audit-trail.ts';
import { actorOf } from '../access/identity.ts';
import { adminTokenOf, hashOf, pinOf } from '../access/secrets.ts';
import { asRegistryError } from '../error-table.ts';
import { ofMember, onlyMembers, type Permissions, type Services } from '../operation-context.ts';
import { ConsulAgent } from '../operations/consul-agent.ts';
import { destroySession } from '../operations/session-calls.ts';
import { instancesOfNode, refuseNodeInUse, sessionsOfNode } from './belongings.ts';
import { findNode, requireDeadNode } from './node-names.ts';

export async function inviteNodes(
  services: Services,
  request: unknown,
  _options: ServedOptions,
  { identity }: Permissions,
): Promise<CreatedNodeInvitation> {
  const { tls } = services;
  const { valid_seconds, ...asked } = parseNodeInvitationRequest(request);
  const ca = tls && (tls.authorities?.() ?? asked.ca);
  const secret = randomBytes(20).toString('hex');
  const secrets = identity.kind === 'admin-token' ? secretFingerprintsOf(services) : [];
  const creatorMs = (identity.expiresAtMs ?? Number.POSITIVE_INFINITY) - Date.now();
  const validMs = Math.max(1, Math.floor(Math.min(valid_seconds * 1_000, creatorMs)));
  const offer = { ...asked, ca, hash: hashOf(secret), creatorHash: identity.hash, secrets };
  // The subject of a JWT can be longer than a command allows, and its end is its most specific part.
  const record = await ofMember(services.nodeInvitations).create(offer, validMs, identity.name.slice(-64));
  const pin = ca ? pinOf(ca) : withoutPin[tls ? 'systemCas' : 'plaintext'];
  const [address = ''] = membersOf(services);
  return {
    ...record,
    invitation: `${nodeInvitationPrefix}${pin}.${secret}`,
    address: address && hostAndPortOf(address),
  };
}

export async function listNodeInvitations(
  services: Services,
): Promise<{ invitations: readonly NodeInvitationRecord[] }> {
  return { invitations: await ofMember(services.nodeInvitations).list(secretFingerprintsOf(services)) };
}

export async function caOfInvitation(services: Services, id: string): Promise<{ ca: string }> {
  const invitation = await ofMember(services.nodeInvitations).find(id);
  if (!invitation) throw new RegistryError('not_found', unknownInvitationText);
  return { ca: invitation.ca ?? '' };
}

/** Anybody can call this, so only a caller with the secret of an invitation leaves an entry in the audit. */
export async function enrolNode(
  services: Services,
  { body, address }: { readonly body: unknown; readonly address: string },
): Promise<{ token_name: string; members: readonly string[] }> {
  const invitations = ofMember(services.nodeInvitations);
  const { secret, node, token_hash: hash } = parseRequest(enrolmentRequest, body);
  const enrolment = { invitation: hashOf(secret), node, name: tokenNameOf(node), hash };
  const id = invitationIdOf(enrolment.invitation);
  const invitation = await invitations.find(id);
  if (invitation?.hash !== enrolment.invitation) throw new RegistryError('not_found', unknownInvitationText);
  const audit = (isRepeatable: boolean, error?: RegistryError['code']) => {
    const target = invitationTarget(node, id, undefined);
    const note: AuditNote = {
      operation: 'enrol-node',
      target,
      identity: invitation.createdBy,
      address,
      result: auditResultOf(error),
      error,
    };
    services.logger.info(note, 'audit');
    // What a host can repeat at will is combined like reads, so that it cannot push other changes out of the audit.
    return services.audit?.record(note, isRepeatable);
  };
  const isRetry = services.tokens?.find(hash) !== undefined;
  try {
    const { name } = await invitations.enrol(enrolment, secretFingerprintsOf(services), enrolmentActorOf(id, address));
    await audit(isRetry);
    return { token_name: name, members: membersOf(services) };
  } catch (error) {
    await audit(true, asRegistryError(error).code);
    throw error;
  }
}

/** Removes a node on which nothing runs any more, with its tokens, its sessions and its instances. */
export async function removeNode(
  services: Services,
  name: string,
  options: ServedOptions,
  caller: Permissions,
): Promise<{ deleted_tokens: readonly string[] }> {
  const { tokens, compat } = services;
  if (!tokens) throw onlyMembers();
  const node = parseRequest(nodeName, name, 'The name').toLowerCase();
  const actor = actorOf(caller.identity, options.client ?? '');
  const owned = (await tokens.list()).filter((token) => isTokenOfNode(token, node)).map((token) => token.name);
  const holder = compat && (await findNode(compat.service, node, options));
  if (holder && isHosted(holder.registration)) requireDeadNode(node, holder);
  const findBelongings = () =>
    Promise.all([
      compat ? instancesOfNode(compat.service, node, options) : [],
      sessionsOfNode(services, node, options),
    ]);
  refuseNodeInUse(node, ...(await findBelongings()));
  // The tokens go first, so that the host can add nothing meanwhile, and keeps no access if a later step fails.
  for (const token of owned) await tokens.delete(token, actor);
  const [instances, sessions] = await findBelongings();
  if (owned.length + instances.length + sessions.length === 0) {
    throw new RegistryError('not_found', `There is no node "${name}". "chora-manifest nodes" lists the nodes.`);
  }
  for (const { id } of sessions) await destroySession(services, id, options, caller);
  if (compat) await new ConsulAgent(services, compat.service, node, { ...options, actor }, caller).removeAll(instances);
  return { deleted_tokens: owned };
}

/** A node's name can be longer than a token's, and have other characters. A hash then keeps the names apart. */
function tokenNameOf(node: string): string {
  const name = `host-${node.toLowerCase()}`;
  if (tokenName.safeParse(name).success) return name;
  return `${name.replace(/[._]/g, '-').slice(0, 55)}-${hashOf(name).slice(0, 8)}`;
}

function secretFingerprintsOf({ operator }: Services): readonly string[] {
  return (operator?.clusterSecrets ?? []).map((secret) => hashOf(adminTokenOf(secret)).slice(0, 8));
}

function membersOf({ memberAddresses }: Services): readonly string[] {
  return memberAddresses?.().filter(Boolean) ?? [];
}

function hostAndPortOf(url: string): string {
  const { hostname, port, protocol } = new URL(url);
  return `${hostname}:${port || (protocol === 'https:' ? 443 : 80)}`;
}
