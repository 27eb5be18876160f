/**
 * The build of the web UI uses this file in place of the package `eventsource-parser`, which saves each page 1 KB. The
 * client needs that package only for watches. The feed uses a long poll instead, and opens no watch.
 */
export function createParser(): never {
  throw new Error('The web UI is built without watches.');
}
