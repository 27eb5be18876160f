import { once } from 'node:events';
import { createServer } from 'node:http';
import { createContext, runInContext } from 'node:vm';
import { build, type Rolldown } from 'vite';
import { expect, onTestFinished, test } from 'vitest';
import type * as Attempts from '../../../src/client/by-name/fetch-attempt.ts';
import type * as Requests from '../../../src/client/rest/requests.ts';
import { freePorts } from '../../harness/cluster.ts';

/** Loads a module as Jest does, in a context that has only those globals of Node.js whose keys are strings. */
async function importAsInJest<Module>(entry: string): Promise<Module> {
  const built = await build({
    configFile: false,
    logLevel: 'silent',
    build: { write: false, minify: false, lib: { entry, name: 'loaded', formats: ['iife'] } },
  });
  const [{ output }] = built as [Rolldown.RolldownOutput];
  const builtIn = new Set(runInContext('Object.getOwnPropertyNames(globalThis)', createContext()));
  const names = Object.getOwnPropertyNames(globalThis).filter((name) => !builtIn.has(name) && !/Storage$/.test(name));
  const context = createContext(Object.fromEntries(names.map((name) => [name, Reflect.get(globalThis, name)])));
  return runInContext(`${output[0].code}; loaded`, context);
}

async function serve(): Promise<string> {
  const server = createServer((_, response) => response.end('"ok"'));
  onTestFinished(() => void server.close().closeAllConnections());
  const [port] = await freePorts(1);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${port}`;
}

test('a request to a member works in the context of a Jest test', async () => {
  const { request } = await importAsInJest<typeof Requests>('src/client/rest/requests.ts');
  expect((await request(await serve(), { method: 'GET', path: '/' }, {})).body).toBe('ok');
});

test('a call by name with a time limit works in the context of a Jest test', async () => {
  const { FetchAttempt } = await importAsInJest<typeof Attempts>('src/client/by-name/fetch-attempt.ts');
  const response = await new FetchAttempt(await serve(), {}).send(fetch, 60_000);
  expect(await response.json()).toBe('ok');
});
