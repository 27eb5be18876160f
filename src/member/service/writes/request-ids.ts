/**
 * These functions derive the request id of a write from its idempotency key, and return `undefined` for a write without
 * a key. A retry can arrive at a member of another release, so the text that each function hashes must never change.
 */

import { createHash } from 'node:crypto';
import type { Revocation } from '../../../shared/model/locks/lock-service.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import type { TransactKeysCommand } from '../../../shared/replicated/keys/transactions.ts';
import { sortedJson } from '../../../shared/replicated/validation/json-values.ts';
import { encodeCommand } from '../../../state/registry/commands.ts';

/**
 * The id covers the environments, so that a caller never gets the remembered result of a caller with other limits.
 * @param write what the client asked for
 */
export function instanceRequestId(write: unknown, { idempotencyKey, environments }: ServedOptions): string | undefined {
  if (idempotencyKey === undefined) return undefined;
  const bounded = environments ? { write, environments: [...environments].sort() } : write;
  return hashOf(sortedJson([idempotencyKey, bounded]));
}

export function sourceRequestId(write: object, { idempotencyKey, environments }: ServedOptions): string | undefined {
  return idempotencyKey === undefined ? undefined : hashOf(sortedJson({ idempotencyKey, write, environments }));
}

/** The id does not cover the quota, because that depends on the member that received the request. */
export function keysRequestId(command: TransactKeysCommand, { idempotencyKey }: ServedOptions): string | undefined {
  if (idempotencyKey === undefined) return undefined;
  return hashOf(encodeCommand(idempotencyKey, { ...command, quota: { keys: 0, bytes: 0 } }));
}

export function revocationRequestId(revocation: Revocation, { idempotencyKey }: ServedOptions): string | undefined {
  if (idempotencyKey === undefined) return undefined;
  const { name, environment, fencing_token } = revocation;
  const holder = fencing_token === undefined ? [] : [fencing_token];
  return hashOf(JSON.stringify(['revoke-lock', idempotencyKey, name, environment, ...holder]));
}

/** The token of a node never shares a remembered result with another caller, which may have other rights. */
export function requestIdOnNode(requestId: string | undefined, { onNode }: ServedOptions): string | undefined {
  return requestId !== undefined && onNode?.isOfToken ? hashOf(`${requestId} ${onNode.node}`) : requestId;
}

function hashOf(content: string | Uint8Array): string {
  return createHash('sha256').update(content).digest('base64url').slice(0, 22);
}
