/**
 * Lets Node 20 run the programs in this folder and in test/ as they stand: `node --import ./scripts/run-typescript.mjs FILE.ts`.
 * Types are taken out and nothing is checked; `npm run typecheck` does that. `using` declarations do not work here.
 */
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { register } from 'node:module';
import { fileURLToPath } from 'node:url';
import { isMainThread } from 'node:worker_threads';

if (isMainThread) register(import.meta.url);

/** The cache is keyed by a file's content, so it is never stale. Compiling would take most of a program's start. */
const cache = fileURLToPath(new URL('../node_modules/.cache/run-typescript/', import.meta.url));

/** Called by Node, in its thread for loading modules. */
export async function load(url, context, nextLoad) {
  if (!url.startsWith('file:') || !url.endsWith('.ts')) return nextLoad(url, context);
  return { format: 'module', shortCircuit: true, source: await javascriptOf(fileURLToPath(url)) };
}

async function javascriptOf(path) {
  const text = readFileSync(path, 'utf8');
  // The map in it names the file.
  const cached = `${cache}${createHash('sha256').update(`${path}\n${text}`).digest('hex')}.mjs`;
  try {
    return readFileSync(cached, 'utf8');
  } catch {
    const { transformWithOxc } = await import('vite');
    const { code, map } = await transformWithOxc(text, path, { target: 'es2023', sourcemap: true });
    const inlineMap = Buffer.from(JSON.stringify(map)).toString('base64');
    const outputText = `${code}\n//# sourceMappingURL=data:application/json;base64,${inlineMap}`;
    keep(cached, outputText);
    return outputText;
  }
}

/** Whole or not at all, for several programs may start at once. Where nothing can be written, nothing is kept. */
function keep(path, text) {
  try {
    mkdirSync(cache, { recursive: true });
    writeFileSync(`${path}.${process.pid}`, text);
    renameSync(`${path}.${process.pid}`, path);
  } catch {}
}
