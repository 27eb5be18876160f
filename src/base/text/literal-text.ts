/** Signs that a text was written for a shell, a template or a reader. Nothing quotes the text, which can be a secret. */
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

/** Why a token or path, which is used as it is, is probably not what was meant; `null` for an ordinary one. */
export function literalProblem(text: string): string | null {
  return signs.find(([sign]) => sign.test(text))?.[1] ?? null;
}

/** Random Base64 can begin with two slashes. */
const comment = /^(#|;|\/\/(?![\w+/=-]{20,}$))/;

/** The tokens or secrets in the text of a file, one in each line, without comments. */
export function secretsIn(text: string, warn: (problem: string) => void): string[] {
  const lines = text.split('\n').map((line) => line.trim());
  // Without another line, a single word is the secret, whatever it begins with.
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
