/** Lets a test call by name through the client of any build, with any HTTP library. */

import { Program, withNode, withPython } from './program.ts';

export const libraries = ['fetch', 'httpx', 'requests', 'aiohttp'] as const;

export type Library = (typeof libraries)[number];

/** All requests with the same settings use one client of Manifest, and one session of the library. */
export interface CallerSettings {
  readonly registry: string;
  readonly service: string;
  readonly library: Library;
  readonly attemptTimeoutMs: number;
}

/** The library follows the redirects of a GET, and returns those of a POST, as `fetchByName` does. */
export interface CallRequest {
  readonly method: 'GET' | 'POST';
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Python sends the requests of one lane from one thread or task, in which its client remembers a redirect. */
  readonly lane: number;
}

export interface Reply {
  /** The body of the response, or the error of a call that got none. */
  readonly text: string;
  /** The URL of the response. */
  readonly url?: string;
  readonly location?: string | null;
}

type CallerProgram = Program<Reply & { readonly serial: number }>;

/** One process for each language makes the calls of all cases, because a start costs more than the calls of a case. */
export class CallerProcesses {
  readonly #node: CallerProgram;
  readonly #python: CallerProgram;
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  #serial = 0;

  constructor(root: string) {
    const deliver = (reply: Reply & { readonly serial: number }): void => this.#waiting.get(reply.serial)?.(reply);
    this.#node = new Program(withNode(root, 'caller.mjs'), deliver);
    this.#python = new Program(withPython(root, 'caller.py'), deliver);
  }

  async send(settings: CallerSettings, request: CallRequest): Promise<Reply> {
    const program = settings.library === 'fetch' ? this.#node : this.#python;
    const serial = ++this.#serial;
    const replied = new Promise<Reply>((resolve) => this.#waiting.set(serial, resolve));
    program.send({ serial, settings, ...request });
    const reply = await Promise.race([replied, program.ended.then(() => undefined)]);
    this.#waiting.delete(serial);
    if (!reply) throw new Error(`The process that calls with ${settings.library} has ended: ${program.errors}`);
    return reply;
  }

  async stop(): Promise<void> {
    await Promise.all([this.#node.stop('SIGKILL'), this.#python.stop('SIGKILL')]);
  }
}
