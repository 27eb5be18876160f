/** Runs the project's own configuration of Biome on samples, because a rule that matches nothing would pass unnoticed. */

import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';

const project = join(import.meta.dirname, '../..');
const importing = (name: string, from: string) => `import { ${name} } from '${from}';\nexport const value = ${name};`;
const using = (expression: string) => `export const value = (given) => [given, ${expression}];`;

const unrepeatable = [
  ...['Date.now()', 'new Date()', 'performance.now()', 'process.env.TZ', 'setTimeout(given)'].map(using),
  ...['Math.random()', 'crypto.randomUUID()', 'new Intl.Collator()', "given.localeCompare('a')"].map(using),
  ...['given.toLocaleLowerCase()', 'new Date(given).getHours()'].map(using),
  importing('randomBytes', 'node:crypto'),
  importing('hostname', 'node:os'),
];

const samples = [
  ...['state/registry', 'shared/replicated'].flatMap((folder) =>
    unrepeatable.map((source) => ({ folder, source, isRefused: true })),
  ),
  ...[
    ['state/registry', importing('traffic', '../../shared/model/traffic.ts'), true],
    ['state/registry', "export type { Verdict } from '../../shared/model/verdict.ts';", true],
    ['state/registry/drains', importing('mapping', '../../../shared/consul/mapping.ts'), true],
    ['state/registry', importing('clock', '../../shared/base/runtime/system-facilities.ts'), true],
    ['state/registry', importing('migrate', '../migration/migrate.ts'), true],
    ['shared/replicated/drains', importing('traffic', '../../model/traffic.ts'), true],
    ['state/registry', importing('standingOf', '../../shared/replicated/conditions.ts'), false],
    ['state/registry', importing('slice', '../../shared/base/slices.ts'), false],
    ['shared/replicated', importing('createHash', 'node:crypto'), false],
    ['shared/replicated', using('new Date(given).toISOString()'), false],
    ['state/migration', importing('randomBytes', 'node:crypto'), false],
    ['shared/model', using('Date.now()'), false],
  ].map(([folder, source, isRefused]) => ({ folder, source, isRefused })),
].map((sample, at) => ({ ...sample, file: `src/${sample.folder}/sample-${at}.ts` }));

let copy = '';
let errors: string[] = [];

beforeAll(() => {
  copy = mkdtempSync(join(tmpdir(), 'manifest-lint-'));
  for (const path of ['biome.json', 'scripts/lint']) cpSync(join(project, path), join(copy, path), { recursive: true });
  for (const { file, source } of samples) {
    mkdirSync(dirname(join(copy, file)), { recursive: true });
    writeFileSync(join(copy, file), `${source}\n`);
  }
  const biome = join(project, 'node_modules/.bin/biome');
  const { stdout } = spawnSync(biome, ['lint', '--reporter=github', '--max-diagnostics=none', 'src'], { cwd: copy });
  errors = `${stdout}`.split('\n').filter((line) => line.startsWith('::error'));
});

afterAll(() => rmSync(copy, { recursive: true, force: true }));

test.each(samples)('in $folder, the linter refuses $source: $isRefused', ({ file, isRefused }) => {
  expect(errors.some((line) => line.includes(file))).toBe(isRefused);
});
