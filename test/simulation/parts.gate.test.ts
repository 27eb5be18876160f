import { describe, expect, test } from 'vitest';
import type { DataFile } from '../../src/consensus/storage/files.ts';
import { sectorBytes } from '../../src/consensus/storage/frame.ts';
import { SimulatedDisk } from './disk.ts';
import { EventQueue } from './event-queue.ts';
import { SimulatedProcess } from './process.ts';
import { SimulatedRandom } from './random.ts';
import { ServingTime } from './serving-time.ts';
import { SimulatedWorld } from './world.ts';

const nothing = () => {};

function processIn(world: SimulatedWorld, rate = 1): SimulatedProcess {
  return new SimulatedProcess('a', world, { rate, wallOffsetMs: 0, turnMs: 0.02 }, () => 0, nothing);
}

describe('the event queue', () => {
  test('gives events by time, and those of one moment in the order in which they came', () => {
    const queue = new EventQueue();
    const random = new SimulatedRandom('queue');
    const times = Array.from({ length: 500 }, () => random.integer(50));
    for (const atMs of times) queue.add(atMs, nothing);
    const taken = times.map(() => queue.takeNext());
    const expected = [...taken].sort((left, right) => {
      return (left?.atMs ?? 0) - (right?.atMs ?? 0) || (left?.order ?? 0) - (right?.order ?? 0);
    });
    expect(taken).toEqual(expected);
    expect(queue.takeNext()).toBeNull();
  });
});

describe('the world', () => {
  test('does everything that promises lead to before the next event', async () => {
    const world = new SimulatedWorld(null);
    const order: string[] = [];
    world.after(1, () => {
      order.push('first');
      void (async () => {
        for (let step = 0; step < 100; step++) await Promise.resolve();
        order.push('what follows from it');
      })();
    });
    world.after(1, () => order.push('second'));
    await world.runUntil(10, nothing);
    expect(order).toEqual(['first', 'what follows from it', 'second']);
    expect(world.nowMs).toBe(10);
  });
});

describe('a process', () => {
  test('receives the messages from its pause when it resumes, and none once it is dead', async () => {
    const world = new SimulatedWorld(null);
    const process = processIn(world);
    const heard: string[] = [];
    process.pause();
    process.run(() => heard.push('while paused'));
    await world.runUntil(1, nothing);
    expect(heard).toEqual([]);
    process.resume();
    await world.runUntil(2, nothing);
    process.kill();
    process.run(() => heard.push('while dead'));
    await world.runUntil(3, nothing);
    expect(heard).toEqual(['while paused']);
  });

  test('dies between two actions on request', () => {
    const process = processIn(new SimulatedWorld(null));
    process.killAfterActs(2);
    expect([process.act(), process.act(), process.act()]).toEqual([true, true, false]);
    expect(process.isAlive).toBe(false);
  });

  test('has a clock of its own rate, for reading and for waiting', async () => {
    const world = new SimulatedWorld(null);
    const { clock } = processIn(world, 2);
    const began = clock.monotonicMs();
    let firedAtMs = 0;
    clock.after(100, () => {
      firedAtMs = world.nowMs;
    });
    await world.runUntil(200, nothing);
    expect(clock.monotonicMs() - began).toBe(400);
    expect(firedAtMs).toBe(50);
  });
});

describe('a disk', () => {
  const content = Buffer.alloc(4 * sectorBytes, 1);

  async function synced(world: SimulatedWorld, disk: SimulatedDisk): Promise<DataFile> {
    const files = disk.files(processIn(world));
    const created = files.create('file.new', content.length);
    await world.runUntil(world.nowMs + 10, nothing);
    const file = await created;
    const written = file.write(content, 0).then(() => files.rename('file.new', 'file'));
    await world.runUntil(world.nowMs + 10, nothing);
    await written;
    return file;
  }

  test('keeps what was synced, and any sectors of a write in progress when its process died', async () => {
    const outcomes = new Set<string>();
    for (let seed = 0; seed < 60; seed++) {
      const world = new SimulatedWorld(null);
      const disk = new SimulatedDisk(world, new SimulatedRandom(`disk ${seed}`));
      const file = await synced(world, disk);
      void file.write(Buffer.alloc(2 * sectorBytes, 2), sectorBytes);
      disk.crash();
      const bytes = disk.copy().get('file') ?? Buffer.alloc(0);
      outcomes.add([0, 1, 2, 3].map((sector) => bytes[sector * sectorBytes]).join(''));
    }
    expect(outcomes).toEqual(new Set(['1111', '1121', '1211', '1221']));
  });

  test('answers a write that hung when it works again, and not before', async () => {
    const world = new SimulatedWorld(null);
    const disk = new SimulatedDisk(world, new SimulatedRandom('hang'));
    const file = await synced(world, disk);
    let written = false;
    disk.condition.hangs = true;
    void file.write(content, 0).then(() => {
      written = true;
    });
    await world.runUntil(1_000, nothing);
    expect(written).toBe(false);
    disk.endHang();
    await world.runUntil(2_000, nothing);
    expect(written).toBe(true);
  });

  test('gives back what it held when a flipped bit or an emptied directory is undone', async () => {
    const world = new SimulatedWorld(null);
    const disk = new SimulatedDisk(world, new SimulatedRandom('bits'));
    await synced(world, disk);
    expect(disk.flipBit()).toMatch(/^file at byte \d+$/);
    expect(disk.copy().get('file')?.equals(content)).toBe(false);
    disk.empty();
    expect(disk.copy().size).toBe(0);
    disk.restore();
    expect(disk.copy().get('file')?.equals(content)).toBe(true);
  });
});

test('serving time passes while at least one leader serves', () => {
  let nowMs = 0;
  const serving = new ServingTime(() => nowMs);
  serving.set('a', true);
  nowMs = 10;
  serving.set('b', true);
  serving.set('a', false);
  nowMs = 30;
  serving.set('b', false);
  nowMs = 100;
  expect(serving.totalMs).toBe(30);
  expect(serving.lastServedMs).toBe(30);
  expect(serving.begun).toBe(2);
});
