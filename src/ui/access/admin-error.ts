import { errorText } from '../../shared/base/text/error-text.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { respondingUrl } from '../live/freshness.ts';
import { registryUrl } from '../registry-url.ts';

/** Explains why a page for admins cannot read its data, and what the user can do. */
export function adminErrorText(error: unknown): string {
  const { code, details } = error instanceof RegistryError ? error : { code: undefined, details: undefined };
  // The API's advice about the cluster secret is for the command line.
  if (details?.required === 'admin_token') return 'Sign in with a token that has the right "admin".';
  if (respondingUrl.value !== registryUrl())
    return `The member that served this page has failed, and no other member sends this data to it. Open ${respondingUrl.value}/ui/ instead.`;
  if (code === 'outcome_unknown' && details?.status === undefined)
    return `The member at ${registryUrl()} did not respond. Check that it runs and that this browser can reach it, and choose Refresh.`;
  return `${errorText(error)} The page Cluster shows whether the members work. Choose Refresh to try again.`;
}
