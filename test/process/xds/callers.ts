import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { hasModules, python } from '../../harness/python.ts';
import { toolPath } from '../../harness/tools.ts';
import { identifyPath } from './backend.ts';

const directory = fileURLToPath(new URL('.', import.meta.url));

/** An unchanged gRPC client that dials `xds:///NAME`. Its only settings are in the bootstrap file. */
export interface Caller {
  /** The number of calls that very probably reaches each of a few equal servers. */
  readonly sampleSize: number;
  /** Returns for each call the id of the server that responded, or a text that begins with `failed`. */
  call(name: string, count: number): Promise<string[]>;
  close(): Promise<void>;
}

export const isFailure = (outcome: string): boolean => outcome.startsWith('failed');

export interface StockClient {
  readonly title: string;
  /** False if the program is not installed. With `CI=true`, a missing program fails its tests instead. */
  readonly isAvailable: boolean;
  start(bootstrapFile: string): Caller;
}

const isRequired = process.env.CI === 'true';
const grpcurlPath = toolPath('grpcurl');

export const grpcio: StockClient = {
  title: "Python's grpcio",
  isAvailable: isRequired || hasModules('grpc'),
  start: (bootstrapFile) => startProgram(python, 'caller.py', bootstrapFile),
};

export const grpcJs: StockClient = {
  title: '@grpc/grpc-js-xds',
  isAvailable: true,
  start: (bootstrapFile) => startProgram(process.execPath, 'caller.mjs', bootstrapFile),
};

/** Each call is a new process with Go's gRPC, so this client never sees a change on an open stream. */
export const grpcurl: StockClient = {
  title: 'grpcurl',
  isAvailable: grpcurlPath !== '' || isRequired,
  start: (bootstrapFile) => ({
    sampleSize: 3,
    call: (name, count) => Promise.all(Array.from({ length: count }, () => runGrpcurl(name, bootstrapFile))),
    close: async () => {},
  }),
};

/** The environment has no proxy variables, which gRPC would follow. */
const optionsFor = (bootstrapFile: string) => ({
  cwd: directory,
  env: { PATH: process.env.PATH, GRPC_XDS_BOOTSTRAP: bootstrapFile },
});

function runGrpcurl(name: string, bootstrapFile: string): Promise<string> {
  const parameters = ['-plaintext', '-proto', 'greeter.proto', `xds:///${name}`, identifyPath.slice(1)];
  return new Promise((resolve) => {
    execFile(grpcurlPath || 'grpcurl', parameters, optionsFor(bootstrapFile), (error, output) =>
      resolve(error ? `failed: ${error.message}` : JSON.parse(output).id),
    );
  });
}

/** gRPC reads its bootstrap file only once, so each caller is a process. */
function startProgram(program: string, script: string, bootstrapFile: string): Caller {
  const child = spawn(program, [script], optionsFor(bootstrapFile));
  const closed = once(child, 'close');
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  let complaints = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    complaints += text;
  });
  // If the program has ended, `call` reports that together with the program's own message.
  child.stdin.on('error', () => {});
  return {
    sampleSize: 40,
    async call(name, count) {
      child.stdin.write(`xds:///${name} ${identifyPath} ${count}\n`);
      const line = await lines.next();
      if (line.done) throw new Error(`${script} has ended:\n${complaints}`);
      return JSON.parse(line.value);
    },
    async close() {
      child.kill('SIGKILL');
      await closed;
    },
  };
}
