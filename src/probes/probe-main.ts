import type { Jobs, Outcome } from './probe-process.ts';
import { Prober } from './prober.ts';

/** The program that `ProbeProcess` starts. Its arguments are the networks of `check-allow`. */

/** Results wait for others this long, so that they wake the member less often. */
const gatherMs = 100;

const prober = new Prober(process.argv.slice(2));
const outcomes: Outcome[] = [];

function send(): void {
  if (outcomes.length > 0) process.send?.(outcomes.splice(0), () => {});
}

process.title = 'chora-manifest probes';
process.on('message', ({ avoided, jobs }: Jobs) => {
  prober.avoid(avoided);
  for (const [id, task, check, registrant] of jobs) {
    void prober[task](check, registrant).then((value) => {
      const isFirst = outcomes.push([id, value]) === 1;
      // A registration waits for its verdict.
      if (task === 'vet') setImmediate(send);
      else if (isFirst) setTimeout(send, gatherMs);
    });
  }
});
process.on('disconnect', () => process.exit());
// A terminal and systemd signal all processes of a member. This one ends with the member.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {});
