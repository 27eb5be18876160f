import { isAscii } from 'node:buffer';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { bundle } from '../../../scripts/bundle.ts';
import { projectDirectory } from '../../harness/python.ts';

const directory = join(projectDirectory, 'dist/bundle');
const files = () => readdirSync(directory).filter((name) => name.endsWith('.cjs'));

test('the program has only ASCII characters, which V8 stores in one byte each', () => {
  expect(files()).toContain('program.cjs');
  expect(files().filter((name) => !isAscii(readFileSync(join(directory, name))))).toEqual([]);
});

test('strings, templates and patterns keep their other characters', async () => {
  const root = mkdtempSync(join(tmpdir(), 'manifest-ascii-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const source = 'export const größe = (text) => ["µs → 🙂", `…$' + '{text}`, /^[🙂é]$/u.test(text)];';
  writeFileSync(join(root, 'main.js'), source);
  const program = createRequire(import.meta.url)(await bundle(root, 'main.js'));
  expect(program.größe('🙂')).toEqual(['µs → 🙂', '…🙂', true]);
});

test('the program has Fastify, but not its schema compilers', () => {
  const code = files().map((name) => readFileSync(join(directory, name), 'latin1'));
  const has = (path: string) => code.some((text) => text.includes(`node_modules/${path}/`));
  expect(['fastify', '@fastify/ajv-compiler', '@fastify/fast-json-stringify-compiler'].map(has)).toEqual([
    true,
    false,
    false,
  ]);
});
