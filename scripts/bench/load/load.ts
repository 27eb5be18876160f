/** What is asked, of whom and how hard. The same for every generator. */
export interface LoadPlan {
  /** `host:port`, each asked by an equal share. */
  readonly targets: readonly string[];
  readonly request: Request;
  /** Requests that wait for an answer at any moment, of all targets together. */
  readonly inFlight: number;
  readonly durationMs: number;
  /** End after this many requests; with `durationMs` as a limit. Own generator only. */
  readonly requests?: number;
  /** Requests differ by a number, which goes from `first` through `count` values and round again. */
  readonly numbers: { readonly first: number; readonly count: number };
}

/** `#`s in texts and messages stand for the digits of the request's number. */
export type Request = RestRequest | GrpcRequest;

/** A request without these settings has no token and no TLS. */
export interface Access {
  readonly token?: string;
  /** TLS uses this CA, in PEM format. wrk and h2load check no certificates. */
  readonly ca?: string;
}

export const schemeOf = ({ access }: Request) => (access?.ca ? 'https' : 'http');

export interface RestRequest {
  readonly kind: 'rest';
  readonly method: 'GET' | 'PUT' | 'POST';
  readonly path: string;
  readonly body: string | null;
  readonly access?: Access | undefined;
}

export interface GrpcRequest {
  /** The size of a part that only some right answers have. */
  readonly optionalBytes?: number;
  readonly kind: 'grpc';
  /** Such as `/etcdserverpb.KV/Put`. */
  readonly path: string;
  /** Encoded, in base64: the templates, of which the request's number selects one in turn. */
  readonly messages: readonly string[];
  /**
   * The request is a put of etcd that attaches its key to the lease of its number. With `new`, a call that grants the
   * lease goes first, and both calls count as one operation; a paced load cannot do that.
   */
  readonly lease?: 'new' | 'existing' | undefined;
  /** Stream: messages and answers in turn over streams that stay open. */
  readonly call: 'unary' | 'stream';
  /** Size of a right answer's message; any other counts as failed. */
  readonly answerBytes: { readonly least: number; readonly most: number };
  readonly access?: Access | undefined;
}

/** Requests that come at their times, whether those before are answered or not, of several kinds at once. */
export interface PacedPlan {
  /** The load runs for this long before anything counts. */
  readonly warmUpMs: number;
  readonly durationMs: number;
  readonly flows: readonly PacedFlow[];
  readonly watches: WatchPlan | null;
}

export interface PacedFlow {
  readonly name: string;
  readonly targets: readonly string[];
  readonly request: Request;
  readonly perSecond: number;
  /** This is the total for all targets. Calls or streams are spread over the connections. */
  readonly connections: number;
  /** Streams of all connections; unary calls need none. */
  readonly streams: number;
  /**
   * Each connection stands for a machine with its own address, and the requests come at random times. Evenly spaced
   * requests from one address would look like a single client that waits for each response.
   */
  readonly fromMachines?: boolean;
  readonly numbers: LoadPlan['numbers'];
}

export interface WatchPlan {
  readonly targets: readonly string[];
  readonly path: string;
  readonly call: 'stream' | 'watch';
  /** Each watcher has one message, in base64. */
  readonly messages: readonly string[];
  readonly connections: number;
}

export interface PacedResult {
  readonly flows: readonly {
    readonly name: string;
    readonly operations: number;
    /** Calls that failed, and wrong responses. */
    readonly failures: number;
    /** Requests that still had no response when the load stopped waiting. */
    readonly unanswered: number;
    /** The rates between the end of the warm-up and the last request. Only right responses count as answered. */
    readonly sentPerSecond: number;
    readonly answeredPerSecond: number;
    /** The latency is measured from the time at which the request was due. */
    readonly latencyMs: Latency;
  }[];
  readonly watchMessages: number;
  /** Watches that ended although nobody ended them. */
  readonly watchesLost: number;
  /** How late the generator itself was to send. */
  readonly lateMs: Latency;
  readonly generatorCpuSeconds: number;
}

export interface LoadResult {
  readonly generator: string;
  /** Answered, and rightly. */
  readonly operations: number;
  readonly failures: number;
  /** What went wrong first. */
  readonly firstFailure: string | null;
  readonly seconds: number;
  readonly latencyMs: Latency;
  readonly generatorCpuSeconds: number;
}

export interface Latency {
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly worst: number;
}
