/** A recording is a log with digests of what a released build has computed from it. `recorder/main.ts` writes recordings. */

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import type { RegistryLimits } from '../../../../src/state/registry/memories.ts';
import { type CaptureHeader, withHeader } from '../../../../src/state/registry/snapshot.ts';
import { BuildMachine } from './build-machine.ts';

export type Step =
  /** Each character of `bytes` stands for one byte of the entry. That compresses better than Base64. */
  | { readonly type: 'entry'; readonly bytes: string }
  | { readonly type: 'snapshot' | 'restart' | 'backup' }
  /** The latest backup begins a new cluster, with these fields in its header. */
  | { readonly type: 'restore'; readonly header: Partial<CaptureHeader> };

export interface Recording {
  /** The released build that has computed the digests. */
  readonly commit: string;
  /** The feature level at which the log begins. */
  readonly level: number;
  readonly limits: Partial<RegistryLimits>;
  readonly steps: readonly (readonly [step: Step, digest: string])[];
}

const directory = join(import.meta.dirname, 'logs');
const extension = '.json.br';

export const listRecordings = (): string[] =>
  readdirSync(directory)
    .map((file) => basename(file, extension))
    .sort();

export function readRecording(name: string): Recording {
  return JSON.parse(brotliDecompressSync(readFileSync(join(directory, name + extension))).toString());
}

/** @throws Error if the recording exists, because what a release has computed never changes */
export function writeRecording(name: string, recording: Recording): void {
  const params = { [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS };
  const bytes = brotliCompressSync(JSON.stringify(recording), { params });
  writeFileSync(join(directory, name + extension), bytes, { flag: 'wx' });
}

export const bytesOfEntry = (step: { readonly bytes: string }): Buffer => Buffer.from(step.bytes, 'latin1');

export const digestOf = (shown: string): string => createHash('sha256').update(shown).digest('hex').slice(0, 10);

/** Sorts the keys, because the order of the fields in a result or an event means nothing. */
function withSortedKeys(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1)));
}

export class Player extends BuildMachine {
  #backup: Buffer = Buffer.alloc(0);

  /** Returns the text that the digest of the step covers: the outcome of an entry, or else the snapshot after the step. */
  play(step: Step): string {
    if (step.type === 'entry') return JSON.stringify(this.apply(bytesOfEntry(step)), withSortedKeys);
    if (step.type === 'restart') this.load(this.takeSnapshot());
    if (step.type === 'backup') this.#backup = this.takeSnapshot();
    if (step.type === 'restore') this.load(withHeader(this.#backup, step.header));
    return this.takeSnapshot().toString();
  }
}
