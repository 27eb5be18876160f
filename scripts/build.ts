/**
 * The part of `npm run build` that follows the compiler. All bundles are built in one process, so that the bill of
 * materials can list what each of them includes.
 */

import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build, type Plugin } from 'vite';
import { bundle, bundleModule, withoutSchemaCompilers } from './bundle.ts';
import { buildManual } from './manual/site.ts';
import { type BundledModules, componentsOf } from './release/components.ts';
import { noticesFile, noticesOf } from './release/notices.ts';
import { ignoreUnneededFiles } from './release/packed-files.ts';
import { sbomFile, sbomOf } from './release/sbom.ts';

const project = dirname(import.meta.dirname);
const at = (path: string): string => join(project, path);

const bundled: BundledModules = new Map();

/** Returns the plugins that record which modules the output in `place` includes. */
function recording(place: string): Plugin[] {
  const modules = bundled.get(place) ?? new Set();
  bundled.set(place, modules);
  const plugin: Plugin = {
    name: 'record-modules',
    generateBundle(_options, output) {
      for (const part of Object.values(output)) {
        if (part.type === 'chunk') for (const id of part.moduleIds) modules.add(id);
      }
    },
  };
  return [plugin];
}

const forwardNote = '// This file loads the bundle, because the packages in the bundle are not installed.';

/** Replaces a compiled entry point with the code that loads its bundle. @returns the new path of the compiled module */
function forwardToBundle(entry: string, code: string): string {
  const unbundled = entry.replace(/\.js$/, '.unbundled.js');
  // The compiler writes only the files whose sources have changed, so the entry point may be replaced already.
  if (!readFileSync(at(entry), 'utf8').includes(forwardNote)) renameSync(at(entry), at(unbundled));
  if (!existsSync(at(unbundled))) throw new Error(`${unbundled} is missing. Delete the folder dist, and build again.`);
  writeFileSync(at(entry), code, { mode: code.startsWith('#!') ? 0o755 : 0o644 });
  return unbundled;
}

const program = forwardToBundle(
  'dist/cli/main.js',
  `#!/usr/bin/env node
${forwardNote}
import { fileURLToPath } from 'node:url';
import { runCompiled } from './run-compiled.js';

runCompiled(fileURLToPath(new URL('../bundle/program.cjs', import.meta.url)));
`,
);
const testRegistry = forwardToBundle('dist/testing/index.js', `${forwardNote}\nexport * from './bundle.js';\n`);
const trialLoad = forwardToBundle('dist/member/backup/trial-load-main.js', `${forwardNote}\nimport './bundle.js';\n`);

await buildManual(at('dist/manual'), recording('dist/manual'));
await bundle(project, program, [withoutSchemaCompilers, ...recording('dist/bundle')]);
await bundleModule(project, testRegistry, recording('dist/testing'));
await bundleModule(project, trialLoad, recording('dist/member/backup'));
await build({
  root: at('src/ui'),
  logLevel: 'warn',
  plugins: recording('dist/ui'),
  worker: { plugins: () => recording('dist/ui') },
});

const components = componentsOf(project, bundled);
writeFileSync(at(sbomFile), sbomOf(JSON.parse(readFileSync(at('package.json'), 'utf8')), components));
writeFileSync(at(noticesFile), noticesOf(components));

ignoreUnneededFiles(project, ['dist/bundle', 'dist/manual', 'dist/ui', sbomFile, noticesFile]);
