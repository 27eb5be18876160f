/** Compares texts with their numbers by value: `web-3` comes before `web-10`. */
export const { compare: compareNaturally } = new Intl.Collator('en', { numeric: true });
