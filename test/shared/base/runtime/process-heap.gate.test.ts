import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { oldSpaceBytes } from '../../../../src/shared/base/runtime/process-heap.ts';

const mebibyte = 2 ** 20;

// The limits are those that V8 reported with this memory and these options.
// Each limit is what Node.js 26 reports on a machine with that much memory.
test.each([
  { memory: 128, options: '', limit: 262, old: 256 },
  { memory: 512, options: '', limit: 268, old: 256 },
  { memory: 1_100, options: '', limit: 598, old: 550 },
  { memory: 3_072, options: '', limit: 1_632, old: 1_536 },
  { memory: 8_192, options: '', limit: 2_144, old: 2_048 },
  { memory: 16_384, options: '', limit: 4_192, old: 4_096 },
  { memory: 256, options: '--max-old-space-size=128', limit: 134, old: 128 },
  { memory: 1_024, options: '--max_old_space_size=768', limit: 792, old: 768 },
  { memory: 16_384, options: '--max-old-space-size=100', limit: 196, old: 100 },
  { memory: 512, options: '--max-old-space-size=0', limit: 268, old: 256 },
  { memory: 1_024, options: '--max-old-space-size-percentage=75', limit: 792, old: 768 },
  { memory: 512, options: '--max-semi-space-size=128', limit: 640, old: 256 },
])('finds $old MiB of old space with $memory MiB $options', ({ memory, options, limit, old }) => {
  expect(oldSpaceBytes(limit * mebibyte, memory * mebibyte, options)).toBe(old * mebibyte);
});

test('assumes five sixths of a limit that no option explains', () => {
  expect(oldSpaceBytes(120 * mebibyte, 512 * mebibyte, '--max-old-space-size=4096')).toBe(100 * mebibyte);
});

test('prefers the flag to NODE_OPTIONS, as Node.js does', () => {
  const program =
    "import { heapLimitBytes } from './src/shared/base/runtime/process-heap.ts'; console.log(heapLimitBytes)";
  const flags = ['--max-old-space-size=128', '--max-semi-space-size=32', '--input-type=module'];
  const output = execFileSync(process.execPath, [...flags, '-e', program], {
    env: { ...process.env, NODE_OPTIONS: '--max-old-space-size=200' },
  });
  expect(Number(output)).toBe((128 + 48) * mebibyte);
});

test.each([
  { tuning: '', isYoung: false },
  { tuning: 'tuneHeapForServing()', isYoung: true },
])('after many requests had to wait, a new request is young: $isYoung with $tuning', ({ tuning, isYoung }) => {
  const program = `import { tuneHeapForServing } from './src/shared/base/runtime/process-heap.ts';
    ${tuning};
    const request = (n) => ({ n });
    const waiting = [];
    let young = 0;
    for (let n = 0; n < 3e6; n++) {
      waiting.push(request(n));
      // Each request is examined at once, because a later collection can make it old.
      if (%InYoungGeneration(waiting[n])) young++;
    }
    console.log(String(young > 0.99 * waiting.length));`;
  const flags = ['--allow-natives-syntax', '--max-semi-space-size=1', '--no-concurrent-recompilation'];
  const loader = ['--input-type=module'];
  expect(execFileSync(process.execPath, [...flags, ...loader, '-e', program], { encoding: 'utf8' })).toBe(
    `${isYoung}\n`,
  );
});
