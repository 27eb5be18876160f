import { methods } from '../../server/api/all-operations.ts';
import { type Answer, type GrpcMethod, sendGrpc, sendHttp } from '../../visibility/channels.ts';
import { plainAnswer } from './plain-answers.ts';
import type { Side } from './side.ts';

/** One request that both releases get. */
export interface Step<Result = unknown> {
  /** Names the route or the command, and has no arguments, so that the lists of differences can refer to it. */
  readonly title: string;
  /** The whole request, for the message of a failure. */
  readonly text: string;
  /** A read can be repeated until the reports of both members, which follow the state with a delay, agree. */
  readonly isRead?: boolean;
  send(side: Side): Promise<Result>;
}

/** In a request, this text stands for a value in `Side.chosen`. */
export const chosen = (name: string): string => `<<${name}>>`;

/** Replaces the texts of `chosen` in a request. A number stays a number. */
export function filled<T>(request: T, side: Side): T {
  const chosenAs = (name: string) => side.chosen.get(name) ?? 1;
  const text = JSON.stringify(request)
    .replace(/"<<([^>]+)>>"/g, (_, name) => JSON.stringify(chosenAs(name)))
    .replace(/<<([^>]+)>>/g, (_, name) => String(chosenAs(name)));
  return JSON.parse(text);
}

export interface StepOptions {
  /** The default is the token of the side. */
  readonly token?: string;
  /** Returns the values of a successful response that later requests need. */
  readonly keep?: (body: Answer['body']) => Record<string, string | number | undefined>;
}

function stepOf<Request>(
  title: string,
  request: Request,
  { token, keep }: StepOptions,
  send: (side: Side, token: string, request: Request) => Promise<Answer>,
): Step<Answer> {
  return {
    title,
    text: JSON.stringify({ ...request, token }),
    async send(side) {
      const answer = await send(side, token ? String(filled(token, side)) : side.token, filled(request, side));
      for (const [name, value] of Object.entries((answer.status < 300 && keep?.(answer.body)) || {}))
        if (value !== undefined) side.chosen.set(name, value);
      return plainAnswer(answer);
    },
  };
}

/** Sends a step with another token than the admin's. @param token a token, the text of `chosen`, or '' for no token */
export function withToken<Result>(token: string, step: Step<Result>): Step<Result> {
  return {
    ...step,
    text: `${step.text} with the token '${token}'`,
    send: (side) => step.send({ ...side, token: filled(token, side) }),
  };
}

/** Sends a step directly to the member, although the side has a gateway or a host agent. */
export function atMember<Result>(step: Step<Result>): Step<Result> {
  return { ...step, send: (side) => step.send({ ...side, entrance: side.member }) };
}

/** @param line the method and the path below `/v1`, as in `GET /services?tag=a` */
export function http(line: string, body?: unknown, options: StepOptions = {}): Step<Answer> {
  const [, method = '', path = ''] = /^(\w+) (.*)$/.exec(line) ?? [];
  const title = `HTTP ${method} /${/\w[\w-]*/.exec(path)?.[0]}`;
  const step = stepOf(title, { method, path: `/v1${path}`, body }, options, ({ entrance }, token, request) =>
    sendHttp(entrance, token, request),
  );
  return { ...step, isRead: method === 'GET' };
}

/** @param name a method with its service, as in `Registry/Register` */
export function grpc(name: string, message: object, options: StepOptions = {}): Step<Answer> {
  const method = methods.find(({ path }) => path === `/manifest.v1.${name}`) as GrpcMethod;
  return stepOf(`gRPC ${method.path}`, message, options, ({ entrance: { grpc: session } }, token, request) =>
    sendGrpc(session as NonNullable<typeof session>, token, method, request),
  );
}
