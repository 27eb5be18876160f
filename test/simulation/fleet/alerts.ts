/** Lets Prometheus's own `promtool` evaluate the supplied alert rules over the metrics of a day. */

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { lookEveryMs } from './reports.ts';

const rules = fileURLToPath(new URL('../../../docs/monitoring/alerts.yml', import.meta.url));

/** The labels of an alert, such as `alertname`, `alertstate`, `severity` and `service`. */
export type Alert = Readonly<Record<string, string | undefined>>;

export function hasPromtool(): boolean {
  return spawnSync('promtool', ['--version']).status === 0;
}

/**
 * @param scrapes the metrics at each look, with a gap for each scrape that has failed
 * @returns the pending and firing alerts at each look, or `null` if `promtool` is not installed
 */
export function alertsOf(scrapes: readonly (string | undefined)[]): Alert[][] | null {
  const interval = `${lookEveryMs}ms`;
  // `promtool` prints only what a test did not expect. So each test expects nothing, and has its look in a comment.
  const promql_expr_test = Array.from(scrapes, (_, look) => ({
    expr: `ALERTS{job="manifest-services"} # look ${look}`,
    eval_time: `${look * lookEveryMs}ms`,
  }));
  const tests = [{ interval, input_series: seriesIn(scrapes), promql_expr_test }];
  const output = runPromtool({ rule_files: [rules], evaluation_interval: interval, tests });
  if (output === null) return null;
  const results = [...output.matchAll(/# look (\d+)".*\s+exp:.*\s+got:(.*)/g)];
  // A missing file of rules gets only a warning.
  if (output.includes('WARNING') || (results.length === 0 && !output.includes('SUCCESS')))
    throw new Error(`promtool has failed: ${output}`);
  const alerts = Array.from(scrapes, (): Alert[] => []);
  for (const [, look, samples = ''] of results) alerts[Number(look)] = (samples.match(/\{.*?\}/g) ?? []).map(labelsIn);
  return alerts;
}

function labelsIn(sample: string): Alert {
  return Object.fromEntries([...sample.matchAll(/(\w+)="(.*?)"/g)].map(([, name, value]) => [name, value]));
}

function seriesIn(scrapes: readonly (string | undefined)[]): { series: string; values: string }[] {
  const all = new Map<string, string[]>();
  for (const [look, text = ''] of scrapes.entries()) {
    for (const [, name, labels = '', value = ''] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
      const series = `${name}{job="manifest-services",cluster="fleet",instance="member",${labels}}`;
      all.set(series, (all.get(series) ?? Array.from(scrapes, () => 'stale')).with(look, value));
    }
  }
  return [...all].map(([series, values]) => ({ series, values: values.join(' ') }));
}

function runPromtool(test: object): string | null {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-fleet-'));
  try {
    const file = join(directory, 'day.json');
    writeFileSync(file, JSON.stringify(test));
    const { error, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
    if (Object(error).code === 'ENOENT') return null;
    if (error) throw error;
    return stdout + stderr;
  } finally {
    rmSync(directory, { recursive: true });
  }
}
