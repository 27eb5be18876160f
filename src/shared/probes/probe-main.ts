import { keepDebuggerClosed } from '../base/runtime/no-debugger.ts';
import { type Jobs, type ProbeOutcome, signOfLifeMs } from './probe-messages.ts';
import { Prober } from './prober.ts';

/** This file is the program that `ProbeProcess` starts. Its argument has the networks of the target rule, in JSON. */

keepDebuggerClosed();

/** The process gathers results for this long and sends them together, so that it wakes the member less often. */
const gatherMs = 100;

const { allowed, only }: Record<'allowed' | 'only', readonly string[]> = JSON.parse(process.argv[2] ?? '');
const prober = new Prober(allowed, undefined, only);
const outcomes: ProbeOutcome[] = [];
let jobsInProgress = 0;

function send(): void {
  process.send?.(outcomes.splice(0), () => {});
}

process.title = 'chora-manifest probes';
process.on('message', ({ avoided, jobs }: Jobs) => {
  prober.avoid(avoided);
  jobsInProgress += jobs.length;
  for (const [id, task, check, registrant] of jobs) {
    void prober[task](check, registrant).then((value) => {
      jobsInProgress--;
      const isFirst = outcomes.push([id, value]) === 1;
      // A verdict is sent at once, because a registration waits for it.
      if (task === 'vet') setImmediate(() => outcomes.length > 0 && send());
      else if (isFirst) setTimeout(send, gatherMs);
    });
  }
});
setInterval(() => jobsInProgress > 0 && send(), signOfLifeMs);
process.on('disconnect', () => process.exit());
// The member can have ended while this process was loading its modules. The event has then passed.
if (!process.connected) process.exit();
// A terminal and systemd send their signal to all processes of a member. This process ignores it, and ends with the member.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => {});
