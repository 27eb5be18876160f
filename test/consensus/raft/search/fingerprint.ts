import { join } from 'node:path';
import { build } from 'vite';
import type { Raft } from '../../../../src/consensus/raft/raft.ts';

/**
 * Compiles `src/consensus/raft` with ordinary properties instead of private fields, so that `fingerprintOf` sees all of its state.
 * The inspector could read private fields too, but is too slow for a search.
 */
async function compileComparableRaft(): Promise<typeof Raft> {
  const entry = join(import.meta.dirname, '../../../../src/consensus/raft/raft.ts');
  const built = await build({
    configFile: false,
    logLevel: 'error',
    build: { write: false, minify: false, target: 'esnext', lib: { entry, name: 'core', formats: ['iife'] } },
  });
  const [bundle] = [built].flat();
  if (!bundle || !('output' in bundle)) throw new Error(`Vite made no bundle of ${entry}.`);
  const code = bundle.output[0].code.replace(/#(?=[a-z])/g, '_');
  return new Function(`'use strict';\n${code}\nreturn core.Raft;`)();
}

export const ComparableRaft: typeof Raft = await compileComparableRaft();

/**
 * Returns a text that is equal for states that behave alike in the search. It includes every field that `root` leads to,
 * except for functions and the objects in `constants`. Three kinds of numbers are recognised by the end of their names:
 *
 * - A moment (`…Tick`) counts only as "now" or "not now", because the core does some things once per tick.
 * - A duration (`…Ticks`) is left out, because the search decides when a timer expires.
 * - A serial number (`id`, `…Id`) is left out, because it only pairs a write with its completion.
 */
export function fingerprintOf(root: object, nowTick: number, constants: readonly object[]): string {
  const seen = new Map<object, number>();

  function ofField(name: string, value: unknown): string {
    if (name.endsWith('Tick')) return value === nowTick ? `${name},` : '';
    if (name.endsWith('Ticks') || typeof value === 'function') return '';
    if (typeof value === 'number' && (name === 'id' || name.endsWith('Id'))) return '';
    return `${name}:${ofValue(value)},`;
  }

  function ofValue(value: unknown): string {
    if (typeof value !== 'object' || value === null) return String(value);
    if (constants.includes(value)) return '';
    if (Array.isArray(value)) return `[${value.map(ofValue)}]`;
    if (value instanceof Map || value instanceof Set) return `[${[...value].map(ofValue).sort()}]`;
    // Instances of classes refer to each other. Plain objects are values, whether they are shared or not.
    if (value.constructor !== Object) {
      if (seen.has(value)) return `@${seen.get(value)}`;
      seen.set(value, seen.size);
    }
    let text = '';
    for (const name in value) text += ofField(name, Reflect.get(value, name));
    return `{${text}}`;
  }

  return ofValue(root);
}
