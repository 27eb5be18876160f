import { RegistryError } from '../../model/errors.ts';
import type { Environment, RegistrationBody } from '../../model/records.ts';
import { atLeast, checkObject } from '../calls/arguments.ts';
import { sleep, systemFacilities } from '../calls/facilities.ts';
import { warn, warnFirst } from '../calls/warnings.ts';
import type { KeepOptions } from '../registration/keep-options.ts';
import type { KeptRegistration } from '../registration/kept-registration.ts';
import { ownHost } from './own-host.ts';
import {
  boundAddress,
  closeServer,
  endKeepAlive,
  type NodeServer,
  type ServerOwner,
  serverOf,
  trackConnections,
  waitForPort,
} from './servers.ts';
import { stopAtSignal } from './signals.ts';

/** After the deregistration, the server works for this long, while its callers learn that the instance is gone. */
const propagationMs = 200;

/** Kubernetes kills a process 30 s after SIGTERM. */
const defaultGraceMs = 25_000;

/** A registration whose address the client finds. It has either `server` or `port`. */
export interface ServiceDefinition extends Omit<RegistrationBody, 'interfaces' | 'lease_id'> {
  /** A server of Node.js, the result of Express's `listen`, or a Fastify application. */
  readonly server?: NodeServer | ServerOwner | undefined;
  /** The port of any other server. Stop that server in the option `close`. */
  readonly port?: number | undefined;
  /** `{address}` stands for the host and port. The default is `{ REST: 'http://{address}' }`, or `https` for a TLS server. */
  readonly interfaces?: RegistrationBody['interfaces'] | undefined;
}

export interface ServeOptions extends Omit<KeepOptions, 'signal'> {
  /** This is called and awaited when the instance is deregistered and `server` has finished its requests. */
  readonly close?: (() => unknown) | undefined;
  /** Milliseconds that the open requests and `close` may take; 25,000 by default. */
  readonly graceMs?: number | undefined;
}

export interface RunningService {
  readonly instance: KeptRegistration;
  /** Deregisters the instance and stops the server as a signal does, but leaves the client and the process running. */
  stop(): Promise<void>;
}

interface Serving {
  readonly client: AsyncDisposable & {
    keepRegistered(registration: RegistrationBody, options: KeepOptions): Promise<KeptRegistration>;
  };
  readonly members: readonly string[];
  readonly environment: Environment | undefined;
}

export async function serve(
  serving: Serving,
  service: ServiceDefinition,
  options: ServeOptions,
): Promise<RunningService> {
  checkArguments(service, options);
  if (service.server) trackConnections(serverOf(service.server));
  const starting = new AbortController();
  const registering = register(serving, service, options, starting.signal);
  let instance: KeptRegistration | undefined;
  let stopping: Promise<void> | undefined;
  const leave = async (reason?: string): Promise<void> => {
    if (service.server) endKeepAlive(serverOf(service.server));
    if (!instance) starting.abort();
    await (await registering.catch(() => null))?.stop({ reason });
    await sleep(systemFacilities, propagationMs);
    await finishRequests(service, options);
  };
  // A second signal changes nothing, because `npm start` passes on a Ctrl+C that the program has already got.
  const stop = (reason?: string): Promise<void> => (stopping ??= leave(reason).finally(forget));
  const forget = stopAtSignal({ stop, closeClient: () => serving.client[Symbol.asyncDispose]() });
  try {
    instance = await registering;
    return { instance, stop: () => stop() };
  } catch (error) {
    forget();
    if (!stopping) throw error;
    await stopping;
    throw new RegistryError(
      'client_closed',
      `A signal stopped the service "${service.name}" before it was registered.`,
    );
  }
}

async function register(
  { client, members, environment }: Serving,
  { server: given, port, interfaces, ...registration }: ServiceDefinition,
  { close: _close, graceMs: _graceMs, ...options }: ServeOptions,
  signal: AbortSignal,
): Promise<KeptRegistration> {
  const server = given && serverOf(given);
  const bound = server && (await boundAddress(server, signal));
  const findHost = () => ownHost(bound?.address, members, signal);
  const host = await (options.keepTrying ? untilFound(findHost, signal) : findHost());
  if (port) await waitForPort(host, port, signal);
  const address = `${host.includes(':') ? `[${host}]` : host}:${bound?.port ?? port}`;
  const scheme = server && 'setSecureContext' in server ? 'https' : 'http';
  const addresses = Object.entries(interfaces ?? { REST: `${scheme}://{address}` }).map(([type, text]) => [
    type,
    typeof text === 'string' ? text.replaceAll('{address}', address) : text,
  ]);
  const zone = process.env.MANIFEST_ZONE;
  const own = registration.metadata;
  const metadata = {
    ...own,
    ...(environment && !own?.environment && { environment }),
    ...(zone && !own?.zone && { zone }),
  };
  return client.keepRegistered(
    { ...registration, interfaces: Object.fromEntries(addresses), metadata },
    { ...options, signal },
  );
}

/** The name of a member in a container often exists only while that member runs. */
async function untilFound(findHost: () => Promise<string>, signal: AbortSignal): Promise<string> {
  for (;;) {
    try {
      signal.throwIfAborted();
      return await findHost();
    } catch (error) {
      if (!(error instanceof RegistryError && error.retryable)) throw error;
      warnFirst(error.message, 'ManifestRegistrationWarning');
      await sleep(systemFacilities, 1_000, signal);
    }
  }
}

async function finishRequests(
  { name, server }: ServiceDefinition,
  { close, graceMs = defaultGraceMs }: ServeOptions,
): Promise<void> {
  const cutOff = new AbortController();
  const finished = Promise.resolve(server && closeServer(server, cutOff.signal)).then(() => close?.());
  try {
    const isLate = await Promise.race([
      finished.then(() => false),
      sleep(systemFacilities, graceMs, cutOff.signal).then(() => true),
    ]);
    if (isLate)
      warn(
        `The service "${name}" did not stop within ${graceMs} ms, so its open requests are cut off. If they need longer, raise graceMs.`,
        'ManifestStopWarning',
      );
  } finally {
    cutOff.abort();
  }
}

function checkArguments(service: ServiceDefinition, { graceMs, close }: ServeOptions): void {
  const refuse = (field: string, message: string): never => {
    throw new RegistryError('invalid_parameter', message, { field });
  };
  checkObject('registration', service);
  const { server, port } = service;
  if (!globalThis.process?.getBuiltinModule) refuse('server', 'serve needs Node.js. Use keepRegistered instead.');
  if ((server === undefined) === (port === undefined)) refuse('server', 'Pass either "server" or "port" to serve.');
  if (server !== undefined && typeof serverOf(Object(server))?.address !== 'function')
    refuse(
      'server',
      '"server" must be a server of Node.js or a Fastify application. With Express, pass the result of app.listen().',
    );
  if (port !== undefined && !(Number.isInteger(port) && port >= 1 && port <= 65_535))
    refuse('port', '"port" must be a number from 1 to 65535.');
  if (close !== undefined && typeof close !== 'function') refuse('close', '"close" must be a function.');
  if (graceMs !== undefined) atLeast(1, 'graceMs', graceMs);
}
