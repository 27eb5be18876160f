import { delimiter, join } from 'node:path';
import { projectDirectory } from './python.ts';

/** The directory with the HTTP libraries for which the Python client has adapters. */
export const httpLibraries: string = process.env.TEST_HTTP_LIBRARIES ?? '';

export const howToInstall: string =
  'Run "python3 -m pip install --target DIR -r clients/python/tests/requirements.txt", and set TEST_HTTP_LIBRARIES to DIR.';

/** With this variable, a Python program finds those libraries, the client and the `support` of its tests. */
export const withHttpLibraries: Readonly<Record<string, string>> = {
  PYTHONPATH: [httpLibraries, join(projectDirectory, 'clients/python/tests')].join(delimiter),
};
