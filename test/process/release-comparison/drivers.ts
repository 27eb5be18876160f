import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { onTestFinished } from 'vitest';
import { python } from '../../harness/python.ts';
import { noInstallation } from '../no-installation.ts';
import type { Side } from './side.ts';

/** One process for each side, which uses the code of that side's build. It answers each line of JSON with another one. */
export interface Drivers {
  ask<Result>(side: Side, request: object): Promise<Result>;
}

export type Language = 'TypeScript' | 'Python';

/**
 * Starts a program of this folder with the client, the entrance and the token of a side. It is killed when the test ends.
 * @param name the name of its file, without the extension of the language
 * @param variables further variables
 */
export function startClientProgram(
  language: Language,
  name: string,
  { root, entrance, token, caFile }: Side,
  variables: Readonly<Record<string, string>> = {},
): ChildProcessWithoutNullStreams {
  const PYTHONPATH = join(root, 'clients/python/src');
  const env = {
    ...noInstallation,
    PATH: process.env.PATH,
    PYTHONPATH,
    MANIFEST_URL: entrance.url,
    MANIFEST_AUTH_TOKEN: token,
    MANIFEST_CA_FILE: caFile,
    ...variables,
  };
  const [program, ...parameters] =
    language === 'Python' ? [python, `${name}.py`] : [process.execPath, `${name}.mjs`, root];
  const child = spawn(program, parameters, { cwd: import.meta.dirname, env });
  onTestFinished(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
  });
  return child;
}

function startDriver(language: Language, side: Side): (request: object) => Promise<string> {
  const child = startClientProgram(language, 'driver', side);
  let errors = '';
  child.stderr.on('data', (text) => {
    errors = (errors + text).slice(-4_000);
  });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (request) => {
    child.stdin.write(`${JSON.stringify(request)}\n`);
    const { done, value } = await lines.next();
    if (done) throw new Error(`The driver of ${side.root} has ended: ${errors}`);
    return value;
  };
}

export function startDrivers(language: Language, sides: readonly Side[]): Drivers {
  const drivers = new Map(sides.map((side) => [side, startDriver(language, side)]));
  return { ask: async (side, request) => JSON.parse((await drivers.get(side)?.(request)) ?? '') };
}
