/**
 * The stored reason of a forced drain begins with these words. They have a file of their own, so that the pages of the web
 * UI need not load the parser of all reasons.
 */
export const forcedPrefix = 'forced below min_up ';

export function isForcedDrain(reason: string | undefined): boolean {
  return reason?.startsWith(forcedPrefix) === true;
}
