import { RegistryError } from '../../model/errors.ts';
import { adminServiceName, clusterServiceName, registryServiceName } from '../../wire/protocol.ts';
import { adminGuard } from '../access.ts';
import { placesBesideHeartbeats } from '../admission/budget.ts';
import { ChangingMemory } from '../admission/held-memory.ts';
import { requestIdFrom, requestIdHeader } from '../request-id.ts';
import { type CallContext, failure, tooLong } from './calls.ts';
import { type CallObserver, headBytes, type ServerCall } from './protocol/server-call.ts';

/** All other methods of the registry need the token. */
const readMethods = new Set([
  'GetService',
  'ListServices',
  'GetCatalog',
  'GetHistory',
  'Search',
  'GetDependencies',
  'GetOverview',
  'Watch',
]);

/** Requests to the other services contain a name, and their responses repeat it. */
const bytesOfName = 1024;

/** A longer message in a stream ends the stream. Up to this many times the limit, the response says what is wrong. */
const mostOfLimit = 4;

/** Memory of a header section that one place allows for. Those of usual clients take less. */
const bytesPerPlace = 2 * 1024;

/**
 * Checks calls when they begin and while their messages arrive. Handlers get only complete messages, so that a client could
 * otherwise keep any number of incomplete ones here, without a token.
 * @param messageLimit in bytes
 */
export function checkArrival(
  context: CallContext,
  messageLimit: (method: string) => number,
): (path: string, hasRequestStream: boolean) => (call: ServerCall) => CallObserver {
  return (path, hasRequestStream) => {
    const [, service, name = ''] = path.split('/');
    const needsToken = service === registryServiceName && !readMethods.has(name);
    const isAdmin = service === adminServiceName;
    const isOwn = service === registryServiceName || service === clusterServiceName;
    const limitBytes = isOwn ? messageLimit(name) : bytesOfName;
    const mostBytes = hasRequestStream ? mostOfLimit * limitBytes : limitBytes;
    return (call) => new Arrival(context, call, { name, needsToken, isAdmin, limitBytes, mostBytes });
  };
}

interface MethodRules {
  readonly name: string;
  readonly needsToken: boolean;
  readonly isAdmin: boolean;
  readonly limitBytes: number;
  readonly mostBytes: number;
}

class Arrival implements CallObserver {
  readonly #context: CallContext;
  readonly #call: ServerCall;
  readonly #rules: MethodRules;
  #leave = () => {};
  #connectionUsed = () => {};
  readonly #memory: ChangingMemory;

  constructor(context: CallContext, call: ServerCall, rules: MethodRules) {
    this.#context = context;
    this.#call = call;
    this.#rules = rules;
    this.#memory = new ChangingMemory(context.heldMemory, () => call.client.socket);
  }

  begin(): void {
    const { socket, name } = this.#call.client;
    const isHeartbeat = this.#rules.name.startsWith('Heartbeat');
    this.#connectionUsed = this.#context.connections.begin(socket);
    this.#orFailure(() => {
      if (this.#rules.needsToken) {
        this.#context.guard(this.#call.header('authorization'), isHeartbeat ? name : undefined);
      }
      if (isHeartbeat) this.#context.connections.hasHeartbeats(socket);
      if (this.#rules.isAdmin) {
        const { clusterSecrets = null, listensOnOneAddress } = this.#context.operations ?? {};
        const ownAddress = listensOnOneAddress ? socket.localAddress : undefined;
        const check = adminGuard(clusterSecrets, this.#context.guard);
        check(this.#call.header('authorization'), socket.remoteAddress, ownAddress);
      }
      this.#takePlaces(name, isHeartbeat);
    });
  }

  #takePlaces(client: string, isHeartbeat: boolean): void {
    const { calls } = this.#context;
    const places = Math.ceil(headBytes(this.#call.head) / bytesPerPlace);
    if (calls.hasRoom(client, places, isHeartbeat ? calls.total : placesBesideHeartbeats(calls.total))) {
      this.#leave = calls.take(client, places);
      return;
    }
    const refusal = new RegistryError(
      'service_unavailable',
      `This member has few places left for calls, and ${client} has ${calls.heldBy(client)} of them. Use another member, or retry later.`,
      { retryAfterSeconds: 1 },
    );
    // A stream could stay open without a place for any time.
    if (!isHeartbeat || this.#rules.name === 'HeartbeatStream') throw refusal;
    this.#call.overLimit = refusal;
  }

  checkLength(length: number): void {
    const { limitBytes, mostBytes } = this.#rules;
    if (length <= mostBytes) return;
    this.#orFailure(() => {
      throw tooLong(length, limitBytes);
    });
  }

  #orFailure(check: () => void): void {
    try {
      check();
    } catch (thrown) {
      const requestId = requestIdFrom(this.#call.header(requestIdHeader));
      throw failure(this.#context, this.#rules.name, thrown, requestId);
    }
  }

  hold(bytes: number): void {
    this.#memory.set(bytes);
  }

  end(): void {
    this.hold(0);
    this.#leave();
    this.#connectionUsed();
  }
}
