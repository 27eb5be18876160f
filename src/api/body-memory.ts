import { RegistryError } from '../registry/errors.ts';

/** An empty object takes 64 bytes. One with new names, or with numbers as names, takes more. */
const bytesPerValue = 128;

/** As many as fit into 64 KiB. The longest batch of heartbeats has 20,000. */
const mostValues = 32_768;

/**
 * Estimated memory of a parsed body or message. Its length says little: 1 MiB of empty objects take 22 MB.
 * @throws RegistryError `payload_too_large` if it has more values than any valid request
 */
export function memoryOfBody(body: unknown): number {
  // Not recursive: nothing has limited the depth yet.
  const values = [body];
  let textBytes = 0;
  for (const value of values) {
    if (typeof value === 'string') textBytes += value.length;
    if (typeof value !== 'object' || value === null) continue;
    const names = Array.isArray(value) ? [] : Object.keys(value);
    const members: readonly unknown[] = Array.isArray(value) ? value : Object.values(value);
    if (values.length + members.length > mostValues) throw tooManyValues();
    for (const name of names) textBytes += name.length;
    for (const member of members) values.push(member);
  }
  return textBytes + bytesPerValue * values.length;
}

function tooManyValues(): RegistryError {
  return new RegistryError('payload_too_large', `The request has more than ${mostValues} values. Send less at once.`, {
    details: { limit: mostValues },
  });
}
