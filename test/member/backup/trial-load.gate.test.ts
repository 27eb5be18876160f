import { expect, test, vi } from 'vitest';
import { loadOnTrial } from '../../../src/member/backup/trial-load.ts';

const fork = vi.hoisted(() => vi.fn());
vi.mock('node:child_process', () => ({ fork }));

test.each(['ENOMEM', 'EPERM'])(
  'a system that refuses the child with %s gives no verdict on the backup',
  async (code) => {
    vi.spyOn(process.memoryUsage, 'rss').mockReturnValue(1);
    fork.mockReset().mockImplementation(() => {
      throw Object.assign(new Error(`spawn ${code}`), { code });
    });
    expect(await loadOnTrial('backup.snapshot', new AbortController().signal)).toBeNull();
    expect(fork).toHaveBeenCalledOnce();
  },
);
