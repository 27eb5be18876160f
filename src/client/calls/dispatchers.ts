/** The `fetch` of Node.js hands each request to a dispatcher of undici, which is the global one by default. */

import { memberLookup } from './member-lookups.ts';

export interface Dispatcher<Handler = unknown> {
  readonly isMockActive?: boolean | undefined;
  dispatch(options: { readonly body?: unknown; readonly allowH2?: boolean }, handler: Handler): boolean;
}

/** The keys under which undici keeps the global dispatcher for each form of handler. */
const globalKeys = {
  onConnect: Symbol.for('undici.globalDispatcher.1'),
  onRequestStart: Symbol.for('undici.globalDispatcher.2'),
};

const globals = globalThis as unknown as Record<symbol, Dispatcher | undefined>;

/**
 * Whether this code can pass a request on to the global dispatcher. Jest runs a program in a context that has the `fetch` of
 * Node.js without that dispatcher, and other runtimes have none.
 */
export function hasGlobalDispatcher(): boolean {
  // Node.js creates the dispatcher when a program first reads a class of `fetch`.
  return typeof Response === 'function' && globals[globalKeys.onRequestStart] !== undefined;
}

/** Returns the global dispatcher for this form of handler. */
function globalFor(handler: unknown): Dispatcher {
  const key = 'onRequestStart' in Object(handler) ? globalKeys.onRequestStart : globalKeys.onConnect;
  return (globals[key] ?? globals[globalKeys.onConnect]) as Dispatcher;
}

/**
 * Returns a dispatcher that speaks only HTTP/1.1, on which the rules for timeouts and retries rest. Over HTTP/2, an
 * aborted request leaves its dead connection in use, and a server's GOAWAY fails requests that no program has seen.
 * @param choose returns the dispatcher that sends the request
 */
function overHttp1(choose: (global: Dispatcher) => Dispatcher): Dispatcher {
  return {
    /** `fetch` passes the body to undici's `MockAgent` in another form. */
    get isMockActive() {
      return (globals[globalKeys.onRequestStart] ?? globals[globalKeys.onConnect])?.isMockActive;
    },
    dispatch: (options, handler) => choose(globalFor(handler)).dispatch({ ...options, allowH2: false }, handler),
  };
}

/** Sends a request with the global dispatcher. */
export const defaultDispatcher = overHttp1((global) => global);

const memberAgents = new WeakMap<Dispatcher, Dispatcher>();

/**
 * Sends the requests to members. Only an agent of its own can have another lookup of names. If the program has configured
 * the global dispatcher, such as with a proxy or a client certificate, that dispatcher is used as it is.
 */
export const memberDispatcher = overHttp1((global) =>
  memberAgents.getOrInsertComputed(global, () =>
    isPlainAgent(global) ? Reflect.construct(global.constructor, [{ connect: { lookup: memberLookup } }]) : global,
  ),
);

function isPlainAgent(global: Dispatcher): boolean {
  if (global.constructor?.name !== 'Agent' || isComposed(global)) return false;
  if (hiddenField(global, 'factory')?.name !== 'defaultFactory') return false;
  return Object.values(hiddenField<object>(global, 'options') ?? {}).every(
    (value) => value === undefined || value === Infinity,
  );
}

/** Whether the program has added interceptors to a dispatcher. */
function isComposed(dispatcher: Dispatcher): boolean {
  return dispatcher.dispatch !== Object.getPrototypeOf(dispatcher)?.dispatch;
}

/** undici keeps the fields of a dispatcher under symbols that it does not export. */
function hiddenField<Value = { readonly name?: string }>(dispatcher: Dispatcher, name: string): Value | undefined {
  const key = Object.getOwnPropertySymbols(dispatcher).find(({ description }) => description === name);
  return key && Reflect.get(dispatcher, key);
}

const proxyVariables = ['HTTP_PROXY', 'HTTPS_PROXY', 'http_proxy', 'https_proxy'];

let latest: { readonly global: Dispatcher | undefined; readonly direct: Dispatcher | undefined } | undefined;

/**
 * Returns a dispatcher without a proxy if the global one follows the proxy variables, as with `NODE_USE_ENV_PROXY=1`.
 * Nobody can list the changing addresses of instances in `NO_PROXY`. Any other global dispatcher is the program's choice.
 */
export function directDispatcher(): Dispatcher | undefined {
  const global = globals[globalKeys.onConnect];
  if (!latest || latest.global !== global) {
    // undici 8 wraps its dispatcher for the older form of handler.
    const isWrapped = global?.constructor?.name === 'Dispatcher1Wrapper';
    latest = { global, direct: directAgentOf(isWrapped ? globals[globalKeys.onRequestStart] : global) };
  }
  return latest.direct;
}

/** An `EnvHttpProxyAgent` has an agent for the hosts in `NO_PROXY`, which has the same settings for TLS. */
function directAgentOf(global: Dispatcher | undefined): Dispatcher | undefined {
  if (!global || !proxyVariables.some((name) => globalThis.process?.env?.[name])) return undefined;
  // That agent would skip the interceptors that the program has composed.
  const direct = isComposed(global) ? undefined : hiddenField<Dispatcher>(global, 'no proxy agent');
  return direct && overHttp1(() => direct);
}
