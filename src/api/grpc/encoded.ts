import type { MethodDefinition } from '@grpc/grpc-js';
import { systemClock } from '../../base/runtime/system-environment.ts';
import { longStep, pace, type Sliced } from '../../base/slices.ts';
import { concatenating, encodingTurns } from '../encoding.ts';
import { checkPresent, type UnaryCall } from './calls.ts';

interface Serializer {
  serialize(message: object): Uint8Array;
}

/** A response as it goes over the wire. */
export class Encoded {
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }
}

/** Sends responses that are encoded already as they are. */
export function takingEncoded<Request, Response>(
  method: MethodDefinition<Request, Response>,
): MethodDefinition<Request, Response | Encoded> {
  return {
    ...method,
    responseSerialize: (response) =>
      response instanceof Encoded ? response.bytes : method.responseSerialize(response),
  };
}

/**
 * Encodes a response with long lists in slices, so that other requests need not wait. Concatenated messages are one message:
 * their lists are concatenated, and fields that occur once are kept.
 *
 * @param toElement makes what the response has in its lists into what the message has there
 */
export function encodedInSlices<Element extends object>(
  { serialize }: Serializer,
  response: object,
  toElement: (element: Element) => object,
  call: UnaryCall,
): Promise<Encoded> {
  return inTurns(encoding(serialize, response, toElement), call);
}

/** @param call clients take turns, and the work for a client that is gone ends */
export async function inTurns(work: Sliced<Buffer>, call: UnaryCall): Promise<Encoded> {
  const turn = call.turnToSend();
  if (turn) await turn;
  const first = pace.slice(work, systemClock, true);
  if (first.done) return new Encoded(first.value);
  const requester = { client: call.client(), check: () => checkPresent(call) };
  await encodingTurns.next(requester);
  return new Encoded(await encodingTurns.inSlices(work, requester));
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
      if (pace.isOver(longStep)) yield;
    }
  }
  return yield* concatenating(pieces);
}
