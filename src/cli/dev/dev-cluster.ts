import { setTimeout as delay } from 'node:timers/promises';
import { restTransport } from '../../client/rest/rest-member.ts';
import { startedByDevFlag } from '../options/member-flags.ts';
import { DevJournal, type JournalLine, type StatusObservation, slowStartMs } from './dev-journal.ts';
import type { PlannedMember } from './dev-plan.ts';
import { type DevMember, DevProcess } from './dev-process.ts';

const checkEveryMs = 200;
const responseTimeoutMs = 1_500;

/** This time exceeds the default of a member's shutdown-grace-ms, so that members normally end by themselves. */
const stopGraceMs = 15_000;

/** Runs each member of a development cluster as a child process, and reports failures, restarts and elections. */
export class DevCluster {
  readonly members: readonly DevMember[];
  readonly #journal: DevJournal;
  readonly #report: (line: JournalLine) => void;
  readonly #onReady: (leader: DevMember | undefined) => void;
  readonly #watching = new AbortController();
  #announced = false;

  constructor(
    plan: readonly PlannedMember[],
    report: (line: JournalLine) => void,
    onReady: (leader: DevMember | undefined) => void,
  ) {
    this.#report = report;
    this.#onReady = onReady;
    this.#journal = new DevJournal(
      plan.map(({ id }) => id),
      performance.now(),
    );
    this.members = plan.map(
      (member) =>
        new DevProcess(
          { ...member, commandLine: ['serve', ...member.serveArguments, startedByDevFlag] },
          {
            ended: (id, how, restartMs) =>
              this.#note(this.#journal.ended(id, `${how}; restarting it in ${restartMs / 1_000} s`, performance.now())),
            startedAgain: (id, processId) => this.#journal.startedAgain(id, processId),
          },
        ),
    );
  }

  start(): void {
    for (const member of this.members) {
      member.start();
      void this.#watch(member);
    }
    void this.#reportSlowStart();
  }

  async stop(): Promise<void> {
    this.#watching.abort();
    await Promise.all(
      this.members.map(async (member) => {
        const forced = await member.stop(stopGraceMs);
        if (forced) this.#report({ kind: 'bad', text: `${member.plan.id} did not stop in time and was killed` });
      }),
    );
  }

  /** Kills the leader, so that the user can see the other members elect a new one. */
  killLeader(): void {
    const leader = this.members.find(({ plan }) => plan.id === this.#journal.leader);
    if (leader) leader.crash();
    else if (this.#journal.leader === null)
      this.#report({ kind: 'plain', text: 'there is no leader to kill at the moment' });
    else this.#report({ kind: 'plain', text: `the leader ${this.#journal.leader} was not started here` });
  }

  /** Kills all members with SIGKILL, and does not restart them. */
  kill(): void {
    for (const member of this.members) member.kill();
  }

  async #watch(member: DevMember): Promise<void> {
    const { signal } = this.#watching;
    while (!signal.aborted) {
      if (member.isRunning) {
        const observation = await observe(member.plan, this.members);
        if (!signal.aborted) this.#note(this.#journal.observed(member.plan.id, observation, performance.now()));
      }
      await this.#pause(checkEveryMs);
    }
  }

  async #reportSlowStart(): Promise<void> {
    await this.#pause(slowStartMs);
    if (this.#watching.signal.aborted || this.#journal.ready) return;
    const logs = this.members.map(({ plan }) => plan.logFile).join(', ');
    this.#report({ kind: 'bad', text: `no leader yet; the logs may show why: ${logs}` });
  }

  /** The pause ends early when the cluster is stopped. */
  async #pause(durationMs: number): Promise<void> {
    await delay(durationMs, undefined, { signal: this.#watching.signal }).catch(() => undefined);
  }

  #note(lines: readonly JournalLine[]): void {
    for (const line of lines) this.#report(line);
    if (this.#announced || !this.#journal.ready) return;
    this.#announced = true;
    this.#onReady(this.members.find(({ plan }) => plan.id === this.#journal.leader));
  }
}

/**
 * Requests the status of a member. `serves` is true if a linearizable read succeeds there. The read is tried only at
 * the leader, or at its followers if `dev` did not start the leader.
 */
async function observe(
  { id, restPort, access }: PlannedMember,
  observed: readonly DevMember[],
): Promise<StatusObservation> {
  const member = restTransport.connect(`${access?.scheme ?? 'http'}://127.0.0.1:${restPort}`, access?.ca);
  const options = { timeoutMs: responseTimeoutMs, authToken: access?.adminToken };
  try {
    const status = await member.status(options);
    const hasInvitedLeader = status.leader !== null && !observed.some(({ plan }) => plan.id === status.leader);
    const serves =
      (status.leader === id || hasInvitedLeader) &&
      (await member.list({ limit: 1 }, options).then(
        () => true,
        () => false,
      ));
    return { type: 'answer', status, serves };
  } catch {
    return { type: 'silence' };
  }
}
