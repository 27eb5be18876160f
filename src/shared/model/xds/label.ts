/** Returns whether a client can dial a service by this name. A dot would make the start of the name a condition. */
export function isXdsLabel(name: string): boolean {
  return /^[\w-]+$/.test(name);
}
