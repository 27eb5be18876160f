/** This file explains what can go wrong in a peer region. The texts of that region are untrusted. */

import { isUntrusted, isWrongQuery } from '../../client/calls/call-errors.ts';
import { caAdvice } from '../../client/rest/requests.ts';
import { shortLine } from '../../shared/base/text/printable.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { OriginError, type OriginFailure } from '../origin-error.ts';

/** Returns a text of the peer region as one short line without control characters. */
export function regionText(text: unknown, most = 600): string {
  return shortLine(String(text).slice(0, 4 * most), most);
}

/** The client's own advice names the settings of the local registry, so it is replaced with the sync's options. */
export function explanationOf(error: RegistryError): { readonly message: string; readonly hint?: string } {
  const { code, message } = error;
  const text = regionText(message.replaceAll(caAdvice, ''));
  if (isUntrusted(error)) {
    return { message: text, hint: 'pass --from-ca with the CA that "chora-manifest ca" prints in the peer region' };
  }
  if (code !== 'unauthorized' && code !== 'forbidden') return { message: text };
  return {
    message: `It requires a valid token. ${text}`,
    hint: 'run "chora-manifest token create region-sync --read" in the peer region, and pass the token with --from-token-file',
  };
}

/** @param canPass by default, every error that a retry can change, except for a wrong CA */
export function regionErrorOf(error: RegistryError, canPass = error.retryable && !isUntrusted(error)): OriginError {
  const { message, hint } = explanationOf(error);
  const options = { cause: error, canPass };
  return new OriginError(`cannot follow the peer region: ${message}`, failureOf(error), hint, options);
}

function failureOf(error: RegistryError): OriginFailure {
  if (error.code === 'unauthorized' || error.code === 'forbidden') return 'unauthorized';
  if (isWrongQuery(error)) return 'misconfigured';
  return error.retryable || isUntrusted(error) ? 'unavailable' : 'unexpected';
}

/** @throws RegistryError if the status has no name, because the sync could then not tell one region from another */
export function nameOfRegion({ datacenter }: ClusterStatus): string {
  if (typeof datacenter === 'string') return datacenter;
  const message = 'The peer region does not report its name. Upgrade its members and gateways: see docs/upgrade.md.';
  throw new RegistryError('validation_error', message);
}
