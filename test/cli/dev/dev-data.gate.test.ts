import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { prepareData } from '../../../src/cli/dev/dev-data.ts';
import { type PlannedMember, planCluster } from '../../../src/cli/dev/dev-plan.ts';
import { DiskFiles } from '../../../src/consensus/storage/files.ts';

let directory = '';

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-dev-'));
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

/** Prepares the directory as if a cluster had run in it. */
async function runBefore(memberCount: number): Promise<readonly PlannedMember[]> {
  const plan = planCluster(memberCount, 8500, directory);
  await prepareData(directory, plan, false);
  for (const { dataDirectory, logFile } of plan) {
    mkdirSync(dataDirectory);
    writeFileSync(join(dataDirectory, 'CURRENT'), 'data');
    writeFileSync(logFile, 'log');
  }
  return plan;
}

describe('the data of a cluster on this machine', () => {
  it('is kept from one run to the next', async () => {
    const plan = await runBefore(3);
    await prepareData(directory, plan, false);
    for (const { dataDirectory } of plan) expect(existsSync(join(dataDirectory, 'CURRENT'))).toBe(true);
  });

  it('is made with its directories where there was nothing', async () => {
    const nested = join(directory, 'a', 'b');
    await prepareData(nested, planCluster(1, 8500, nested), false);
    expect(readdirSync(nested)).toEqual(['cluster-secret', 'cluster.json']);
  });

  it('is refused to a cluster of another size: its membership is in it', async () => {
    await runBefore(3);
    await expect(prepareData(directory, planCluster(5, 8500, directory), false)).rejects.toThrow(
      expect.objectContaining({ message: expect.stringContaining('a cluster of 3, not 5'), exitCode: 2 }),
    );
  });

  it('is refused if another version wrote it, instead of starting members that fail again and again', async () => {
    const plan = await runBefore(3);
    writeFileSync(join(directory, 'cluster.json'), JSON.stringify({ members: 3, process: 1 }));
    await expect(prepareData(directory, plan, false)).rejects.toThrow(
      expect.objectContaining({ message: expect.stringContaining('another version'), exitCode: 1 }),
    );
    await prepareData(directory, plan, true);
  });

  it('is kept if it has format 5, which the members migrate', async () => {
    const plan = await runBefore(3);
    writeFileSync(join(directory, 'cluster.json'), '{"members":3}\n');
    await prepareData(directory, plan, false);
    for (const { dataDirectory } of plan) expect(existsSync(join(dataDirectory, 'CURRENT'))).toBe(true);
  });

  it('may move to other ports', async () => {
    await runBefore(3);
    await prepareData(directory, planCluster(3, 9500, directory), false);
  });

  it('is forgotten when it is to be fresh, of whatever size, and nothing else that is there', async () => {
    await runBefore(7);
    writeFileSync(join(directory, 'thesis.tex'), 'years of work');
    mkdirSync(join(directory, 'node-modules'));
    await prepareData(directory, planCluster(3, 8500, directory), true);
    expect(readdirSync(directory).sort()).toEqual(['cluster-secret', 'cluster.json', 'node-modules', 'thesis.tex']);
    await prepareData(directory, planCluster(3, 8500, directory), false);
  });

  it('is neither used nor deleted while another cluster runs with it', async () => {
    const [member] = await runBefore(1);
    const data = new DiskFiles(member?.dataDirectory ?? '');
    await data.lock([]);
    for (const fresh of [false, true]) {
      await expect(prepareData(directory, planCluster(3, 9500, directory), fresh)).rejects.toThrow(
        expect.objectContaining({
          message: `another cluster (process ${process.pid}) uses the data in ${directory}`,
          hint: expect.stringContaining('--data'),
          exitCode: 1,
        }),
      );
    }
    expect(readdirSync(data.place)).toContain('CURRENT');
    await data.unlock();
    await prepareData(directory, planCluster(3, 9500, directory), true);
  });

  it('is refused where no directory can be made', async () => {
    writeFileSync(join(directory, 'file'), '');
    const beneath = join(directory, 'file', 'data');
    await expect(prepareData(beneath, planCluster(1, 8500, beneath), false)).rejects.toThrow(
      expect.objectContaining({ name: 'CommandError', hint: expect.stringContaining('--data') }),
    );
  });

  it('counts as of unknown size where the note of its size cannot be read', async () => {
    writeFileSync(join(directory, 'cluster.json'), 'not json');
    await prepareData(directory, planCluster(3, 8500, directory), false);
  });
});
