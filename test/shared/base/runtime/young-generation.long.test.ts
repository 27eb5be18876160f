import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

/**
 * Returns the size of a semi-space, in MiB, in a process whose requests survive some collections. It is the median,
 * because V8 exceeds the size during a full collection.
 */
function semiSpaceMiB(preparation: string, nodeOptions = '', requests = 40_000): number {
  const program = `import { getHeapSpaceStatistics } from 'node:v8';
    import { limitYoungGeneration, tuneHeapForServing } from './src/shared/base/runtime/process-heap.ts';
    tuneHeapForServing();
    ${preparation};
    const waiting = [];
    const sizes = [];
    for (let n = 0; n < ${requests}; n++) {
      waiting[n % 2_000] = new Array(1_000);
      if (n % 100 > 0) continue;
      await new Promise(setImmediate);
      const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === 'new_space');
      sizes.push(young.space_used_size + young.space_available_size);
    }
    console.log(String(sizes.sort((a, b) => a - b)[sizes.length / 2]));`;
  const flags = ['--input-type=module'];
  const env = { ...process.env, NODE_OPTIONS: nodeOptions };
  return Math.ceil(Number(execFileSync(process.execPath, [...flags, '-e', program], { env })) / 2 ** 20);
}

test('a small process keeps a young generation of the usual size', () => {
  expect(semiSpaceMiB('limitYoungGeneration()')).toBe(16);
});

test('the young generation grows to the size that the user has chosen', () => {
  expect(semiSpaceMiB('limitYoungGeneration()', '--max-semi-space-size=32')).toBe(32);
});

test('a process with a large state keeps a small young generation', () => {
  const load = 'globalThis.state = Array.from({ length: 3 }, () => new Array(12e6))';
  expect(semiSpaceMiB(`limitYoungGeneration(); ${load}`)).toBe(16);
});

test('a process under lasting load has the young generation that Node.js gives it', () => {
  expect(semiSpaceMiB('limitYoungGeneration()', '', 200_000)).toBe(semiSpaceMiB('', '', 200_000));
});
