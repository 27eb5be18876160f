import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Results } from '../results.ts';
import { fillDocument, goalsIn, hasAllGoals, merged } from './document.ts';
import { overview } from './overview.ts';
import { plot } from './svg.ts';

const documentFile = fileURLToPath(new URL('../../../docs/performance.md', import.meta.url));
const plotsDirectory = fileURLToPath(new URL('../../../docs/performance/', import.meta.url));

/**
 * Updates docs/performance.md and its plots with the JSON of runs.
 * @returns the files that were written
 * @throws Error when a file is no such JSON
 */
export function writeReport(resultsFiles: readonly string[]): string[] {
  const results = resultsFiles.map(read).reduce(merged);
  const series = results.scenarios.flatMap(({ measured }) => measured?.series ?? []);
  const plots = new Map(series.map((one) => [one.name, plot(one)]));
  if (hasAllGoals(results)) {
    const syncMs = results.scenarios.find(({ name }) => name === 'disk')?.measured?.rows[0]?.values.p50Ms;
    plots.set('overview', overview(goalsIn(results), typeof syncMs === 'number' ? 1_000 / syncMs : null));
  }
  mkdirSync(plotsDirectory, { recursive: true });
  for (const [name, svg] of plots) writeFileSync(`${plotsDirectory}${name}.svg`, svg);
  const document = fillDocument(readFileSync(documentFile, 'utf8'), results, (name) => `performance/${name}.svg`);
  writeFileSync(documentFile, document);
  return [documentFile, ...[...plots.keys()].map((name) => `${plotsDirectory}${name}.svg`)];
}

function read(file: string): Results {
  const results = JSON.parse(readFileSync(file, 'utf8')) as Results;
  if (!Array.isArray(results.scenarios) || !results.machine) {
    throw new Error(`${file} does not hold the results of this benchmark (see --json).`);
  }
  return results;
}
