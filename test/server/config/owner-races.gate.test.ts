import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { makeDirectory } from '../../../src/consensus/storage/make-directory.ts';
import { ReadOnlyFiles } from '../../../src/consensus/storage/read-only-files.ts';
import { ownerGuard } from '../../../src/server/config/owner-rights.ts';
import { creatingFile, writingAsOwner } from '../../../src/server/config/owner-writes.ts';

vi.mock('node:fs', async (original) => {
  const real = await original<typeof fs>();
  return { ...real, openSync: vi.fn(real.openSync) };
});

const nobody = 65_534;

describe.runIf(process.platform === 'linux' && process.geteuid?.() === 0)('a path that changes (needs root)', () => {
  let root = '';
  const at = (path: string): string => join(root, path);

  beforeEach(() => {
    root = fs.mkdtempSync(join(tmpdir(), 'manifest-owner-'));
    for (const path of ['private', 'own/history', 'shared/history'])
      fs.mkdirSync(at(path), { recursive: true, mode: 0o700 });
    fs.chownSync(at('own'), nobody, nobody);
    fs.chmodSync(at('shared'), 0o777);
  });
  afterEach(() => {
    vi.mocked(fs.openSync).mockReset();
    fs.rmSync(root, { recursive: true });
  });

  function redirect(path: string, target = 'private'): void {
    if (fs.existsSync(at(path))) fs.renameSync(at(path), at('moved'));
    fs.symlinkSync(at(target), at(path));
    fs.lchownSync(at(path), nobody, nobody);
  }

  function aroundNextOpen({ before, after }: { before?: () => void; after?: () => void }): void {
    vi.mocked(fs.openSync).mockImplementationOnce((...args) => {
      before?.();
      const descriptor = fs.openSync(...args);
      after?.();
      return descriptor;
    });
  }

  test('root reads no hard link that the user deletes once it is open', () => {
    fs.writeFileSync(at('private/secret'), 'secret', { mode: 0o600 });
    fs.linkSync(at('private/secret'), at('own/secret'));
    // The kernel gives a deleted file this name, which the user can create as well.
    fs.writeFileSync(at('own/secret (deleted)'), '');
    aroundNextOpen({ after: () => fs.rmSync(at('own/secret')) });
    expect(() => ownerGuard.open(at('own/secret'))).toThrow('the user 65534 can choose this file');
  });

  test('the test of a lock creates no file through a link that replaces the lock', async () => {
    fs.writeFileSync(at('own/history/LOCK'), '');
    const locking = new ReadOnlyFiles(at('own'), ownerGuard).lock();
    redirect('own/history/LOCK', 'private/created');
    await locking;
    expect(fs.readdirSync(at('private'))).toEqual([]);
  });

  describe.each(['own', 'shared'])('in the %s directory', (parent) => {
    test.each([
      ['a file', creatingFile],
      ['a restore', writingAsOwner],
    ])('%s goes into the directory that was checked', async (_, writing) => {
      await writing(at(`${parent}/history/new`), (path) => {
        redirect(`${parent}/history`);
        fs.writeFileSync(path, '');
      });
      expect([fs.readdirSync(at('private')), fs.readdirSync(at('moved'))]).toEqual([[], ['new']]);
    });

    test('root refuses a link that appears right after the check', async () => {
      aroundNextOpen({ before: () => redirect(`${parent}/history`) });
      const writing = creatingFile(at(`${parent}/history/new`), (path) => fs.writeFileSync(path, ''));
      await expect(writing).rejects.toThrow('no longer leads to');
      expect(fs.readdirSync(at('private'))).toEqual([]);
    });
  });

  test('a restore refuses a link that takes the name of its new directory in a directory like /tmp', async () => {
    fs.chmodSync(at('shared'), 0o1777);
    const writing = writingAsOwner(at('shared/new/data'), makeDirectory);
    redirect('shared/new');
    await expect(writing).rejects.toThrow('the user 65534 can choose this place');
    expect(fs.readdirSync(at('private'))).toEqual([]);
  });
});
