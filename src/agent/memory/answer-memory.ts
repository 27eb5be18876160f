import type { Facilities } from '../../client/calls/facilities.ts';
import { dnsQueryPath, environmentHeader } from '../../shared/listeners/agent-protocol.ts';
import type { ClientPartition } from '../../shared/model/client-partition.ts';
import type { AgentLog } from '../agent-log.ts';
import { isResponse } from '../forward/dns-messages.ts';
import { largeBytes } from '../forward/limits.ts';
import type { MemberConnection, Reply } from '../forward/member-connection.ts';
import { copyOf, type SavedAnswer } from './answer-file.ts';
import { AwaitedParts } from './awaited-parts.ts';
import { fromMemory, type Recalled } from './http-answers.ts';
import { askAgainIfKnown, readerAt } from './known-service.ts';
import { mayHaveLostProduction } from './lost-production.ts';
import { withoutLeader } from './no-leader.ts';
import { type Answer, isEmpty, type Question, savedQuestionOf, withOldResult } from './questions.ts';

const mebibyte = 1024 * 1024;
const hourMs = 3_600_000;

export const memoryLimits = {
  answers: 2_000,
  /** Large answers have their own room, so that a few of them cannot displace all others. */
  bytes: { small: 8 * mebibyte, large: 32 * mebibyte },
  /** This is enough for 5,000 instances of 3 KiB each. */
  answerBytes: 16 * mebibyte,
  /** An answer is used for this long after a member gave it. */
  useMs: 24 * hourMs,
  /** A question is forgotten if no program has asked it for this long. */
  keepMs: 7 * 24 * hourMs,
  refreshMs: 60_000,
  /**
   * For this time after the cluster has got a new identity, an empty result does not replace a remembered one, unless the
   * cluster knows the service.
   */
  newClusterMs: 5 * 60_000,
};

/** The headers that are remembered with a body. */
const keptHeaders = [
  'content-type',
  environmentHeader,
  'x-consul-index',
  'x-consul-lastcontact',
  'x-consul-results-filtered-by-acls',
  'x-manifest-copy-age-ms',
  'x-manifest-cursor',
  'x-manifest-filtered',
  'x-manifest-index',
  'x-manifest-staleness-ms',
  'x-manifest-visibility',
  'x-total-count',
  'link',
];

/** The estimated memory of an entry besides its key and its body. */
const bytesPerEntry = 512;

interface Entry extends SavedAnswer {
  /** It is `null` after a restart until a program has asked the question again with its token. */
  question: Question | null;
  readonly isEmpty: boolean;
  /** Whether the answer has silent instances from before a client partition. */
  readonly isAwaiting: boolean;
  /** When a member last gave the whole answer. This time and the next one are on the monotonic clock. */
  readonly confirmedAtMs: number;
  refreshAtMs: number;
}

type MemberReply = Reply & { readonly member: Pick<MemberConnection, 'identity' | 'send'> };

/** The last answer to each question, for the time in which no member gives one. */
export class AnswerMemory {
  readonly #facilities: Facilities;
  readonly #wallMs: () => number;
  readonly #log: Pick<AgentLog, 'warn'>;
  readonly #defaultToken: () => string | undefined;
  readonly #awaited: AwaitedParts;
  /** The entries in the order in which they were last asked for. */
  readonly #entries = new Map<string, Entry>();
  readonly #bytes = { small: 0, large: 0 };
  /** When each warning about a limit was last logged. */
  readonly #warnedAtMs = new Map<string, number>();
  /** The identity that a member has last reported, and when the agent first saw it. */
  #cluster: { readonly identity: string; readonly sinceMs: number } | null = null;
  /** Whether the log says that the current outage is bridged with remembered answers. */
  #isOutageLogged = false;
  /** The identity of the last new cluster whose empty results the log says are held back. */
  #loggedIdentity: string | undefined;
  /** What has happened since the last call of `toSave`. */
  unsaved: 'nothing' | 'answers' | 'questions' = 'nothing';

  constructor(
    facilities: Facilities,
    wallMs: () => number,
    log: Pick<AgentLog, 'warn'>,
    defaultToken: () => string | undefined,
    latestCut: () => ClientPartition | null,
  ) {
    this.#awaited = new AwaitedParts(facilities, wallMs, latestCut);
    this.#facilities = facilities;
    this.#wallMs = wallMs;
    this.#log = log;
    this.#defaultToken = defaultToken;
  }

  restore(answers: readonly SavedAnswer[]): void {
    for (const saved of answers) {
      const target = saved.key.slice(saved.key.indexOf(' ') + 1);
      const refreshAtMs = this.#facilities.monotonicMs() + memoryLimits.refreshMs * this.#facilities.random();
      const question = savedQuestionOf(saved.key);
      const times = { refreshAtMs, confirmedAtMs: Number.NEGATIVE_INFINITY };
      if (!this.#entries.has(saved.key))
        this.#put({ ...saved, question, isEmpty: isEmpty(target, saved), isAwaiting: false, ...times });
    }
  }

  toSave(): readonly SavedAnswer[] {
    this.unsaved = 'nothing';
    return [...this.#entries.values()];
  }

  /** Notes that a program asks the question, and returns its answer if that is young enough. */
  recall(question: Question): Recalled | undefined {
    const entry = this.#entries.get(question.key);
    if (!entry) return undefined;
    this.#entries.delete(entry.key);
    this.#entries.set(entry.key, entry);
    entry.askedAtMs = this.#wallMs();
    entry.question = question;
    return this.#usable(entry);
  }

  /** Recalls the answer for a caller whom no member has served, and logs the first such answer of an outage. */
  recallInOutage(question: Question): Recalled | undefined {
    const recalled = this.recall(question);
    if (!recalled) return undefined;
    if (!this.#isOutageLogged) {
      this.#isOutageLogged = true;
      this.#log.warn({}, 'no member can serve lookups, so the agent serves remembered answers');
    }
    const shown = withoutLeader(recalled);
    return { ...shown, hidesLeader: shown !== recalled };
  }

  /** Whether the last answer to the question has silent instances from before a client partition. */
  isAwaiting({ key }: Question): boolean {
    return this.#entries.get(key)?.isAwaiting ?? false;
  }

  #usable(entry: Entry): Recalled | undefined {
    const { status, headers, body, answeredAtMs } = entry;
    const ageMs = Math.max(0, this.#wallMs() - answeredAtMs);
    return ageMs <= memoryLimits.useMs ? { status, headers, body, ageMs } : undefined;
  }

  /**
   * Remembers a member's response.
   * @returns the response for the caller, which differs from the member's only while a new cluster is still empty, or
   *   while the agent waits for silent instances after a client partition
   */
  learn(question: Question, reply: MemberReply): Promise<Reply> {
    this.#isOutageLogged = false;
    return this.#learn(question, reply, false);
  }

  async #learn(question: Question, reply: MemberReply, isServiceKnown: boolean): Promise<Reply> {
    const { key, target } = question;
    const answer = answerIn(target, reply);
    if (!answer) {
      if (reply.rest && reply.body.length > largeBytes) this.#warnOfLimit(key, 'a response is too large to remember');
      // A caller that the members refuse must not get its old answers during the next outage.
      if (reply.rest || reply.status === 401 || reply.status === 403) this.#forget(key);
      return reply;
    }
    const old = this.#entries.get(key);
    const recalled = old?.identity && this.#usable(old);
    const isLost = !!recalled && mayHaveLostProduction(target, recalled, answer);
    const completed = recalled && withOldResult(target, answer, recalled, isLost);
    if (completed && !isServiceKnown) {
      if (await this.#isNewCluster(old, reply)) {
        const { member } = reply;
        const token = question.token ?? this.#defaultToken();
        const again = await askAgainIfKnown(
          { target, token },
          member,
          this.#facilities,
          memoryLimits.answerBytes,
          isLost,
        );
        if (again && answerIn(target, again)) return this.#learn(question, { ...again, member }, true);
        this.#logNewCluster();
        return fromMemory({ ...completed, body: withoutLeader(completed).body, ageMs: recalled.ageMs });
      }
      // Another response has replaced the entry during the wait, and that response is at least as new.
      if (this.#entries.get(key) !== old && !this.#awaited.cutSince(old.confirmedAtMs)) return reply;
    }
    const cut = old && !isServiceKnown && this.#usable(old) && this.#awaited.cutSince(old.confirmedAtMs);
    if (cut) return this.#learnAfterCut(cut, question, old, answer, reply);
    this.#remember(question, answer, reply, false);
    // All callers of an unchanged answer share one body.
    return { ...reply, body: this.#entries.get(key)?.body ?? reply.body };
  }

  async #learnAfterCut(
    cut: ClientPartition,
    question: Question,
    old: Entry,
    first: Answer,
    reply: MemberReply,
  ): Promise<Reply> {
    const { key, target, token = this.#defaultToken() } = question;
    const get = readerAt(reply.member, token, this.#facilities);
    let latest: Reply = reply;
    const askAgain = async () => {
      const again = await get(target, memoryLimits.answerBytes);
      const answer = again && answerIn(target, again);
      if (answer) latest = again;
      return answer;
    };
    const { answer, isAwaiting } = await this.#awaited.complete(cut, target, old, first, { token, get, askAgain });
    if (this.#entries.get(key) === old) this.#remember(question, answer, reply, isAwaiting);
    return isAwaiting ? fromMemory({ ...answer, ageMs: this.#facilities.monotonicMs() - cut.fromMs }) : latest;
  }

  #remember(question: Question, answer: Answer, reply: MemberReply, isAwaiting: boolean): void {
    const { key, target } = question;
    const old = this.#entries.get(key);
    const entry: Entry = {
      ...answer,
      body: old?.body.equals(answer.body) ? old.body : copyOf(answer.body),
      key,
      question,
      identity: this.#cluster?.identity ?? null,
      isEmpty: isEmpty(target, answer),
      isAwaiting,
      confirmedAtMs: old && isAwaiting ? old.confirmedAtMs : this.#facilities.monotonicMs(),
      answeredAtMs: this.#wallMs(),
      askedAtMs: old?.askedAtMs ?? this.#wallMs(),
      refreshAtMs: this.#nextRefreshMs(),
    };
    this.#put(entry);
    this.#changed(old?.isEmpty === entry.isEmpty ? 'answers' : 'questions');
    void reply.member.identity(false).then((identity) => {
      entry.identity = this.#see(identity) ?? entry.identity;
    });
  }

  async #isNewCluster(old: Entry, { member }: MemberReply): Promise<boolean> {
    const isKnownAsNew = this.#cluster !== null && this.#cluster.identity !== old.identity;
    const identity = this.#see(await member.identity(!isKnownAsNew));
    // A member that does not tell its identity may be founding a new cluster.
    if (identity === null) return this.#wallMs() - old.answeredAtMs < memoryLimits.newClusterMs;
    const sinceMs = this.#cluster?.sinceMs ?? 0;
    return identity !== old.identity && this.#facilities.monotonicMs() - sinceMs < memoryLimits.newClusterMs;
  }

  #logNewCluster(): void {
    const identity = this.#cluster?.identity ?? '';
    if (identity === this.#loggedIdentity) return;
    this.#loggedIdentity = identity;
    this.#log.warn(
      { minutes: memoryLimits.newClusterMs / 60_000 },
      'the cluster seems to have a new identity, so the agent serves remembered answers for the services that it lacks',
    );
  }

  #see(identity: string | null): string | null {
    if (identity !== null && identity !== this.#cluster?.identity) {
      this.#cluster = { identity, sinceMs: this.#facilities.monotonicMs() };
    }
    return identity;
  }

  /** Yields the questions that must be asked again, and forgets those that nobody asks any more. */
  *due(): Generator<Question> {
    for (const { key } of [...this.#entries.values()]) {
      const entry = this.#entries.get(key);
      if (!entry) continue;
      if (this.#wallMs() - entry.askedAtMs > memoryLimits.keepMs) this.#forget(key);
      else if (entry.question && entry.refreshAtMs <= this.#facilities.monotonicMs()) {
        entry.refreshAtMs = this.#nextRefreshMs();
        yield entry.question;
      }
    }
  }

  #nextRefreshMs(): number {
    return this.#facilities.monotonicMs() + memoryLimits.refreshMs * (0.75 + this.#facilities.random() / 2);
  }

  #put(entry: Entry): void {
    const old = this.#entries.get(entry.key);
    const room = roomOf(entry);
    if (old) this.#bytes[roomOf(old)] -= bytesOf(old);
    this.#bytes[room] += bytesOf(entry);
    this.#entries.set(entry.key, entry);
    while (this.#bytes[room] > memoryLimits.bytes[room]) this.#displace(room);
    if (this.#entries.size > memoryLimits.answers) this.#displace('small');
  }

  /** Empty answers go first, so that a program that asks for many unknown names displaces nothing useful. */
  #displace(room: Room): void {
    let chosen: Entry | undefined;
    for (const entry of this.#entries.values()) {
      if (roomOf(entry) === room && (!chosen || entry.isEmpty)) chosen = entry;
      if (chosen?.isEmpty) break;
    }
    if (!chosen) return;
    if (!chosen.isEmpty) this.#warnOfLimit(chosen.key, 'the memory of answers is full and has dropped a response');
    this.#forget(chosen.key);
  }

  #warnOfLimit(key: string, cause: string): void {
    const nowMs = this.#facilities.monotonicMs();
    if (nowMs - (this.#warnedAtMs.get(cause) ?? Number.NEGATIVE_INFINITY) < hourMs) return;
    this.#warnedAtMs.set(cause, nowMs);
    const [, path] = key.split(/[ ?]/);
    this.#log.warn(
      { path },
      `${cause}, so this read will fail during an outage; use a filter or DNS for large services`,
    );
  }

  #forget(key: string): void {
    const entry = this.#entries.get(key);
    if (!entry) return;
    this.#entries.delete(key);
    this.#bytes[roomOf(entry)] -= bytesOf(entry);
    this.#changed('questions');
  }

  #changed(what: 'answers' | 'questions'): void {
    if (this.unsaved !== 'questions') this.unsaved = what;
  }
}

type Room = keyof typeof memoryLimits.bytes;

function roomOf({ body }: Entry): Room {
  return body.length > largeBytes ? 'large' : 'small';
}

function bytesOf({ key, body }: Entry): number {
  return bytesPerEntry + 2 * key.length + body.length;
}

/** Returns `null` for a response that is no complete result. */
function answerIn(target: string, { status, headers, body, rest }: Reply): Answer | null {
  // Manifest's own API reports a service without instances with 404.
  const isResult = status === 200 || (status === 404 && String(body).includes('"service_not_found"'));
  if (rest || !isResult || (target.startsWith(dnsQueryPath) && !isResponse(body))) return null;
  const kept = keptHeaders.flatMap((name) => (headers[name] === undefined ? [] : [[name, String(headers[name])]]));
  return { status, headers: Object.fromEntries(kept), body };
}
