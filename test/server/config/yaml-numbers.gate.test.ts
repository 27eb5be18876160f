import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readInputFiles } from '../../../src/cli/apply/input-files.ts';
import type { CommandIo } from '../../../src/cli/terminal/command-io.ts';
import { parseConfig } from '../../../src/server/config/config-file.ts';
import { accessInKubeconfig } from '../../../src/sync/kubernetes/kubeconfig.ts';

const typed = '{ a: 1.10, b: [0450, 73204e2, 0x1F, 12345678901234567890], 007: 1.5, d: -3 }';
const kept = { a: '1.10', b: ['0450', '73204e2', '0x1F', '12345678901234567890'], '007': 1.5, d: -3 };

function saved(text: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-yaml-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'file.yaml'), text);
  return join(directory, 'file.yaml');
}

test('apply keeps the digits of metadata, and still reads a time as a number', () => {
  const file = saved(`x-all: &all ${typed}\nservices: [{ metadata: { <<: *all }, checks: [{ timeout: 0.50 }] }]`);
  expect(readInputFiles([file], {} as CommandIo)[0]?.documents).toMatchObject([
    { services: [{ metadata: kept, checks: [{ timeout: 0.5 }] }] },
  ]);
});

test('a config file keeps the digits of nested values', () => {
  const config = parseConfig(`jwt-issuers: [{ claims: ${typed} }]`, 'file.yaml', () => {});
  expect(JSON.parse(JSON.stringify(config))).toEqual({ 'jwt-issuers': [{ claims: kept }] });
});

test('a kubeconfig keeps the digits of names', () => {
  const file = saved(`contexts: [{ name: 1.30, context: { cluster: 007 } }]
clusters: [{ name: 007, cluster: { server: "http://127.0.0.1:8001" } }]`);
  expect(accessInKubeconfig([file], '1.30').server).toBe('http://127.0.0.1:8001');
});
