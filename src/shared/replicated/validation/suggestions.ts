import semver from 'semver';
import { hideSecrets } from '../secrets.ts';
import { checkInterface } from './interfaces.ts';
import { nameQuestion } from './meant-name.ts';
import { isInstanceId, isTag } from './registration-schemas.ts';

/** Longer values get no suggestion. */
const maxCharacters = 256;

/** The fields and query parameters that name a service. */
const nameFields = /^(name|service|dependency|(services|metadata\.dependencies)\.\d+)$/;

/** Returns the end of the error message for a refused value, with a space before it. It is empty without a suggestion. */
export function questionFor(field: string, value: unknown, isQuery: boolean): string {
  if (nameFields.test(field)) return nameQuestion(value);
  // The other fields, such as `version`, follow other rules in a query.
  const meant = isQuery ? undefined : suggestionFor(field, value);
  return meant === undefined ? '' : ` Did you mean "${hideSecrets(meant)}"?`;
}

/**
 * Returns the valid value that the user probably meant instead of a refused one, if there is an obvious one.
 * @param field the path of the field, such as `metadata.tags.0`
 */
function suggestionFor(field: string, value: unknown): string | undefined {
  if (typeof value !== 'string' || value.length > maxCharacters) return undefined;
  return candidatesFor(field, value.trim()).find((candidate) => candidate !== value);
}

function candidatesFor(field: string, text: string): readonly string[] {
  // Letters outside ASCII have no obvious replacement.
  const hyphenated = text.replace(/[\s_.:/]+/g, '-').replace(/^-|-$/g, '');
  if (/^metadata\.tags\.\d+$/.test(field)) return [hyphenated.toLowerCase()].filter(isTag);
  if (field === 'id') return [hyphenated].filter(isInstanceId);
  if (field === 'version') {
    const [, major, minor = 0, patch = 0, rest = ''] = /^v?(\d+)(?:\.(\d+))?(?:\.(\d+))?([-+].*)?$/i.exec(text) ?? [];
    return [`${[major, minor, patch].map(Number).join('.')}${rest}`].filter((each) => semver.parse(each) !== null);
  }
  const type = /^interfaces\.(REST|gRPC)$/.exec(field)?.[1];
  if (type === undefined) return [];
  const hasScheme = text.includes('://');
  const url = type === 'REST' && !hasScheme && /:\d+(\/|$)/.test(text) ? `http://${text}` : text;
  const withPort = url.replace(/(^|\/\/)([\da-f]*:[\da-f]*:[\da-f:.]*):(\d{2,5})(?=\/|$)/i, '$1[$2]:$3');
  const withoutPort = url.replace(/(\/\/)([\da-f]*:[\da-f]*:[\da-f:.]*)(?=\/|$)/i, '$1[$2]');
  return [url, withPort, withoutPort].filter((each) => checkInterface(type, each) === null);
}
