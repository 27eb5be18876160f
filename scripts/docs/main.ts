import { writeFileSync } from 'node:fs';
import { chartOptions, chartOptionsFile } from './chart-options.ts';
import { generatedPages } from './pages.ts';
import { findStaleFiles, refresh } from './shapes/generated-files.ts';

for (const { path, stored, generated } of generatedPages()) {
  if (stored === generated) continue;
  writeFileSync(path, generated);
  process.stdout.write(`${path}\n`);
}

writeFileSync(chartOptionsFile, chartOptions());

for (const file of findStaleFiles()) {
  refresh(file);
  process.stdout.write(`${file.path}\n`);
}
