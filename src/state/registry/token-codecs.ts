/** The codecs of `command-table.ts` for tokens, and for the invitations that create tokens. */

import type { Enrolment } from '../../shared/replicated/access/node-invitations.ts';
import { type Rights, rightsOf } from '../../shared/replicated/access/tokens.ts';
import { levelFor } from '../../shared/replicated/feature-levels.ts';
import type { NodeInvitationCommand, TokenCommand } from '../../shared/replicated/machine.ts';
import {
  invitationId,
  parseNodeInvitationRequest,
  sha256,
} from '../../shared/replicated/validation/node-invitation-request.ts';
import { parseTokenRequest, tokenName } from '../../shared/replicated/validation/token-request.ts';
import type { Table } from './command-codecs.ts';

/** One `note-token-use` command lists the hashes of at most this many tokens. */
export const maxHashesPerCommand = 1_000;

interface WireToken extends Pick<Rights, 'write' | 'admin' | 'backup' | 'node'> {
  readonly name: string;
  readonly hash: string;
  readonly validMs: number;
  readonly environments: readonly string[];
  readonly readServices: readonly string[];
  readonly readKeys: readonly string[];
  readonly writeKeys: readonly string[];
  readonly sources: readonly string[];
}

export interface WireTokenBodies {
  readonly createToken?: WireToken;
  readonly updateToken?: { readonly token: WireToken; readonly updates: number };
  readonly deleteToken?: { readonly name: string };
  readonly noteTokenUse?: { readonly hashes: readonly string[] };
  readonly inviteNodes?: {
    readonly offer: WireToken;
    readonly uses: number;
    readonly ca: string;
    readonly creatorHash: string;
    readonly secrets: readonly string[];
  };
  readonly revokeNodeInvitation?: { readonly id: string };
  readonly enrolNode?: Enrolment;
}

function tokenToWire(name: string, hash: string, rights: Rights, validMs: number): WireToken {
  // The log cannot tell an empty list from an absent list, which would allow all environments or all services.
  if (rights.environments?.length === 0) throw new Error('The list of environments of a token must not be empty.');
  if (rights.read_services?.length === 0) throw new Error('The list read_services of a token must not be empty.');
  const {
    environments = [],
    read_services = [],
    read_keys = [],
    write_keys = [],
    sources = [],
    ...others
  } = rightsOf(rights);
  const lists = { environments, readServices: read_services, readKeys: read_keys, writeKeys: write_keys, sources };
  return { name, hash, ...others, ...lists, validMs };
}

function rightsFromWire({ environments, readServices, readKeys, writeKeys, ...rights }: WireToken): Rights {
  return rightsOf({
    ...rights,
    environments: environments.length > 0 ? environments : undefined,
    read_services: readServices.length > 0 ? readServices : undefined,
    read_keys: readKeys,
    write_keys: writeKeys,
  });
}

function checkHash(hash: string): void {
  if (!sha256.safeParse(hash).success) throw new Error('The hash of its token is not a SHA-256 hash.');
}

export const tokenCodecs: Pick<Table, (TokenCommand | NodeInvitationCommand)['type']> = {
  'create-token': {
    field: 'createToken',
    level: levelFor.tokens,
    toWire: ({ name, hash, validMs, ...rights }) => tokenToWire(name, hash, rights, validMs ?? 0),
    fromWire: (token, requested) => ({
      type: 'create-token',
      name: token.name,
      hash: token.hash,
      ...rightsFromWire(token),
      validMs: token.validMs || null,
      ...requested,
    }),
    check({ name, hash, validMs, ...rights }) {
      parseTokenRequest({ name, ...rightsOf(rights), valid_seconds: validMs === null ? undefined : validMs / 1_000 });
      checkHash(hash);
    },
  },
  'update-token': {
    field: 'updateToken',
    level: levelFor.tokenUpdates,
    toWire: ({ name, hash, updates, ...rights }) => ({ token: tokenToWire(name, hash, rights, 0), updates }),
    fromWire: ({ token, updates }, requested) => ({
      type: 'update-token',
      name: token.name,
      hash: token.hash,
      ...rightsFromWire(token),
      updates,
      ...requested,
    }),
    check: ({ name, ...rights }) => parseTokenRequest({ name, ...rightsOf(rights) }),
  },
  'delete-token': {
    field: 'deleteToken',
    level: levelFor.tokens,
    toWire: ({ name }) => ({ name }),
    fromWire: ({ name }, requested) => ({ type: 'delete-token', name, ...requested }),
    check: ({ name }) => tokenName.parse(name),
  },
  'note-token-use': {
    field: 'noteTokenUse',
    level: levelFor.tokens,
    toWire: ({ hashes }) => ({ hashes }),
    fromWire: ({ hashes }) => ({ type: 'note-token-use', hashes }),
    check({ hashes }) {
      if (hashes.length > maxHashesPerCommand) throw new Error(`It names more than ${maxHashesPerCommand} tokens.`);
    },
  },
  'invite-nodes': {
    field: 'inviteNodes',
    level: levelFor.nodeInvitations,
    toWire: ({ nodes, hash, validMs, uses, ca = '', creatorHash = '', secrets, ...rights }) => ({
      offer: tokenToWire(nodes, hash, rights, validMs),
      uses,
      ca,
      creatorHash,
      secrets,
    }),
    fromWire: ({ offer, uses, ca, creatorHash, secrets }, requested) => ({
      type: 'invite-nodes',
      nodes: offer.name,
      hash: offer.hash,
      ...rightsFromWire(offer),
      validMs: offer.validMs,
      uses,
      ...(ca && { ca }),
      ...(creatorHash && { creatorHash }),
      secrets,
      ...requested,
    }),
    check({ nodes, hash, uses, ca, validMs, ...offered }) {
      const { admin, ...rights } = rightsOf(offered);
      if (admin) throw new Error('An invitation for hosts cannot give the right admin.');
      parseNodeInvitationRequest({ nodes, uses, ca, ...rights, valid_seconds: Math.ceil(validMs / 1_000) });
      checkHash(hash);
    },
  },
  'revoke-node-invitation': {
    field: 'revokeNodeInvitation',
    level: levelFor.nodeInvitations,
    toWire: ({ id }) => ({ id }),
    fromWire: ({ id }) => ({ type: 'revoke-node-invitation', id }),
    check: ({ id }) => invitationId.parse(id),
  },
  'enrol-node': {
    field: 'enrolNode',
    level: levelFor.nodeInvitations,
    toWire: ({ invitation, node, name, hash }) => ({ invitation, node, name, hash }),
    fromWire: ({ invitation, node, name, hash }, requested) => ({
      type: 'enrol-node',
      invitation,
      node,
      name,
      hash,
      ...requested,
    }),
    check({ node, name, hash }) {
      parseTokenRequest({ name, node });
      checkHash(hash);
    },
  },
};
