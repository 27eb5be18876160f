import { errorText } from '../../shared/base/text/error-text.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';

/** Explains why a page for admins cannot read its data. The API's advice about the cluster secret is for the command line. */
export function adminErrorText(error: unknown): string {
  const isDenied = error instanceof RegistryError && error.details?.required === 'admin_token';
  return isDenied ? 'Sign in with a token that has the right "admin".' : errorText(error);
}
