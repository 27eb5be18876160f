import { get, type IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { type Facilities, sleep, systemFacilities } from '../client/calls/facilities.ts';
import { backoffMs, jittered } from '../shared/base/backoff.ts';
import { runInProcessGroup } from '../shared/base/runtime/process-group.ts';
import { errorText } from '../shared/base/text/error-text.ts';
import { shortLine } from '../shared/base/text/printable.ts';
import type { ConfiguredWatch } from './config/agent-config.ts';
import { hasChanged } from './watch-results.ts';

/**
 * Runs the `watches` of Consul's files. Each watch repeats a blocking query, and runs its program for the first result and
 * for each different result. The next query waits until the program has ended, so a program never runs twice at once.
 */

export interface AgentWatchOptions {
  readonly logger: { warn(fields: object, message: string): void };
  readonly facilities?: Facilities;
  /** Opens a connection to the agent, in place of a TCP connection to its URL. */
  readonly connect?: () => Duplex;
}

export interface RunningWatches {
  /** Runs exactly these watches. An unchanged watch continues, and the running program of a removed watch is killed. */
  replace(watches: readonly ConfiguredWatch[]): void;
  /** Kills the programs that are running, with their children. */
  stop(): Promise<void>;
}

const waitSeconds = 300;
/** A member adds up to a sixteenth to the wait. */
const readTimeoutMs = 1.25 * waitSeconds * 1_000;
const firstBackoffMs = 500;
const maxBackoffMs = 15_000;
/** This keeps a watch from spinning if responses arrive at once without a change. */
const minRepeatMs = 250;

interface Result {
  /** The text of `X-Consul-Index`. */
  readonly index: string;
  /** The JSON that the program gets. */
  readonly json: string;
}

interface Running {
  /** A reload updates the place of the watch, which the log names. */
  watch: ConfiguredWatch;
  readonly stopping: AbortController;
  ended?: Promise<void>;
}

const identityOf = ({ type, path, token, args }: ConfiguredWatch): string => JSON.stringify([type, path, token, args]);

/** @param agentUrl the agent's own HTTP address, such as `http://127.0.0.1:8500` */
export function startWatches(
  watches: readonly ConfiguredWatch[],
  agentUrl: string,
  options: AgentWatchOptions,
): RunningWatches {
  let running: readonly Running[] = [];
  const replace = (wanted: readonly ConfiguredWatch[]) => {
    const unused = new Set(running);
    running = wanted.map((watch) => {
      const same = [...unused].find((each) => identityOf(each.watch) === identityOf(watch));
      const next: Running = same ?? { watch, stopping: new AbortController() };
      unused.delete(next);
      next.watch = watch;
      next.ended ??= follow(next, new URL(agentUrl), options);
      return next;
    });
    for (const { stopping } of unused) stopping.abort();
  };
  replace(watches);
  return {
    replace,
    async stop() {
      for (const { stopping } of running) stopping.abort();
      await Promise.all(running.map(({ ended }) => ended));
    },
  };
}

async function follow(running: Running, agent: URL, options: AgentWatchOptions): Promise<void> {
  const { logger, facilities = systemFacilities } = options;
  const [{ watch }, { signal }] = [running, running.stopping];
  const place = () => ({ file: running.watch.file, line: running.watch.line });
  let previous: string | undefined;
  let index = '';
  let failures = 0;
  while (!signal.aborted) {
    const startedMs = facilities.monotonicMs();
    let result: Result;
    try {
      result = await read(watch, agent, index, options, signal);
    } catch (error) {
      if (signal.aborted) return;
      if (failures === 0) logger.warn({ ...place(), cause: errorText(error) }, 'a watch cannot read, and keeps trying');
      // The cluster may return with lower indexes, so the next read must not wait for the old index.
      index = '';
      const pauseMs = backoffMs(firstBackoffMs, maxBackoffMs, failures++);
      await sleep(facilities, jittered(pauseMs, facilities.random()), signal);
      continue;
    }
    failures = 0;
    index = result.index;
    const isChanged = hasChanged(watch.type, previous, result.json);
    previous = result.json;
    if (!isChanged) {
      const restMs = startedMs + minRepeatMs - facilities.monotonicMs();
      if (restMs > 0) await sleep(facilities, restMs, signal);
      continue;
    }
    const { exitCode, problem, output } = await runInProcessGroup(watch.args, {
      signal,
      input: `${result.json}\n`,
      env: { CONSUL_INDEX: index },
    });
    if (exitCode !== 0 && !signal.aborted) {
      logger.warn(
        { ...place(), exitCode, problem, output },
        'the program of a watch failed, and runs again at the next change',
      );
    }
  }
}

async function read(
  watch: ConfiguredWatch,
  agent: URL,
  index: string,
  { connect, facilities = systemFacilities }: AgentWatchOptions,
  signal: AbortSignal,
): Promise<Result> {
  const blocking = index === '' ? '' : `${watch.path.includes('?') ? '&' : '?'}index=${index}&wait=${waitSeconds}s`;
  const headers = watch.token ? { 'X-Consul-Token': watch.token } : {};
  const connection = connect ? { createConnection: connect } : { agent: false };
  const request = get(agent, { path: watch.path + blocking, headers, signal, ...connection });
  const cancel = facilities.after(readTimeoutMs, () => request.destroy(new Error('the agent did not respond')));
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request.on('response', resolve).on('error', reject),
    );
    const body = Buffer.concat(await response.toArray()).toString();
    const newIndex = String(response.headers['x-consul-index']);
    const isMissingKey = response.statusCode === 404 && (watch.type === 'key' || watch.type === 'keyprefix');
    if (!(response.statusCode === 200 || isMissingKey) || !/^\d+$/.test(newIndex)) {
      throw new Error(`the response has the status ${response.statusCode}: ${shortLine(body, 300)}`);
    }
    // The text is passed on without parsing it, because the flags of a key can exceed JavaScript's integers.
    const json = watch.type === 'key' ? body.trim().slice(1, -1) : body.trim();
    return { index: newIndex, json: isMissingKey ? 'null' : json };
  } finally {
    cancel();
  }
}
