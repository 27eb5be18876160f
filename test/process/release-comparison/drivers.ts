import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { onTestFinished } from 'vitest';
import { httpLibraries } from '../../harness/http-libraries.ts';
import { noInstallation } from '../no-installation.ts';
import { adminToken, type Side } from './side.ts';

/** One process for each side, which uses the code of that side's build. It answers each line of JSON with another one. */
export interface Drivers {
  ask<Result>(side: Side, request: object): Promise<Result>;
}

type Language = 'TypeScript' | 'Python';

function startDriver(language: Language, { root, entrance }: Side): (request: object) => Promise<string> {
  const PYTHONPATH = [httpLibraries, join(root, 'clients/python/src')].join(delimiter);
  const env = {
    ...noInstallation,
    PATH: process.env.PATH,
    PYTHONPATH,
    MANIFEST_URL: entrance.url,
    MANIFEST_AUTH_TOKEN: adminToken,
  };
  const [program, ...parameters] =
    language === 'Python' ? [process.env.PYTHON ?? 'python3', 'driver.py'] : [process.execPath, 'driver.mjs', root];
  const child = spawn(program, parameters, { cwd: import.meta.dirname, env });
  let errors = '';
  child.stderr.on('data', (text) => {
    errors = (errors + text).slice(-4_000);
  });
  onTestFinished(async () => {
    if (child.kill('SIGKILL')) await once(child, 'exit');
  });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (request) => {
    child.stdin.write(`${JSON.stringify(request)}\n`);
    const { done, value } = await lines.next();
    if (done) throw new Error(`The driver of ${root} has ended: ${errors}`);
    return value;
  };
}

export function startDrivers(language: Language, sides: readonly Side[]): Drivers {
  const drivers = new Map(sides.map((side) => [side, startDriver(language, side)]));
  return { ask: async (side, request) => JSON.parse((await drivers.get(side)?.(request)) ?? '') };
}
