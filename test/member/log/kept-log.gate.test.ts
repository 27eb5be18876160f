import { expect, test } from 'vitest';
import { MemoryFiles, memoryStorage } from '../../../src/consensus/storage/memory-files.ts';
import { startMember } from '../../server/api/dns/dns-member.ts';

const mebibyte = 1024 * 1024;

test('the entries that stay after a snapshot are limited by their bytes', async () => {
  const files = new MemoryFiles();
  const { url, stop } = await startMember(undefined, files, { 'snapshot-every-bytes': String(8 * mebibyte) });
  const rewrite = () => fetch(`${url}/v1/kv/large`, { method: 'PUT', body: Buffer.alloc(mebibyte / 2) });
  const hasSnapshot = async () => (await files.list('snapshots')).some((name) => name.endsWith('.snapshot'));
  while (!(await hasSnapshot())) expect(await (await rewrite()).json()).toBe(true);
  await stop();

  const storage = memoryStorage(files);
  const { entries = [], snapshot } = (await storage.open())?.restored ?? {};
  await storage.close();
  const large = entries.filter(({ index, data }) => index <= (snapshot?.index ?? 0) && data.length > mebibyte / 2);
  // Each entry is a little larger than its value, so 4 MiB have room for seven.
  expect(large).toHaveLength(7);
});
