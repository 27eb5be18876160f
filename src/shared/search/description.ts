import type { Metadata } from '../replicated/records.ts';

/** The description in the registration, or else the description that an `mcp` check has read from the server. */
export function descriptionIn({ description, mcp_description }: Metadata): string | undefined {
  return description || (typeof mcp_description === 'string' ? mcp_description : description);
}
