/** Suggests the native name for a name that is refused. Clients use this file too, so it has no imports. */

/** These dashes look like the hyphen of ASCII. */
const dashes = /[\u2010-\u2015\u2212]/g;

/** Returns the end of an error message, with a space before it. It is empty without a suggestion. */
export function nameQuestion(value: unknown): string {
  if (typeof value !== 'string' || value.length > 256) return '';
  const text = value.trim().replace(dashes, '-');
  // Letters outside ASCII have no obvious replacement.
  if (!/^[ -~]{1,64}$/.test(text) || !/[a-z\d]/i.test(text)) return '';
  const meant = text.toLowerCase().replace(/[^a-z\d-]/g, '-');
  if (meant === value) return '';
  return ` Did you mean "${meant}"?${text === value.trim() ? '' : ' The name has a dash that is not the hyphen of ASCII.'}`;
}
