import { fuzz } from '../test/server/http2/fuzz.ts';

/** Sends random frames to the HTTP/2 server: `node scripts/fuzz-http2.ts MILLIONS [SEED]`. */
const framesPerSeed = 100_000;
const millions = Number(process.argv[2] ?? 1);
const firstSeed = Number(process.argv[3] ?? 1);
const startMs = performance.now();

for (let seed = firstSeed; seed < firstSeed + millions * 10; seed++) {
  try {
    fuzz(seed, framesPerSeed);
  } catch (error) {
    console.error(`seed ${seed} fails:`, error);
    process.exit(1);
  }
}
const megabytes = Math.round(process.memoryUsage().rss / 2 ** 20);
console.log(`${millions} million frames in ${Math.round((performance.now() - startMs) / 1_000)} s, ${megabytes} MiB`);
