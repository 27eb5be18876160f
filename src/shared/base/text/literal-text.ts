/**
 * Patterns that suggest a value with leftover shell, template or comment syntax. The messages never quote the value,
 * because it can be a secret.
 */
const signs: readonly (readonly [sign: RegExp, problem: string])[] = [
  [/^["'`“”„‘’].*["'`“”‘’]$|^["'“”„‘’][^"']*$|^[^"']*["'“”‘’]$/s, 'the quotes are part of the value; remove them'],
  [/^~[\w.-]*([/\\]|$)/, '"~" is not replaced by the home directory; write the full path'],
  [/^#|\s#/, 'a comment with "#" is part of the value; remove it'],
  [
    /\$[{(]|(^|[/\\])\$[A-Za-z_]\w*([/\\]|$)|%[A-Za-z_]\w+%|\{\{.*\}\}|^<.*>$/,
    'a variable or placeholder in it is not replaced; write the value itself',
  ],
  [/^(undefined|null|None|nil)$/, 'this is what a program prints for a missing value; write the value itself'],
  [
    /^(export\s+)?[A-Z]+(_[A-Z]+)*_?(TOKEN|SECRET|DIR|FILE)=.|^(TOKEN|SECRET)=./,
    '"NAME=" is part of the value; remove it',
  ],
  [/\p{Cc}/u, 'it contains a control character, as a single backslash in quotes can give; write "/" or "\\\\"'],
];

/**
 * Explains why a token or path, which is used literally, is probably not what the user meant; `null` if it looks fine.
 */
export function literalProblem(text: string): string | null {
  return signs.find(([sign]) => sign.test(text))?.[1] ?? null;
}

/**
 * Matches a comment line. A long Base64 word after `//` is not a comment, because a random secret can begin that way.
 */
const comment = /^(#|;|\/\/(?![\w+/=-]{20,}$))/;

/** Returns the tokens or secrets in the text of a file, one for each line. Comment lines are skipped. */
export function secretsIn(text: string, warn: (problem: string) => void): string[] {
  const lines = text.split('\n').map((line) => line.trim());
  // If all lines look like comments, a line with a single word is taken as the secret, whatever it begins with.
  const hasPlain = lines.some((line) => line !== '' && !comment.test(line));
  return lines.filter((line, index) => {
    const isComment = comment.test(line);
    if (line === '' || (isComment && /\s/.test(line))) return false;
    const isIgnored = isComment && hasPlain;
    const problem = isIgnored ? 'ignored as a comment; remove the line' : literalProblem(line);
    if (problem !== null) warn(`line ${index + 1}: ${problem}`);
    return !isIgnored;
  });
}
