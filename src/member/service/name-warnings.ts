import { clashText } from '../../shared/replicated/consul/spellings.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';

const maxLabelCharacters = 63;

/** Returns warnings about a valid name that some callers cannot use, or that different services share. */
export function nameWarnings(name: string, service: ListedService | undefined): string[] {
  const warnings: string[] = [];
  const spellings = service?.clashingSpellings();
  if (spellings) warnings.push(clashText(name, spellings));
  if (name.length > maxLabelCharacters)
    warnings.push(
      `DNS cannot find this service, because its name has over ${maxLabelCharacters} characters. Shorten it.`,
    );
  if (/^(\d|xn--)/.test(name) && URL.parse(`http://${name}/`)?.hostname !== name)
    warnings.push(
      `fetchByName cannot call http://${name}/, because a URL reads that name as an IP address or as Punycode. Put a word before it.`,
    );
  return warnings;
}
