import { join } from 'node:path';
import { modulePaths, projectDirectory } from './python.ts';

/** The files of the HTTP libraries for which the Python client has adapters. That of a missing library is empty. */
export const httpLibraries: readonly string[] = modulePaths('aiohttp', 'httpx', 'httpx2', 'requests');

/** With this variable, a Python program finds the client, and the `support` of its tests for those libraries. */
export const withHttpLibraries: Readonly<Record<string, string>> = {
  PYTHONPATH: join(projectDirectory, 'clients/python/tests'),
};
