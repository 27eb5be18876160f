/**
 * Parses a Unix time in seconds, milliseconds, microseconds or nanoseconds into milliseconds. The number of digits tells
 * the unit. Such a number is never meant as an age, even with the unit appended: it would be more than 31 years.
 * @returns `null` for any other text
 */
export function unixMsOf(text: string): number | null {
  const [, seconds, parts = '', fraction = ''] =
    /^@?(\d{10})((?:\d{3}){0,3})(?:\.(\d+))?(?:[mun]?s)?$/.exec(text) ?? [];
  return seconds === undefined ? null : Number(seconds + `${parts}${fraction}000`.slice(0, 3));
}
