import { errorText } from '../../shared/base/text/error-text.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { respondingUrl } from '../live/freshness.ts';
import { registryUrl } from '../registry-url.ts';

export interface AdminFailure {
  readonly text: string;
  /** This is false if the caller lacks a right, so that another attempt cannot help. */
  readonly canRetry: boolean;
}

/** Explains why a page for admins cannot read its data, and what the user can do. */
export function adminFailureOf(error: unknown): AdminFailure {
  const known = error instanceof RegistryError ? error : undefined;
  // The API's advice about the cluster secret is for the command line.
  if (known?.details?.required === 'admin_token')
    return { text: 'Sign in with a token that has the right "admin".', canRetry: false };
  if (known?.code === 'forbidden') return { text: errorText(error), canRetry: false };
  return { text: disturbanceText(error, known), canRetry: true };
}

function disturbanceText(error: unknown, known: RegistryError | undefined): string {
  if (respondingUrl.value !== registryUrl())
    return `The member that served this page has failed, and no other member sends this data to it. Open ${respondingUrl.value}/ui/ instead.`;
  if (known?.code === 'outcome_unknown' && known.details?.status === undefined)
    return `The member at ${registryUrl()} did not respond. Check that it runs and that this browser can reach it, and choose Refresh.`;
  return `${errorText(error)} The page Cluster shows whether the members work. Choose Refresh to try again.`;
}
