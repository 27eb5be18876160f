import { RegistryError } from '../../../shared/replicated/errors.ts';

/** The estimated memory of one parsed value. An empty object takes 64 bytes, and one with new or numeric keys more. */
const bytesPerValue = 128;

/**
 * The most values that a body may have, which is as many as fit into 64 KiB. The longest batch of heartbeats has
 * 20,000.
 */
const maxValues = 32_768;

/**
 * Estimates the memory of a parsed body or message. Its length is a poor guide: 1 MiB of empty objects takes 22 MB.
 * @throws RegistryError `payload_too_large` if the body has more values than any valid request
 */
export function memoryOfBody(body: unknown): number {
  // A loop replaces recursion here, because nothing has limited the depth of the body yet.
  const containers: object[] = [];
  let values = 0;
  let textBytes = 0;
  const count = (value: unknown) => {
    if (++values > maxValues) throw tooManyValues();
    if (typeof value === 'string') textBytes += value.length;
    else if (typeof value === 'object' && value !== null) containers.push(value);
  };
  count(body);
  for (let next = containers.pop(); next; next = containers.pop()) {
    if (Array.isArray(next)) for (const member of next) count(member);
    else {
      // Unlike `Object.keys`, this allocates nothing.
      for (const name in next) {
        textBytes += name.length;
        count((next as Record<string, unknown>)[name]);
      }
    }
  }
  return textBytes + bytesPerValue * values;
}

function tooManyValues(): RegistryError {
  return new RegistryError('payload_too_large', `The request has more than ${maxValues} values. Send less at once.`, {
    details: { limit: maxValues },
  });
}
