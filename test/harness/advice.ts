import type { Finding } from '../../src/shared/model/advice/findings.ts';

/** Returns the fields of a status that report one problem. Its code is one that no command or page treats specially. */
export function advising(
  message: string,
  { code = 'other', members = [] }: Partial<Finding> = {},
): { readonly advice: string; readonly findings: readonly Finding[] } {
  return { advice: message, findings: [{ code, members, message }] };
}
