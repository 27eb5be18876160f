// The soak loads this file into each process. On SIGUSR2, it reports the memory that a garbage collection leaves.
process.on('SIGUSR2', () => {
  globalThis.gc();
  // V8 frees buffers in the background, and finishes that at the next collection.
  globalThis.gc();
  const { heapUsed, rss, external } = process.memoryUsage();
  console.error(`memory ${heapUsed} ${rss} ${external}`);
});

// A soak that was killed cannot stop its processes, so each of them ends when its parent is gone.
const parent = process.ppid;
setInterval(() => {
  if (process.ppid !== parent) process.kill(process.pid, 'SIGKILL');
}, 1_000).unref();
