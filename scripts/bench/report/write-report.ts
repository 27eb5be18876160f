import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { inOrderOfTime, type Results } from '../results.ts';
import { fillDocument } from './document.ts';

const documents = ['scripts/bench/RESULTS.md', 'docs/performance.md', 'README.md'].map((path) =>
  fileURLToPath(new URL(`../../../${path}`, import.meta.url)),
);

/**
 * Writes the JSON of one run, or of several runs of different scenarios, into the documents.
 * @returns the files that were written
 * @throws Error when a file is no such JSON, or the runs do not fit together
 */
export function writeReport(resultsFiles: readonly string[]): string[] {
  const runs = inOrderOfTime(resultsFiles.map(readResults));
  for (const file of documents) writeFileSync(file, runs.reduce(fillDocument, readFileSync(file, 'utf8')));
  return documents;
}

function readResults(file: string): Results {
  const results = JSON.parse(readFileSync(file, 'utf8')) as Results;
  if (!Array.isArray(results.scenarios) || !results.machine) {
    throw new Error(`${file} does not hold the results of this benchmark (see --json).`);
  }
  return results;
}
