import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Results } from '../results.ts';
import { fillDocument } from './document.ts';

const documents = ['docs/performance.md', 'README.md'].map((path) =>
  fileURLToPath(new URL(`../../../${path}`, import.meta.url)),
);

/**
 * Replaces the figures of the documents with the JSON of one run.
 * @returns the files that were written
 * @throws Error when the file is no such JSON
 */
export function writeReport(resultsFile: string): string[] {
  const results = JSON.parse(readFileSync(resultsFile, 'utf8')) as Results;
  if (!Array.isArray(results.scenarios) || !results.machine) {
    throw new Error(`${resultsFile} does not hold the results of this benchmark (see --json).`);
  }
  for (const file of documents) writeFileSync(file, fillDocument(readFileSync(file, 'utf8'), results));
  return documents;
}
