import type { Cluster } from 'node:cluster';
import { accepts } from '../../shared/base/own-address.ts';
import { servedAs } from '../../shared/model/served-as.ts';
import type { ClusterService } from '../../shared/model/service.ts';
import { servedAsKey } from '../../shared/replicated/drains/served-mark.ts';
import { serverKey } from '../../shared/replicated/drains/servers.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import { longName } from '../../shared/replicated/environment-names.ts';
import { invalidParameter, RegistryError } from '../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { Environment, RegistrationBody } from '../../shared/replicated/records.ts';
import { atLeast, checkObject } from '../calls/arguments.ts';
import { sleep, systemFacilities } from '../calls/facilities.ts';
import { warnFirst } from '../calls/warnings.ts';
import type { KeepOptions } from '../registration/keep-options.ts';
import type { KeptRegistration } from '../registration/kept-registration.ts';
import { followAddress } from './moving.ts';
import { isDetected, outwardHost, ownHost } from './own-host.ts';
import { boundAddress, type NodeServer, type ServerOwner, serverOf, waitForPort } from './servers.ts';
import { leaveOpen, shutDown } from './shutdown.ts';
import { stopAtSignal } from './signals.ts';
import { trafficOf } from './traffic.ts';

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
  /**
   * This is called and awaited when the instance is deregistered and the requests of `server` have ended or were cut off.
   * It can end WebSockets and GET streams of events, which are still open then.
   */
  readonly close?: (() => unknown) | undefined;
  /** Milliseconds that a stop may take after the deregistration; 25,000 by default. `close` always gets at least 3 s. */
  readonly graceMs?: number | undefined;
}

export interface RunningService {
  readonly instance: KeptRegistration;
  /** Deregisters the instance and stops the server as a signal does, but leaves the client and the process running. A server stays open while it serves another name. */
  stop(): Promise<void>;
}

interface Serving {
  readonly client: AsyncDisposable & {
    readonly calls: Pick<ClusterService, 'status'>;
    keepRegistered(registration: RegistrationBody, options: KeepOptions): Promise<KeptRegistration>;
    getInstances(name: string, filter: InstanceFilter): Promise<unknown>;
  };
  readonly members: readonly string[];
  readonly environment: Environment | undefined;
}

/** What a service uses, and may share with another service of the process. */
interface Resources {
  readonly server: NodeServer | undefined;
  readonly close: ServeOptions['close'];
  /** False once the program has ended the registration itself, without `stop`. */
  isKept(): boolean;
}

/** The resources of the services whose stop has not begun. */
const inUse = new Set<Resources>();

export async function serve(
  serving: Serving,
  service: ServiceDefinition,
  options: ServeOptions,
): Promise<RunningService> {
  checkArguments(service, options);
  const { name, server } = service;
  const mark = servedAs(name, longName(service.metadata?.environment) || serving.environment);
  // Calls for the previous owner of the address arrive as soon as the port is open, so the check begins at once.
  const traffic = server && trafficOf(serverOf(server));
  const stopAccepting = traffic?.accept(mark);
  let instance: KeptRegistration | undefined;
  const isKept = (): boolean => instance?.state !== 'stopped';
  const own: Resources = { server: server && serverOf(server), close: options.close, isKept };
  const isUsed = (part: 'server' | 'close'): boolean =>
    !!own[part] && [...inUse].some((each) => each[part] === own[part] && each.isKept());
  inUse.add(own);
  const [starting, following] = [new AbortController(), new AbortController()];
  const registering = register(serving, service, options, traffic?.checksMarks ? mark : undefined, {
    starting: starting.signal,
    following: following.signal,
  });
  let stopping: Promise<void> | undefined;
  const leave = async (reason?: string): Promise<void> => {
    inUse.delete(own);
    following.abort();
    if (traffic && !isUsed('server')) traffic.keepsAlive = false;
    if (!instance) starting.abort();
    const { outcome, error } = (await (await registering.catch(() => null))?.stop({ reason })) ?? {};
    const warning = `The service "${name}" could not be deregistered, and may still be listed: ${Object(error).message}`;
    if (outcome === 'failed') warnFirst(warning, 'ManifestRegistrationWarning');
    const shutdown = {
      name,
      server,
      close: isUsed('close') ? undefined : own.close,
      graceMs: options.graceMs ?? defaultGraceMs,
    };
    await (isUsed('server') ? leaveOpen(shutdown) : shutDown(shutdown)).finally(stopAccepting);
  };
  // A second signal changes nothing, because `npm start` passes on a Ctrl+C that the program has already got.
  const stop = (reason?: string): Promise<void> => (stopping ??= leave(reason).finally(forget));
  const forget = stopAtSignal({ stop, closeClient: () => serving.client[Symbol.asyncDispose]() });
  try {
    instance = await registering;
    return { instance, stop: () => stop() };
  } catch (error) {
    forget();
    if (!stopping) {
      inUse.delete(own);
      stopAccepting?.();
      throw error;
    }
    await stopping;
    throw new RegistryError('client_closed', `A signal stopped the service "${name}" before it was registered.`);
  }
}

async function register(
  { client, members, environment }: Serving,
  { server: given, port, interfaces, ...registration }: ServiceDefinition,
  { close: _close, graceMs: _graceMs, ...options }: ServeOptions,
  mark: string | undefined,
  { starting: signal, following }: { readonly starting: AbortSignal; readonly following: AbortSignal },
): Promise<KeptRegistration> {
  const server = given && serverOf(given);
  const bound = server && (await boundAddress(server, signal));
  const outwardOf = (direct: string, until: AbortSignal) =>
    outwardHost(direct, bound?.address, () => client.calls.status({ signal: until }));
  const findHost = async () => {
    const direct = await ownHost(bound?.address, members, signal);
    if (port) await waitForPort(direct, port, signal);
    const outward = await outwardOf(direct, signal);
    // Only a connection shows whether the server of a port is bound to loopback.
    return port && outward !== direct && !(await accepts(outward, port)) ? direct : outward;
  };
  const host = await (options.keepTrying ? untilFound(findHost, signal) : findHost());
  const endpoint = { host, port: Number(bound?.port ?? port) };
  const address = endpointText(endpoint);
  const scheme = server && 'setSecureContext' in server ? 'https' : 'http';
  const addresses = Object.entries(interfaces ?? { REST: `${scheme}://{address}` }).map(([type, text]) => [
    type,
    typeof text === 'string' ? text.replaceAll('{address}', address) : text,
  ]);
  // Callers send the mark to every HTTP address, and another server, such as a gateway, could refuse it.
  const leadsElsewhere = addresses.some(
    ([, text]) => (/^https?:\/\/([^/?#]*)/i.exec(String(text))?.[1] ?? address) !== address,
  );
  const zone = process.env.MANIFEST_ZONE;
  // The metadata may be a copy from another instance, whose mark this server does not accept.
  const { [servedAsKey]: _copied, ...own }: NonNullable<RegistrationBody['metadata']> = registration.metadata ?? {};
  const metadata = {
    ...own,
    ...workerMetadata(address),
    ...(environment && !own.environment && { environment }),
    ...(zone && !own.zone && { zone }),
    ...(mark && !leadsElsewhere && { [servedAsKey]: mark }),
  };
  const instance = await client.keepRegistered(
    { ...registration, interfaces: Object.fromEntries(addresses), metadata },
    { ...options, signal },
  );
  const askMember = () => client.getInstances(instance.name, { instance_id: instance.id });
  const findAgain = async () => outwardOf(await ownHost(bound?.address, members, following), following);
  if (isDetected(bound?.address))
    followAddress({ instance, ...endpoint, findHost: findAgain, askMember, signal: following });
  return instance;
}

/** The workers of `node:cluster`, which PM2 uses too, are one server if they have the same primary and the same address. */
function workerMetadata(address: string): Record<string, string> {
  if (!(process.getBuiltinModule('node:cluster') as unknown as Cluster).isWorker) return {};
  return { [serverKey]: `${process.getBuiltinModule('node:os').hostname()}/${process.ppid}/${address}` };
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

function checkArguments(service: ServiceDefinition, { graceMs, close }: ServeOptions): void {
  checkObject('registration', service);
  const { server, port } = service;
  if (!globalThis.process?.getBuiltinModule)
    throw invalidParameter('server', 'serve needs Node.js. Use keepRegistered instead.');
  if ((server === undefined) === (port === undefined))
    throw invalidParameter('server', 'Pass either "server" or "port" to serve.');
  if (server !== undefined && typeof serverOf(Object(server))?.address !== 'function')
    throw invalidParameter(
      'server',
      '"server" must be a server of Node.js or a Fastify application. With Express, pass the result of app.listen().',
    );
  if (port !== undefined && !(Number.isInteger(port) && port >= 1 && port <= 65_535))
    throw invalidParameter('port', '"port" must be a number from 1 to 65535.');
  if (close !== undefined && typeof close !== 'function')
    throw invalidParameter('close', '"close" must be a function.');
  if (graceMs !== undefined) atLeast(1, 'graceMs', graceMs);
}
