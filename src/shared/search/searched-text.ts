import { shownMetadata } from '../replicated/metadata-secrets.ts';
import type { Registration } from '../replicated/records.ts';
import { descriptionIn } from './description.ts';
import { toolsIn } from './listed-tools.ts';

/** Returns the text by which the search finds a registration. The service name appears twice to give it more weight. */
export function searchedTextOf({ name, metadata: stored }: Pick<Registration, 'name' | 'metadata'>): string {
  const metadata = shownMetadata(stored);
  const tools = toolsIn(metadata).flatMap((tool) => [tool.name, tool.description]);
  // Registrations may have any JSON under this key, so everything other than text is skipped.
  const examples = [metadata.examples].flat().filter((example) => typeof example === 'string');
  return [name, name, descriptionIn(metadata), ...(metadata.tags ?? []), ...tools, ...examples].join(' ');
}
