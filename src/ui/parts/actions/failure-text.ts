import { errorText } from '../../../shared/base/text/error-text.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { respondingUrl } from '../../live/freshness.ts';
import { registryUrl } from '../../registry-url.ts';

/** Says whether a failed action has changed anything, and why it failed. */
export function failureText(
  error: unknown,
  subject: 'service' | 'instance' | 'node' | 'lock' | 'session' | 'key' | 'token',
): string {
  if (respondingUrl.value !== registryUrl()) {
    return `The member that served this page has failed, and other members accept no changes from this page. Open ${respondingUrl.value}/ui/ and check the ${subject} there.`;
  }
  if (error instanceof RegistryError && error.code !== 'outcome_unknown')
    return `Nothing was changed. ${errorText(error)}`;
  return `The registry did not confirm the change, but may have made it. Check the ${subject} before you try again. ${errorText(error)}`;
}
