// Loaded into a member. Reports its memory on SIGUSR2: the peaks since the last report, and what a garbage collection leaves.
let heap = 0;
let rss = 0;

function sample() {
  const usage = process.memoryUsage();
  heap = Math.max(heap, usage.heapUsed);
  rss = Math.max(rss, usage.rss);
}

setInterval(sample, 20).unref();

process.on('SIGUSR2', () => {
  sample();
  globalThis.gc();
  console.error(`memory ${heap} ${process.memoryUsage().heapUsed} ${rss}`);
  heap = 0;
  rss = 0;
});
