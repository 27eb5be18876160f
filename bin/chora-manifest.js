#!/usr/bin/env node
/** Starts the program. It exists before the first build, because npx links it only once. */

import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

// Older versions fail later, with errors that do not name the reason.
const [major, minor] = process.versions.node.split('.').map(Number);
if (major < 26 || (major === 26 && minor < 15)) {
  console.error(`error: chora-manifest needs Node.js 26.15 or newer, and this is ${process.versions.node}`);
  process.exit(1);
}

const bundle = fileURLToPath(new URL('../dist/bundle/program.cjs', import.meta.url));
if (!existsSync(bundle)) {
  const project = fileURLToPath(new URL('..', import.meta.url));
  console.error(`error: chora-manifest is not built yet. Run "npm run build" in ${project}`);
  process.exit(1);
}

// Only a clone has the unbundled modules and the packages that they import.
const neededUnbundled = ['../dist/cli/main.unbundled.js', '../node_modules/commander'];
const isClone = () => neededUnbundled.every((path) => existsSync(new URL(path, import.meta.url)));

if (process.sourceMapsEnabled && isClone()) {
  // With `--enable-source-maps`, stack traces and CPU profiles name the file of each function.
  await import('../dist/cli/main.unbundled.js');
} else {
  const { runCompiled } = await import('../dist/cli/run-compiled.js');
  runCompiled(bundle);
}
