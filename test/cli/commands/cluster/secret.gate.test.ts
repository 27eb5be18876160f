import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { readOptions } from '../../../../src/server/config/options.ts';
import { run } from '../../command-line.ts';

let directory = '';
let file = '';
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-secret-'));
  file = join(directory, 'cluster-secret');
});
afterEach(() => rmSync(directory, { recursive: true }));

const create = () => run(['secret', '--file', file]);

describe('chora-manifest secret', () => {
  it('creates a secret that members accept, only its owner can read, and nobody sees on the screen', async () => {
    const { code, out, err } = await create();
    expect({ code, err }).toEqual({ code: 0, err: '' });
    expect(out).toContain(`Created ${file}`);
    expect(out).toContain('either as --cluster-secret-file or as --auth-token-file');
    const { clusterSecrets } = readOptions({ flags: { 'cluster-secret-file': file }, environment: {} });
    expect(clusterSecrets).toEqual([expect.stringMatching(/^[\w-]{43}$/)]);
    expect(out).not.toContain(clusterSecrets?.[0]);
    expect(statSync(file).mode & 0o777).toBe(0o600);
  });

  it('does not change an existing file', async () => {
    await create();
    const before = readFileSync(file, 'utf8');
    expect(await create()).toMatchObject({
      code: 0,
      out: expect.stringMatching(/exists and was not changed. If no member or client uses it, delete it/),
    });
    expect(readFileSync(file, 'utf8')).toBe(before);
    expect(readdirSync(directory)).toEqual(['cluster-secret']);
  });

  it('names the file that it cannot create', async () => {
    file = join(directory, 'missing', 'cluster-secret');
    expect(await create()).toMatchObject({
      code: 1,
      err: expect.stringContaining(`${file} cannot be created: ENOENT`),
    });
    expect(existsSync(file)).toBe(false);
  });
});
