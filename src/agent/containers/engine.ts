/**
 * The parts of the API of Docker and Podman that the agent reads, in the engine's own JSON. Both engines omit empty
 * fields or send `null` for them.
 */

export type Labels = Readonly<Record<string, string>>;

export interface ListedContainer {
  readonly Id: string;
  /** Each name begins with a slash. */
  readonly Names?: readonly string[] | null;
  readonly Labels?: Labels | null;
  /** Such as `created`, `running`, `paused`, `restarting` or `exited`. */
  readonly State?: string;
  /** A text for people, such as `Up 2 minutes (healthy)`. */
  readonly Status?: string;
}

export interface ContainerHealth {
  /** It is `starting`, `healthy` or `unhealthy`. Podman sends the empty text for a container without a check. */
  readonly Status?: string;
  readonly Log?: readonly { readonly ExitCode?: number; readonly Output?: string }[] | null;
}

export interface ContainerState {
  readonly Status?: string;
  readonly Running?: boolean;
  readonly Paused?: boolean;
  readonly Restarting?: boolean;
  readonly OOMKilled?: boolean;
  readonly ExitCode?: number;
  readonly StartedAt?: string;
  readonly FinishedAt?: string;
  readonly Health?: ContainerHealth | null;
}

export interface PortBinding {
  readonly HostIp?: string;
  readonly HostPort?: string;
}

export interface ContainerNetwork {
  readonly IPAddress?: string;
  readonly GlobalIPv6Address?: string;
}

export interface InspectedContainer {
  readonly Id: string;
  /** It begins with a slash. */
  readonly Name: string;
  readonly State: ContainerState;
  readonly RestartCount?: number;
  readonly Config?: {
    readonly Image?: string;
    readonly Labels?: Labels | null;
    /** Each entry has the form `KEY=VALUE`. `SocketEngine` keeps only the result of `keptVariables`. */
    readonly Env?: readonly string[] | null;
    readonly ExposedPorts?: Readonly<Record<string, unknown>> | null;
    readonly StopSignal?: string | number;
    readonly StopTimeout?: number | null;
  } | null;
  readonly HostConfig?: { readonly NetworkMode?: string } | null;
  readonly NetworkSettings?: {
    /** The keys have the form `8080/tcp`. A port that is not published has no bindings. */
    readonly Ports?: Readonly<Record<string, readonly PortBinding[] | null>> | null;
    readonly Networks?: Readonly<Record<string, ContainerNetwork | null>> | null;
  } | null;
}

export interface EngineEvent {
  readonly Type?: string;
  /** Such as `start`, `kill`, `die`, `oom` or `health_status: healthy`. A network has `connect` and `disconnect`. */
  readonly Action?: string;
  /** The attributes are the container's labels, and details such as `name`, `signal` and `exitCode`. */
  readonly Actor?: { readonly ID?: string; readonly Attributes?: Labels | null };
  readonly time?: number;
  readonly timeNano?: number;
}

/** A container engine. It has only reads, because its socket gives root's rights. */
export interface Engine {
  /** Whether a response has identified the engine as Podman. */
  readonly isPodman?: boolean;
  /** Lists all containers, including those that do not run. */
  list(signal: AbortSignal): Promise<readonly ListedContainer[]>;
  /** Returns `null` if the container is gone. */
  inspect(id: string, signal: AbortSignal): Promise<InspectedContainer | null>;
  /** Resolves once the engine has accepted the subscription. The events end or throw when the connection ends. */
  events(signal: AbortSignal): Promise<AsyncIterable<EngineEvent>>;
}
