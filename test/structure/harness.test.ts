import { expect, test } from 'vitest';
import { filesBelow, read, typeScriptImports } from './imports.ts';

/** Returns the imports of the files below `folder` whose target matches, each as `FROM → TO`. */
function importsOf(folder: string, target: RegExp): string[] {
  return filesBelow(folder)
    .filter((file) => /\.(tsx?|mjs)$/.test(file))
    .flatMap((file) => typeScriptImports(`${folder}/${file}`, read(`${folder}/${file}`)))
    .filter(({ to }) => target.test(to))
    .map(({ from, to }) => `${from} → ${to}`)
    .sort();
}

test('a script imports from test/ only the harness, or the suite that it runs', () => {
  expect(importsOf('scripts', /^test\/(?!harness\/)/)).toEqual([
    'scripts/check-history.ts → test/linearizability/command.ts',
    'scripts/client-hours.ts → test/simulation/client-hours.ts',
    'scripts/fuzz-http2.ts → test/server/http2/fuzz.ts',
    'scripts/mutations.ts → test/mutations/command.ts',
    'scripts/simulate.ts → test/simulation/command.ts',
  ]);
});

test('the harness imports no script, nothing else from test/, and no test runner', () => {
  expect(importsOf('test/harness', /^(scripts\/|test\/(?!harness\/)|vitest$)/)).toEqual([]);
});

test('only test files import scripts, apart from the bundler that builds other releases', () => {
  const imports = importsOf('test', /^scripts\/(?!bundle\.ts$)/);
  expect(imports.filter((one) => !one.includes('.test.ts → '))).toEqual([]);
});
