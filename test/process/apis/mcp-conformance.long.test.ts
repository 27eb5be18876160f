import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import { npmEnvironment } from '../../harness/npm-environment.ts';

/** Only this long test needs the suite, so it is no dependency of the project. */
const suite = ['--yes', '--package=@modelcontextprotocol/conformance@0.2.0-alpha.12', '--', 'conformance'];

/** The others need prompts, sessions, or the tools and resources of the suite's own server. */
const inBoth = ['tools-list', 'resources-list', 'dns-rebinding-protection'];
const scenarios = {
  '2025-11-25': [...inBoth, 'server-initialize', 'ping'],
  '2026-07-28': [
    ...inBoth,
    'server-stateless',
    'caching',
    'http-header-validation',
    'sep-2164-resource-not-found',
    'server-sse-multiple-streams',
  ],
};
const doesNotApply = /^Not testable: server does not list the diagnostic tool|^prompts\/list /;

test.each(Object.entries(scenarios))('passes the conformance scenarios of MCP %s', async (revision, names) => {
  const cluster = await Cluster.start({ nodes: 1 });
  const cwd = mkdtempSync(join(tmpdir(), 'manifest-conformance-'));
  onTestFinished(() => cluster.stop().then(() => rmSync(cwd, { recursive: true })));
  const args = ['server', '--url', `${cluster.url(0)}/mcp`, '--suite', 'all', '--spec-version', revision, '-o', '.'];
  const errors = await new Promise<string>((resolve) => {
    execFile('npx', [...suite, ...args], { cwd, env: npmEnvironment() }, (_error, _output, text) => resolve(text));
  });
  for (const name of names) {
    const folder = readdirSync(cwd).find((each) => each.startsWith(`server-${name}-2`));
    expect(folder, errors).toBeDefined();
    const checks: { status: string; errorMessage?: string }[] = JSON.parse(
      readFileSync(join(cwd, `${folder}`, 'checks.json'), 'utf8'),
    );
    expect(
      checks.map(({ status }) => status),
      name,
    ).toContain('SUCCESS');
    expect(
      checks.filter(
        ({ status, errorMessage = '' }) => /FAILURE|WARNING/.test(status) && !doesNotApply.test(errorMessage),
      ),
    ).toEqual([]);
  }
});
