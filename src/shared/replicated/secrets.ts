/**
 * Hides passwords and tokens in what reads, reports, errors and logs show (docs/checks.md#passwords-and-tokens). The
 * state keeps them, because probes must send them. No result of the state machine depends on this file.
 *
 * Each repetition in a pattern ends at a delimiter or has a limit, because an address can have 64 KB.
 */

import { memoize } from '../base/memoize.ts';

/** Stands in place of a secret. A URL parser leaves these characters as they are, so a hidden URL stays valid. */
export const hiddenMark = '(hidden)';

/** Nearly every text fails this test, and then costs nothing more. */
const mayHaveSecret = /[@=]|--|: /;

/** A name with such an ending holds a secret, such as `access_token` or `X-Amz-Signature`. */
const secretEnding =
  '(?:password|passwd|pwd|passphrase|secret|token|signature|credentials?|' +
  '(?:api|app|auth|access|account|private|secret|subscription)[-_.]?key)';

/** These words mean a secret only as a whole name. A `routing_key` or an `authSource` is no secret. */
const secretName = String.raw`(?:${secretEnding}|(?<![\w.-])(?:key|pass|pw|sig|jwt|auth|authorization|bearer)|_pass)`;

const quotedValue = `'[^']{1,1024}'|"[^"]{1,1024}"`;

/** The first group of each pattern is the text before a secret, and the rest of a match is the secret. */
const patterns: readonly RegExp[] = [
  // With these schemes, a user without a password is a token.
  /(\b(?:https?|wss?|nats|rediss?):\/\/)[^\s/?#:]+(?::|:x-oauth-basic)?(?=@[^\s/?#@]*(?:[\s/?#]|$))/,
  // A URL has a password. Unless it could be a port, the password may contain characters that lack their escapes.
  /(:\/\/[^\s/?#:]*:)(?!\d+;\w+=)(?:[^\s/?#]+|(?<!\[[\da-f]{0,4}:)(?!\d+\b)[^@\n]{1,256})(?=@(?!sha256:))/,
  // An address without a scheme has a password, such as `app:secret@tcp(db:3306)/shop`.
  new RegExp(
    String.raw`((?<=^\[?|[\s"'=])(?<![?&][\w.-]{1,64}=)(?!(?:mailto|sips?|xmpp|npm|jdbc|dns):)[\w.-]{1,128}:)` +
      String.raw`(?!//|\d+[/?])[^\s"'\]]{1,256}(?=@(?!sha256:)[a-z\d[/])`,
  ),
  /(\bjdbc:oracle:\w{1,8}:[\w$#]{1,128}\/)\S{1,256}(?=@)/,
  // A query or a fragment has a secret parameter.
  new RegExp(String.raw`([?&#][\w.%-]{0,64}?${secretName}=)[^\s&#"]+`),
  // A connection string, a variable or an option of a command has a secret.
  new RegExp(
    String.raw`(${secretName}=)(?<![?&#][\w.%-]{1,80}=)(?:${quotedValue}|\{[^}]{1,256}\}|[^;"\n]{1,256}(?=;)|[^\s;"]+)`,
  ),
  // A short word after an option is more likely the rest of a sentence about that option.
  new RegExp(
    String.raw`((?<!\S)--(?!no-)[\w-]{0,64}?${secretEnding} )(?!-|[a-z]{1,12}[.,:;]?(?!\S))(?:${quotedValue}|[^\s"]+)`,
  ),
  /(\b(?:authorization: ?(?:bearer|basic|token) |x-[\w-]{0,64}(?:key|token): ))[^\s"']+/,
].map(({ source }) => new RegExp(source, 'gi'));

/** A variable such as `$TOKEN`, `TOKEN` or `<password>` only tells a caller where its own secret belongs. */
const placeholder = /^["']?(?:\$[A-Z_]+|TOKEN|\$\(.*|\$\{\w+\}|\{[A-Za-z_]+\}|<[\w -]+>|\.{3}|…)["']?$/;

/** A switch or the name of a method is a setting that callers need, as in `use_token=false` or `auth=kerberos`. */
const setting =
  /(?:=(?:true|false|none)|\bauth=(?:basic|bearer|custom|digest|gssapi|iam|kerberos|ldap|nosasl|ntlm|oauth2?|plain|sasl))$/i;

const isSetting = (match: string, before: string): boolean =>
  setting.exec(match)?.[0].endsWith(`=${match.slice(before.length)}`) ?? false;

/** Replaces each password and token in an address, a command or any other text. A second call changes nothing. */
export function hideSecrets(text: string): string {
  if (!mayHaveSecret.test(text)) return text;
  const hide = (match: string, before: string): string =>
    placeholder.test(match.slice(before.length)) || isSetting(match, before) ? match : before + hiddenMark;
  return patterns.reduce((shown, pattern) => shown.replace(pattern, hide), text);
}

/** Matches a query parameter with a long value that has digits and letters, as a generated token does. */
const opaqueParameter = /([?&](?:[^?&#=]*=)?)(?=[^?&#=]*\d)(?=[^?&#=]*[a-z])[^?&#=]{16,}=*(?=[&#]|$)/gi;

const pathOfUrl = /^([a-z][a-z\d+.-]{0,63}:\/\/[^/?#]*)([^?#]{16,})/i;
const longSegment = /(?<=\/)[\w=+~.:%-]{16,}(?=\/|$)/g;

/** Matches a hexadecimal token or a UUID. */
const hexadecimal = /^(?=.*\d)(?=.*[a-f])[\da-f-]+$/i;

/** Matches where the kind of character changes. A small letter after a capital is no change, because words begin so. */
const changeOfKind = /[a-z](?=[A-Z\d])|[A-Z](?=\d)|\d(?=[A-Za-z])/g;

/** In a random text, the kind changes at about every second character. In a name, it changes only between words. */
function looksGenerated(segment: string): boolean {
  return hexadecimal.test(segment) || (segment.match(changeOfKind)?.length ?? 0) >= segment.length / 4;
}

/** No caller needs the path or the query of a check, so whatever looks like a generated token there is hidden. */
export function shownTarget(target: string): string {
  const hide = (segment: string): string => (looksGenerated(segment) ? hiddenMark : segment);
  return hideSecrets(target)
    .replace(opaqueParameter, `$1${hiddenMark}`)
    .replace(pathOfUrl, (_, origin: string, path: string) => origin + path.replace(longSegment, hide));
}

type Interfaces = Readonly<Record<string, string>>;

/** The encodings of a record are cached by its interfaces, so each registration must always give the same object. */
const withHiddenAddresses = memoize(
  new WeakMap<Interfaces, Interfaces>(),
  (interfaces: Interfaces): Interfaces =>
    Object.fromEntries(Object.entries(interfaces).map(([type, address]) => [type, hideSecrets(address)])),
);

/** Returns the interfaces as reads show them. The result is the same object if no address has a secret. */
export function shownInterfaces(interfaces: Interfaces): Interfaces {
  for (const type in interfaces) {
    if (hasSecret(interfaces[type] ?? '')) return withHiddenAddresses(interfaces);
  }
  return interfaces;
}

export function hasSecret(text: string): boolean {
  return hideSecrets(text) !== text;
}

/** Returns whether an address or a target comes from a read that has hidden a part of it. */
export function lacksSecret(text: string): boolean {
  return text.includes(hiddenMark) && shownTarget(text.replaceAll(hiddenMark, 'a1'.repeat(8))).includes(hiddenMark);
}

/** Removes the hidden credentials and query parameters from a URL, so that a caller can send its own. */
export function withoutHiddenParts(url: string): string {
  if (!url.includes(hiddenMark)) return url;
  const [base = '', query = ''] = url.replace(/\/\/[^/?#]*\(hidden\)@/, '//').split(/\?(.*)/s);
  const kept = query.split('&').filter((parameter) => parameter !== '' && !parameter.endsWith(hiddenMark));
  return kept.length > 0 ? `${base}?${kept.join('&')}` : base;
}
