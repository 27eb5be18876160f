import { describe, expect, it } from 'vitest';
import type { EntryKind } from '../../../src/consensus/raft/types.ts';
import { sectorBytes } from '../../../src/consensus/storage/frame.ts';
import { decodeMember, encodeMember, format } from '../../../src/consensus/storage/member-file.ts';
import { StorageDamagedError } from '../../../src/consensus/storage/storage.ts';
import type { Lives } from './lives.ts';
import { append, entries, entry, founders, hardState, snapshotAt, staged } from './samples.ts';

type Contents = Map<string, Buffer>;

const log = 'log/00000001.log';
const snapshot = 'snapshots/4-1.snapshot';

function file(contents: Contents, path: string): Buffer {
  const bytes = contents.get(path);
  if (!bytes) throw new Error(`there is no ${path}`);
  return bytes;
}

function flip(contents: Contents, path: string, at: number): void {
  const bytes = file(contents, path);
  bytes[at] = (bytes[at] ?? 0) ^ 1;
}

/** Each write takes one sector. */
const sector = (contents: Contents, number: number) =>
  file(contents, log).subarray(number * sectorBytes, (number + 1) * sectorBytes);

function swapSectors(contents: Contents, one: number, other: number): void {
  const before = Buffer.from(sector(contents, one));
  sector(contents, one).set(sector(contents, other));
  sector(contents, other).set(before);
}

export function describeDamage(lives: () => Lives): void {
  async function refused(change: (contents: Contents) => void): Promise<string> {
    const outcome = await lives()
      .reopenAltered(change)
      .catch((error: unknown) => error);
    expect(outcome).toBeInstanceOf(StorageDamagedError);
    return (outcome as Error).message;
  }

  describe('damage in what is stored', () => {
    it.each<[what: string, named: string, change: (contents: Contents) => void]>([
      ['an altered header of a write', `${log} is damaged at byte 1024, after entry 4`, (c) => flip(c, log, 1_030)],
      ['an altered entry', `${log} is damaged at byte 1024, after entry 4`, (c) => flip(c, log, 1_100)],
      ['an altered first write', `${log} is damaged at byte 0, after entry 0`, (c) => flip(c, log, 70)],
      ['an erased write', 'write 3 is missing before byte 1536', (c) => sector(c, 2).fill(0)],
      ['swapped writes', 'write 3 is missing before byte 1024', (c) => swapSectors(c, 2, 3)],
      ['a repeated write', 'write 5 is missing before byte 2048', (c) => sector(c, 4).set(sector(c, 3))],
      ['an altered last write', 'it ends with write 3 at byte 1536', (c) => flip(c, log, 1_600)],
      ['an erased last write', 'write 4 was completed', (c) => sector(c, 3).fill(0)],
      ['an erased log', 'write 4 was completed', (c) => file(c, log).fill(0)],
      ['a log cut short', `${log} is cut short: it has 1000 bytes`, (c) => c.set(log, file(c, log).subarray(0, 1_000))],
      ['a missing log', 'there is no file in the folder log', (c) => c.delete(log)],
      ['an altered member.json', 'member.json fails its checksum', (c) => flip(c, 'member.json', 40)],
      ['a missing member.json', 'the file member.json is missing', (c) => c.delete('member.json')],
      ['the log of another member', 'write 4 was completed', ofAnotherMember],
      ['an altered snapshot', `${snapshot} is damaged between byte 0 and byte `, (c) => flip(c, snapshot, 100)],
      [
        'a snapshot cut short',
        `${snapshot} is damaged between byte`,
        (c) => c.set(snapshot, file(c, snapshot).subarray(0, -1)),
      ],
      [
        'a renamed snapshot',
        'does not contain the snapshot',
        (c) => c.set('snapshots/5-1.snapshot', file(c, snapshot)),
      ],
    ])('%s is found and named', async (_, named, change) => {
      const { storage } = await lives().begin();
      await storage.found(founders);
      await storage.write(append(hardState(1, 'a', 0), ...entries(1, 4)));
      await storage.write(append(null, ...entries(5, 7)));
      await storage.write(append(hardState(1, 'a', 8), ...entries(8, 10)));
      await storage.commitSnapshot(await staged(storage, snapshotAt(4), 'four'), 2);
      expect(await refused(change)).toContain(named);
    });

    it.each([
      ['the snapshot', 'entries 1 to 23 are missing from the log', 'snapshots/30-1.snapshot'],
      ['a file at the beginning of the log', 'entries 1 to 31 are missing from the log', 'log/00000004.log'],
      ['a file in the middle of the log', 'write 33 is missing before byte 0 of log/00000006.log', 'log/00000005.log'],
      ['the last file of the log', 'write 41 was completed', 'log/00000006.log'],
    ])('a missing file is found: %s', async (_, named, path) => {
      const { storage } = await lives().begin();
      for (let index = 1; index <= 40; index++) await storage.write(append(hardState(1, 'a', index - 1), entry(index)));
      await storage.commitSnapshot(await staged(storage, snapshotAt(30), 'at 30'), 25);
      expect(await refused((contents) => contents.delete(path))).toContain(named);
    });

    it.each([
      ['the log', 'log/00000004.log'],
      ['the number of its last write', 'log/acknowledged'],
    ])('a directory of which only %s is left is not taken for a new one', async (_, path) => {
      const { storage } = await lives().begin();
      for (let index = 1; index <= 40; index++) await storage.write(append(hardState(1, 'a', index - 1), entry(index)));
      await storage.commitSnapshot(await staged(storage, snapshotAt(30), 'at 30'), 25);
      const message = await refused((contents) => {
        for (const each of contents.keys()) if (each !== path) contents.delete(each);
      });
      expect(message).toContain('the file member.json is missing');
    });

    it('a log of which only the file for the next writes is left is not taken for an empty one', async () => {
      const { storage } = await lives().begin();
      for (let index = 1; index <= 5; index++) await storage.write(append(hardState(1, 'a', index - 1), entry(index)));
      const message = await refused((contents) => {
        expect(file(contents, 'log/00000002.log').every((byte) => byte === 0)).toBe(true);
        for (const path of [log, 'log/acknowledged']) contents.delete(path);
      });
      expect(message).toContain(`${log} is missing, and the log has no complete write`);
    });

    it('an older log beside the newest snapshot is found', async () => {
      const { storage } = await lives().begin();
      await storage.write(append(hardState(1), ...entries(1, 4)));
      let older: Contents = new Map();
      const life = await lives().reopenAltered((contents) => {
        older = new Map([...contents].map(([path, bytes]) => [path, Buffer.from(bytes)]));
      });
      await life.storage.write(append(null, ...entries(5, 7)));
      await life.storage.commitSnapshot(await staged(life.storage, snapshotAt(6), 'six'), 2);
      const message = await refused((contents) => {
        for (const path of [log, 'log/acknowledged']) contents.set(path, file(older, path));
      });
      expect(message).toContain('the log ends at entry 4, but this member took a snapshot at entry 6');
    });

    it('an altered last write is found when only a start has confirmed it', async () => {
      const { storage } = await lives().begin();
      await storage.write(append(hardState(1), entry(1)));
      // A power failure can take what was noted of the write.
      await lives().reopenAltered((contents) => contents.delete('log/acknowledged'));
      expect(await refused((contents) => flip(contents, log, 530))).toContain('write 2 was completed');
    });

    it('an entry of an unknown kind is found although every checksum is right', async () => {
      const { storage } = await lives().begin();
      await storage.write(append(hardState(1), entry(1), entry(2, 1, 'x', 'later' as EntryKind)));
      expect(await refused(() => {})).toContain('in the log, entry 2 is of a kind that this version does not know');
    });

    it('the refusal reports the place and the fix, and comes again at the next start', async () => {
      const { storage, files } = await lives().begin();
      await storage.write(append(hardState(1), ...entries(1, 3)));
      const message = await refused((contents) => flip(contents, log, 100));
      expect(message).toContain(`The data in ${files.place} is damaged or out of date: ${log} is damaged at byte 0`);
      expect(message).toContain('put the newer one back and start this member');
      expect(message).toContain('restore a backup, the directory of a remaining member');
      expect(message).toContain('stop all members, empty all their data directories, and start all members');
      expect(message).toContain('Keep the files cluster-secret, auth-token, options.json and invitation.sha256');
      expect(await refused(() => {})).toBe(message);
    });

    it('a chunk that is damaged while the member runs is refused when it is read', async () => {
      const { storage, files } = await lives().begin();
      await storage.write(append(hardState(1, 'a', 8), ...entries(1, 10)));
      await storage.commitSnapshot(await staged(storage, snapshotAt(4), 'four'), 2);
      const damaged = await files.open(snapshot);
      await damaged.write(Uint8Array.of(0), 100);
      await damaged.close();
      const reader = storage.openSnapshot();
      await expect(reader?.chunk(0)).rejects.toThrow(StorageDamagedError);
      expect(Buffer.from((await reader?.chunk(1)) ?? []).toString()).toContain('four 1;');
      reader?.close();
    });

    it.each([
      ['a later', format + 1, 'was written by a newer version of this program'],
      ['an earlier', format - 1, 'was written by an older version of this program'],
    ])('data of %s format is refused as such, and not as damage', async (_, other, named) => {
      await lives().begin();
      const message = await refused((contents) => {
        contents.set('member.json', encodeMember(decodeMember(file(contents, 'member.json')), other));
      });
      expect(message).toContain(named);
      expect(message).toContain(`it has format ${other}`);
      expect(message).not.toContain('damaged');
    });

    it('data that an earlier version stored in LevelDB is refused as such', async () => {
      await lives().next().storage.open();
      const message = await refused((contents) => contents.set('CURRENT', Buffer.from('MANIFEST-000002\n')));
      expect(message).toContain('was written by an older version of this program');
      expect(message).toContain('Start that version again');
    });
  });
}

/** Simulates that the files of another member were copied over those of this member, except `member.json`. */
function ofAnotherMember(contents: Contents): void {
  const member = decodeMember(file(contents, 'member.json'));
  const identity = { ...member.identity, incarnation: 'another' };
  contents.set('member.json', encodeMember({ ...member, identity }));
}
