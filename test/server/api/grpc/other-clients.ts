import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import http2 from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { hasModules, howToInstallPackages, python } from '../../../harness/python.ts';
import { requestBeside } from './grpc-calls.ts';

/** A call of the service in `grpc-reference.ts`. */
interface Call {
  readonly method: string;
  readonly texts: readonly string[];
  readonly timeoutMs?: number;
  readonly cancelAfter?: Promise<unknown>;
  /** More options for a command. */
  readonly options?: readonly string[];
}

interface Outcome {
  readonly code: number;
  /** The messages with their prefixes, or only their length if the client does not show them. */
  readonly content: string | number;
}

interface OtherClient {
  readonly name: string;
  /** Why it cannot run. */
  readonly missing: string | null;
  start(address: string): { call(call: Call): Promise<Outcome>; close(): Promise<void> | void };
}

export function contentOf(texts: readonly string[]): Buffer {
  const parts = texts.map((text) => {
    const bytes = Buffer.from(`\0\0\0\0\0${text}`);
    bytes.writeUInt32BE(text.length, 1);
    return bytes;
  });
  return Buffer.concat(parts);
}

const deadlineOf = ({ timeoutMs }: Call) => (timeoutMs === undefined ? {} : { 'grpc-timeout': `${timeoutMs}m` });

const nodeHttp2: OtherClient = {
  name: 'node:http2',
  missing: null,
  start(address) {
    const session = http2.connect(`http://${address}`);
    return {
      close: () => session.destroy(),
      async call(call) {
        const stream = requestBeside(session, `test.Service/${call.method}`, deadlineOf(call));
        const outcome = { code: Number.NaN, content: '' };
        for (const event of ['response', 'trailers']) {
          stream.on(event, (fields) => Object.assign(outcome, { code: Number(fields['grpc-status']) }));
        }
        stream.on('data', (bytes: Buffer) =>
          Object.assign(outcome, { content: outcome.content + bytes.toString('latin1') }),
        );
        void call.cancelAfter?.then(() => stream.close(http2.constants.NGHTTP2_CANCEL));
        await once(stream.end(contentOf(call.texts)), 'close');
        return outcome;
      },
    };
  },
};

/** h2load shows only the first fields of a response. They have the status if the call fails without a message. */
const unseenCode = (name: string) => (name === 'h2load' ? 0 : Number.NaN);

/** A command cancels a call by closing its connection. @param read the content in what it printed */
function command(
  name: string,
  debianPackage: string,
  optionsFor: (file: string) => readonly string[],
  read: (output: string) => Outcome['content'],
): OtherClient {
  const isThere = /nghttp2/.test(String(spawnSync(name, ['--version']).stdout));
  return {
    name,
    missing: isThere ? null : `is missing: apt-get install ${debianPackage}`,
    start(address) {
      const directory = mkdtempSync(join(tmpdir(), 'manifest-grpc-'));
      const file = join(directory, 'content');
      const call = (one: Call) =>
        new Promise<Outcome>((resolve) => {
          writeFileSync(file, contentOf(one.texts));
          const fields = Object.entries({ 'content-type': 'application/grpc', te: 'trailers', ...deadlineOf(one) });
          const options = [...optionsFor(file), ...fields.flatMap((field) => ['--header', field.join(': ')])];
          const url = `http://${address}/test.Service/${one.method}`;
          const child = execFile(
            name,
            [...options, ...(one.options ?? []), url],
            { encoding: 'latin1' },
            (_, out, err) =>
              resolve({
                code: Number(/grpc-status: (\d+)/.exec(out + err)?.[1] ?? unseenCode(name)),
                content: read(out),
              }),
          );
          void one.cancelAfter?.then(() => child.kill());
        });
      return { call, close: () => rmSync(directory, { recursive: true }) };
    },
  };
}

const curl = command(
  'curl',
  'curl',
  (file) => ['--silent', '--verbose', '--http2-prior-knowledge', '--noproxy', '*', '--data-binary', `@${file}`],
  (output) => output,
);

const nghttp = command(
  'nghttp',
  'nghttp2-client',
  (file) => ['--verbose', '--null-out', '--data', file],
  (output) => [...output.matchAll(/recv DATA frame <length=(\d+)/g)].reduce((sum, [, bytes]) => sum + Number(bytes), 0),
);

export const h2load = command(
  'h2load',
  'nghttp2-client',
  (file) => ['--verbose', '--data', file],
  (output) => Number(/\((\d+)\) data/.exec(output)?.[1]),
);

function inPython(module: string): OtherClient {
  return {
    name: `Python ${module}`,
    missing: hasModules(module) ? null : `is missing. ${howToInstallPackages}`,
    start(address) {
      const parameters = ['-u', join(import.meta.dirname, 'other-clients.py'), module, address];
      const child = spawn(python, parameters, { stdio: ['pipe', 'pipe', 'inherit'] });
      const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
      return {
        close: () => void child.kill(),
        async call({ cancelAfter, ...call }) {
          child.stdin.write(`${JSON.stringify({ ...call, cancels: cancelAfter !== undefined })}\n`);
          void cancelAfter?.then(() => child.stdin.write('\n'));
          return JSON.parse(String((await lines.next()).value));
        },
      };
    },
  };
}

/** Implementations of HTTP/2 and gRPC that share no code with the server. */
export const otherClients = [nodeHttp2, curl, nghttp, h2load, inPython('h2'), inPython('grpc')];
