import { readFileSync } from 'node:fs';

/** The version of this release. It is read from package.json, so that it is defined in only one place. */
export const version: string = JSON.parse(
  readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8'),
).version;
