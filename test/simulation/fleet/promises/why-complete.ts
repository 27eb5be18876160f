/** A part of promise 4: whatever another report says about a service, its instances or their nodes, `why` says too. */

import type { Capacity } from '../capacity.ts';
import type { Service } from '../day.ts';
import type { Fleet } from '../fleet.ts';
import { isAbout, type Reports } from '../reports.ts';
import { type Place, silences } from '../truth.ts';

type Words = string | Pick<RegExp, 'test'>;

/** Something that a report says, and the words that `why` must then have. */
interface Statement {
  readonly report: string;
  readonly text: string;
  readonly words: readonly Words[];
}

/** The entry of a service in the result of the tool `cluster_status`. */
interface ToolProblem {
  readonly service: string;
  readonly facts?: string;
  readonly failing_calls?: string;
  readonly shortage?: string;
  readonly advice_for_operator?: string;
}

const drained = /drain|maintenance/;

const wordsOfNodes: Readonly<Record<string, string | RegExp>> = {
  heartbeats: /heartbeat|fell silent|mass silence/,
  services: 'all its services fail',
};

/** Judges the answers of `why` on one service. */
export class WhyComplete {
  readonly #fleet: Fleet;
  readonly #service: Service;
  /** What `why` has omitted at the previous look. */
  #omitted: readonly string[] = [];
  /** What it has omitted at both previous looks. A third omission counts even if the state has changed during the look. */
  #repeated: readonly string[] = [];

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
  }

  /** The state can change between the two requests of one look, so an omission counts when a look without a change repeats it. */
  judge(capacity: Capacity, reports: Reports): void {
    const summary = plain(reports.why.summary);
    // Callers report at a fixed pace, so their reports can fall between the two requests of every look.
    const compared = reports.hasNewCalls ? keyOf : plain;
    const has = (words: Words) =>
      typeof words === 'string' ? compared(summary).includes(compared(words)) : words.test(summary);
    const before = reports.hasRaced ? this.#repeated : this.#omitted;
    const omitted: string[] = [];
    for (const { report, text, words } of this.#statementsIn(capacity, reports)) {
      const isSaid = words.every(has);
      if (!isSaid) omitted.push(keyOf(text));
      const message = `why omits for ${this.#service.label} what ${report} says: ${text}`;
      this.#fleet.story.expect('4-why-incomplete', isSaid || !before.includes(keyOf(text)), message);
    }
    this.#repeated = omitted.filter((text) => this.#omitted.includes(text));
    this.#omitted = omitted;
  }

  #statementsIn(capacity: Capacity, reports: Reports): Statement[] {
    const { row, lines } = reports;
    return [
      ...statementsOfRow(row),
      ...lines.flatMap((line) =>
        /^\S+ .*(has been|is) drained( for|\.| by| \()/.test(line) && !line.includes('serving')
          ? []
          : statementsOf('status', line),
      ),
      ...this.#ofOverview(capacity, reports),
      ...this.#ofHosts(capacity, reports),
      ...this.#ofTool(reports),
    ];
  }

  #ofOverview({ places }: Capacity, { overview }: Reports): Statement[] {
    const { name } = this.#service;
    const report = 'the overview';
    const { problems, drained_instances = [] } = overview;
    const own = problems.find(({ service }) => service === name);
    const placeOf = (id: string) => places.find(({ ids }) => ids.includes(id));
    const notes = [overview.service_notes, overview.vanished_services, overview.minimum_notes].flatMap(
      (all = []) => all,
    );
    const ids = [
      ...(own?.affected ?? []),
      ...(own?.verdict?.vacancies ?? []).flatMap(({ count, instance }) => (count === 1 && instance) || []),
    ];
    const called = problems.filter(({ verdict }) => verdict?.failing_calls?.callers.includes(name));
    const isListed = places.some(({ works, spells }) => works && [...spells].every(({ kind }) => kind === 'starting'));
    return [
      ...(own?.facts ?? []).flatMap(({ text }) => statementsOf(report, text)),
      ...notes.filter((note) => this.#isOwn(note)).flatMap(({ text }) => statementsOf(report, text)),
      ...ids.flatMap((id) => {
        const place = placeOf(id);
        return place ? { report, text: `${id} is affected`, words: [namesOf(place)] } : [];
      }),
      ...drained_instances.flatMap(({ id, label, reason = '' }) => {
        const place = placeOf(id);
        return place ? { report, text: `${label} is drained`, words: [namesOf(place), drained, reason] } : [];
      }),
      ...(isListed ? called : []).map(({ service }) => ({
        report,
        text: `calls to ${service} fail`,
        words: [new RegExp(`from [^.]*${name}[^.]* to (\\S+ instances? of )?${service}`)],
      })),
    ];
  }

  /** Only the truth says on which nodes the service runs. */
  #ofHosts({ places, serving, unreplaced }: Capacity, { overview }: Reports): Statement[] {
    const { name, label, isHosted } = this.#service;
    const report = 'the overview';
    const { node_problems = [], drained_nodes = [], drained_instances = [] } = overview;
    // An operator can ask for the drain of a process that has never registered, and of which the registry knows nothing.
    const isListed = (place: Place) =>
      drained_instances.some(({ id }) => place.ids.includes(id)) ||
      (drained_nodes.some(({ node }) => node === place.host) && !wasNeverHeard(place));
    const isDrained = (place: Place) => place.answers && place.has('drain') && isListed(place);
    const own = isHosted
      ? places.filter((each) => serving.includes(each) || unreplaced.includes(each) || isDrained(each))
      : [];
    const isOwn = ({ node }: { readonly node: string }) => own.some(({ host }) => host === node);
    // A silence does not say in which environment a service has fallen silent.
    const isAlone = !this.#fleet.day.services.some((each) => each.name === name && each.label !== label);
    return [
      ...node_problems.filter(isOwn).map(({ node, kind }) => ({
        report,
        text: `the node ${node} has the problem "${kind}"`,
        words: [nameOrMore(node), wordsOfNodes[kind] ?? kind],
      })),
      ...drained_nodes
        .filter(isOwn)
        .map(({ node }) => ({ report, text: `the node ${node} is drained`, words: [nameOrMore(node), drained] })),
      ...(overview.silences ?? [])
        .filter(({ services }) => isAlone && services.includes(name))
        .flatMap(({ text }) => statementsOf(report, text)),
    ];
  }

  #ofTool({ tool }: Reports): Statement[] {
    const { name } = this.#service;
    const own = (tool.problems as readonly ToolProblem[]).find(({ service }) => service === name);
    const notes = [tool.service_notes, tool.vanished_services, tool.minimum_notes].flat() as (string | undefined)[];
    const isOwn = (note = '') =>
      isAbout(name, note) &&
      this.#isOwn({ service: name, environment: /^[^:,]* in (production|staging)/.exec(note)?.[1] });
    const texts = [
      own?.facts,
      own?.failing_calls,
      own?.shortage?.split(':')[0],
      own?.advice_for_operator,
      ...notes.filter(isOwn),
    ];
    // The tool cuts a long text in the middle of a sentence.
    return texts.flatMap((text = '') =>
      statementsOf('the tool for AI agents', text.replace(/(^|\. )((?!\. ).)*(…|\.\.\.)$/, '')),
    );
  }

  #isOwn({ service, environment }: { readonly service: string; readonly environment?: string | undefined }): boolean {
    const own = this.#service;
    return service === own.name && (!environment || !own.environment || environment === own.environment);
  }
}

/** Returns whether the host of a place has been silent ever since the place was added. */
function wasNeverHeard(place: Place): boolean {
  const addedMs = place.installed[0]?.atMs ?? 0;
  return place.unbrokenSinceMs(silences) <= addedMs;
}

/** `status` shows times in the local zone, and recent ones without their date. */
function plain(text: string): string {
  return text.replace(/(\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(\.\d+)?Z?/g, 'time').toLowerCase();
}

/** Recognises a statement at the next look, although each report of a caller changes its numbers. */
const keyOf = (text: string): string => plain(text).replace(/(\d+ of )?\d+ (call|attempt)s?/g, 'calls');

/** Returns a statement for each sentence, without the name of the service before a colon. */
function statementsOf(report: string, text: string): Statement[] {
  const sentences = text.replace(/^\w+( is no longer running)?( in \w+)?: /, '').split(/\.(?: |$)/);
  return sentences.filter(Boolean).map((sentence) => ({ report, text: sentence, words: wordsOf(sentence) }));
}

/** A verdict such as "down" needs no count if nothing serves. `why` names the instances that fail calls, and does not count them. */
function wordsOf(sentence: string): Words[] {
  const [, before, callers] =
    /^(?:(.*), and \d+|\d+ of \d+ instances|its only instance) fails? calls from (.*)/.exec(sentence) ?? [];
  const fromEach = callers?.split(' or ').map((name) => new RegExp(`calls from [^.]*${name}`));
  if (fromEach) return [...(before ? wordsOf(before) : []), ...fromEach];
  // The overview reads fewer events than `why`, and then states only a lower bound of the failures.
  const [, reason, bound] = /^(.*), (?:after )?at least (\d+) (?:times|such failure)/.exec(sentence) ?? [];
  if (reason) return [hasCountOfAtLeast(reason, Number(bound))];
  // Without the event of a crash, the overview states only what the roster has kept of it.
  const [, label, how = ''] = /^Earlier, instance (.*?) crashed(?: \((.*)\))?$/.exec(sentence) ?? [];
  if (label) return [new RegExp(`(${nameOrMore(label).source})((?!\\. ).)* crashed`), how];
  const isNone = /^(0 instances are|its only instance is not) serving$/.test(sentence);
  return [isNone ? /^(?![^.]*: [1-9][^.]* serving\.)/ : sentence];
}

function hasCountOfAtLeast(reason: string, bound: number): Words {
  const countIn = (rest: string) => Number(/^, (?:after )?(?:at least )?(\d+) /.exec(rest)?.[1]);
  return { test: (summary) => summary.split(plain(reason)).some((rest, at) => at > 0 && countIn(rest) >= bound) };
}

/** The column PROBLEM has words of its own for the state, the starts, one failure and the minimum. */
function statementsOfRow(row: string | undefined): Statement[] {
  const [, problem] = row?.split(' | ') ?? [];
  const [state = '', ...parts] = problem?.split('; ') ?? [];
  const ofPart = (part: string): Statement['words'] => {
    const [, minimum] = /min_up is (\d+)/.exec(part) ?? [];
    if (minimum) return [`needs ${minimum} instance`];
    if (/not ready yet|^version /.test(part))
      return [/not ready|not become ready|no result|crashed|failed|drain|maintenance/];
    const [, label, reason = ''] = /^(\S+(?: on h\d)?) (?:crashed|failed|sent|has)[^(]*(?:\((.*)\))?$/.exec(part) ?? [];
    return label ? [nameOrMore(/h\d.*/.exec(label)?.[0] ?? label), reason.replace('The container is ', '')] : [];
  };
  return [
    { report: 'status', text: state, words: [state === 'failing calls' ? /calls .* failing/ : state] },
    ...parts.map((part) => ({ report: 'status', text: part, words: ofPart(part) })),
  ];
}

/** A long list of names ends with the number of the remaining ones. */
const nameOrMore = (...names: readonly string[]): RegExp => new RegExp(`${names.join('|')}|and \\d+ more`);

const namesOf = ({ host, ids }: Place): RegExp => nameOrMore(host, ...ids);
