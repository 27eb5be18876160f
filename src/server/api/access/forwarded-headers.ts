import { forwardingNodeHeader, lentTokenHeader } from '../../../shared/listeners/agent-protocol.ts';
import type { NodeLimit } from '../../../shared/replicated/access/node-limits.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { nodeNames } from '../../../shared/replicated/nodes/nodes.ts';
import { idempotencyKeyHeader } from '../request-id.ts';
import { type Caller, tokenOf } from './credentials.ts';
import { type Identity, nodeLimitOfToken } from './identity.ts';

/**
 * The longest header value that a gateway forwards. Members refuse more than 16 KiB of headers, and the gateway would
 * mistake that refusal for a failure of the member.
 */
const maxForwardedCharacters = 4 * 1024;

/** @throws RegistryError `validation_error` for characters that a gateway could not send to a member in gRPC metadata */
export function parseIdempotencyKey(caller: Caller): string | undefined {
  const key = caller.header(idempotencyKeyHeader) || undefined;
  if (key === undefined || /^[ -~]*$/.test(key)) return key;
  throw new RegistryError(
    'validation_error',
    'The header "Idempotency-Key" can contain only printable ASCII characters. Use a UUID, for example.',
    { field: idempotencyKeyHeader },
  );
}

/** @throws RegistryError `validation_error` for a header that is too long to send to a member */
export function tokenToPassOn(caller: Caller): string | undefined {
  for (const field of [idempotencyKeyHeader, 'authorization']) {
    if ((caller.header(field)?.length ?? 0) <= maxForwardedCharacters) continue;
    const message = `The header "${field}" must have at most ${maxForwardedCharacters} characters.`;
    throw new RegistryError('validation_error', message, { field });
  }
  return tokenOf(caller) ?? undefined;
}

/** The end of `X-Forwarded-For` has room for the longest IP address. */
const senderCharacters = 64;

/** Names the sender of a heartbeat: see `ServedOptions.sender`. */
export function senderOf(caller: Pick<Caller, 'header'>, client: string): string {
  const forwarded = caller.header('x-forwarded-for');
  return forwarded === undefined ? client : `${client} ${forwarded.slice(-senderCharacters)}`;
}

/** Returns the limit of the caller's token, or else that of the host agent which has forwarded the request. */
export function nodeLimitFor(identity: Identity, caller: Caller): NodeLimit | undefined {
  if (identity.node !== undefined) return nodeLimitOfToken(identity);
  const forwarding = caller.header(forwardingNodeHeader);
  if (forwarding === undefined) return undefined;
  const hasOwnToken = identity.kind !== 'anonymous' && caller.header(lentTokenHeader) === undefined;
  if (nodeNames.pattern.test(forwarding)) return { node: forwarding.toLowerCase(), isOfToken: false, hasOwnToken };
  const message = `The header "${forwardingNodeHeader}" ${nodeNames.rule}. Omit it, because only host agents need it.`;
  throw new RegistryError('validation_error', message, { field: forwardingNodeHeader });
}
