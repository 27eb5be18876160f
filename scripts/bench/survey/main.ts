import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { toolPath } from '../../../test/harness/tools.ts';
import { Fleet, type Shape, shapes, smallestFleet } from './fleet.ts';
import { measure } from './measure.ts';
import { type Result, reportOf } from './report.ts';
import type { Row } from './row.ts';
import { rowsOf } from './rows/all.ts';
import { seed } from './seeding.ts';
import { Target } from './target.ts';

const usage = `Measures the CPU time of every request right after an unrelated change, in a small and a large registry, and beside
Consul. It prints the worst rows first, and exits with 1 if a response is wrong or a limit is missed.

  npm run tool -- bench:survey [--only PATTERN] [--shapes NAMES] [--sizes 2000,20000] [--build FOLDER] [--ms N]
                               [--no-consul] [--list]

--only: measures the rows whose names match this regular expression, such as "^dns|catalog/node".
--shapes: the shapes of the registry, with commas between them, or "all". The default is the first one.
${Object.entries(shapes)
  .map(([name, description]) => `    ${name}: ${description}`)
  .join('\n')}
--sizes: one or two numbers of instances.
--build: the built checkout to measure, instead of this one.
--ms: the CPU time for each row at each server. By default the rows share half a minute, and each gets at most 400 ms.
      A row that is compared with Consul gets three times as much in Manifest, so that V8 has compiled its code.
--no-consul: skips Consul, which is otherwise taken from the folder in TEST_TOOLS.
--list: prints the names of the rows.`;

function refuse(problem: string): never {
  console.error(problem);
  return process.exit(64);
}

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    shapes: { type: 'string', default: 'external' },
    sizes: { type: 'string', default: '2000,20000' },
    build: { type: 'string', default: fileURLToPath(new URL('../../..', import.meta.url)) },
    ms: { type: 'string' },
    'no-consul': { type: 'boolean', default: false },
    list: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});
const selected = (fleet: Fleet): readonly [string, Row][] =>
  rowsOf(fleet).filter(([name]) => new RegExp(values.only).test(name));
const names = selected(new Fleet('external', smallestFleet)).map(([name]) => name);
if (values.help || values.list) {
  console.log(values.help ? usage : names.join('\n'));
  process.exit(0);
}
if (names.length === 0) refuse(`No row matches "${values.only}". --list prints their names.`);
const chosenShapes = values.shapes === 'all' ? Object.keys(shapes) : values.shapes.split(',');
if (!chosenShapes.every((name): name is Shape => Object.hasOwn(shapes, name)))
  refuse(`--shapes must be "all", or some of ${Object.keys(shapes).join(', ')}. It was "${values.shapes}".`);
const sizes = values.sizes
  .split(',')
  .map(Number)
  .sort((a, b) => a - b);
if (sizes.length > 2 || !sizes.every((size) => size % smallestFleet === 0 && size > 0))
  refuse(`--sizes must be one or two multiples of ${smallestFleet}. It was "${values.sizes}".`);
const budgetMs = Number(values.ms ?? Math.min(400, 30_000 / names.length));
if (!(budgetMs > 0)) refuse(`--ms must be a number above 0. It was "${values.ms}".`);
const consul = values['no-consul'] ? '' : toolPath('consul');
if (!consul && !values['no-consul']) refuse('Consul was not found. Set TEST_TOOLS to its folder, or add --no-consul.');

const cleanups: (() => unknown)[] = [];
const atEnd = (stop: () => unknown): void => void cleanups.push(stop);
async function cleanUp(): Promise<void> {
  for (const stop of cleanups.splice(0).reverse()) await stop();
}
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => cleanUp().finally(() => process.exit(130)));

/** Starts one server, seeds it, and adds the costs of its rows to the results. */
async function survey(fleet: Fleet, column: 'small' | 'large' | 'consul', results: Map<string, Result>): Promise<void> {
  const rows = selected(fleet).flatMap(([name, own]) => {
    const row = column === 'consul' ? own.inConsul : own;
    return row ? { name, row, share: column !== 'consul' && own.inConsul && own.kind !== 'command' ? 3 : 1 } : [];
  });
  if (rows.length === 0) return;
  const beganMs = performance.now();
  const seconds = () => Math.round((performance.now() - beganMs) / 1_000);
  try {
    const target = await (column === 'consul'
      ? Target.ofConsul(fleet, consul, atEnd)
      : Target.ofManifest(fleet, resolve(values.build, 'bin/chora-manifest.js'), atEnd));
    const system = target.isConsul ? 'Consul' : 'Manifest';
    await seed(target, fleet);
    console.error(`${system} has ${fleet.size} instances after ${seconds()} s.`);
    for (const { name, row, share } of rows) {
      const result = results.get(name) ?? { name, kind: row.kind, ...(row.readsAll && { readsAll: true }) };
      results.set(name, result);
      try {
        result[column] = await measure(target, row, share * budgetMs);
      } catch (error) {
        result.error ??= `${system}, ${fleet.size} instances: ${error instanceof Error ? error.message : error}`;
      }
    }
    console.error(`Its ${rows.length} rows are measured after ${seconds()} s.`);
  } finally {
    await cleanUp();
  }
}

for (const shape of chosenShapes) {
  const results = new Map<string, Result>();
  const [large, small] = sizes.map((size) => new Fleet(shape, size)).reverse() as [Fleet, Fleet?];
  if (small) await survey(small, 'small', results);
  await survey(large, 'large', results);
  if (consul) await survey(large, 'consul', results);
  const { text, isMet } = reportOf([...results.values()], sizes);
  console.log(`\nShape "${shape}": ${shapes[shape]}. The figures are medians of CPU time.\n${text}`);
  if (!isMet) process.exitCode = 1;
}
