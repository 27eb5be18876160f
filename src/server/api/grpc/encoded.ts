import type { Eventually } from '../../../shared/base/eventually.ts';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import type { Call } from '../call.ts';
import { concatenating } from '../encoding.ts';

interface Serializer {
  serialize(message: object): Uint8Array;
}

/**
 * Encodes a response with long lists in slices, so that other requests need not wait. Each element is encoded as a
 * message of its own. That works because protobuf merges concatenated messages: it appends their lists and keeps their
 * other fields.
 * @param toElement converts an element of the response's lists to its form in the message
 */
export function encodedInSlices<Element extends object>(
  { serialize }: Serializer,
  response: object,
  toElement: (element: Element) => object,
  call: Call,
): Eventually<Buffer> {
  return processScheduler.inSlices(encoding(serialize, response, toElement), call);
}

function* encoding<Element extends object>(
  serialize: Serializer['serialize'],
  response: object,
  toElement: (element: Element) => object,
): Sliced<Buffer> {
  const lists = Object.entries(response).filter((entry): entry is [string, Element[]] => Array.isArray(entry[1]));
  const pieces = [serialize({ ...response, ...Object.fromEntries(lists.map(([field]) => [field, []])) })];
  for (const [field, list] of lists) {
    for (const element of list) {
      const piece = serialize({ [field]: [toElement(element)] });
      pieces.push(piece);
      if (slice.isOver(longStep)) yield;
    }
  }
  return yield* concatenating(pieces);
}
