/** The `fetch` of Node.js hands each request to a dispatcher of undici, which is the global one by default. */

export interface Dispatcher<Handler = unknown> {
  readonly isMockActive?: boolean | undefined;
  dispatch(options: { readonly body?: unknown }, handler: Handler): boolean;
}

/** The keys under which undici keeps the global dispatcher for each form of handler. */
export const globalKeys = {
  onConnect: Symbol.for('undici.globalDispatcher.1'),
  onRequestStart: Symbol.for('undici.globalDispatcher.2'),
};

export const globals = globalThis as unknown as Record<symbol, Dispatcher | undefined>;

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
  if (global.dispatch !== Object.getPrototypeOf(global)?.dispatch) return undefined;
  const key = Object.getOwnPropertySymbols(global).find(({ description }) => description === 'no proxy agent');
  return key && Reflect.get(global, key);
}
