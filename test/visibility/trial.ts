import { operations } from '../../src/server/api/operations.ts';
import { SimulatedRandom } from '../simulation/random.ts';
import { type Answer, type HttpRequest, sendHttp } from './channels.ts';
import { changesIn, comparable, differenceOf, unordered } from './comparable.ts';
import { History, type Step, services, visiblePartOf } from './history.ts';
import { claimsOn, hostSteps, ownNode, readsOfHost, withoutProcess } from './own-state.ts';
import { openXds, type Probe, type Route } from './routes.ts';
import { type EntranceName, entrances, type Site, sendWrite, startSite } from './site.ts';
import { randomTopic, type Topic } from './topics.ts';
import { isLimited, lookups, mayName, otherOpenReads, sees, type Viewer } from './viewers.ts';
import { Watch, type WatchPlan } from './watches.ts';

export const nameOf = ({ operation }: Pick<Route, 'operation'>): string =>
  Object.entries(operations).find(([, each]) => each === operation)?.[0] ?? '';

/** Completes a check that has begun before some changes. @param fence the id of the instance that was registered last */
export type Ending = (fence: string) => Promise<void>;

/**
 * Applies a history to a large cluster, and its visible part to a small one. In the small cluster, the viewer's token has
 * no `read_services`.
 */
export class Trial {
  readonly findings: string[] = [];
  /** The findings in which a response has a hidden name or address. */
  readonly leaks: string[] = [];
  readonly history: History;
  readonly #viewer: Viewer;
  readonly #random: SimulatedRandom;
  readonly #large: Site;
  readonly #small: Site;
  /** The revisions of both sites before the history. */
  readonly #beginnings = new Map<Site, number>();
  /** The lookups that the agent may have remembered, for the admin and for the viewer. */
  readonly #askedAtAgent: Probe[] = [];
  #marks: readonly string[] = [];

  private constructor(viewer: Viewer, random: SimulatedRandom, large: Site, small: Site) {
    this.#viewer = viewer;
    this.#random = random.fork('requests');
    this.history = new History(random.fork('history'));
    this.#large = large;
    this.#small = small;
  }

  static async start(viewer: Viewer, seed: number): Promise<Trial> {
    const random = new SimulatedRandom(`${seed} ${viewer.title}`);
    const flags = random.chance(0.3) ? { 'default-environment': 'production' } : {};
    const rights = (viewer.rules ?? [viewer]).map((rule) => rule.rights);
    const plan = { rights, hasJwt: viewer.rules !== undefined, flags };
    const unlimited = rights.map(({ read_services: _, ...others }) => others);
    const trial = new Trial(viewer, random, await startSite(plan), await startSite({ ...plan, rights: unlimited }));
    for (const site of [trial.#large, trial.#small]) trial.#beginnings.set(site, await revisionOf(site));
    return trial;
  }

  async apply(steps: Iterable<Step>): Promise<void> {
    for (const step of steps) {
      const part = visiblePartOf(this.#viewer, step);
      const [large, small] = await Promise.all([this.#large.write(step.request), part && this.#small.write(part)]);
      if (part === step.request) this.#compare(JSON.stringify(part), large, small);
    }
    this.#marks = this.history.marksHiddenFrom(this.#viewer);
  }

  async advance(durationMs: number): Promise<void> {
    await Promise.all([this.#large.advance(durationMs), this.#small.advance(durationMs)]);
  }

  /**
   * Sends one random request of a route, and judges the response.
   * @returns the response, and whether an admin has got more for the same request
   */
  async ask(route: Route, entrance: EntranceName): Promise<{ answer: Answer; hasHidden: boolean }> {
    const [viewer, large, small, name] = [this.#viewer, this.#large, this.#small, nameOf(route)];
    const topic = randomTopic(this.#random, viewer, this.history.lives);
    const probe = route.probe(topic);
    const what = `${route.title} at the ${entrance}, ${probe.text}`;
    const isRead = route.operation.right === 'read';
    // The admin's request fills the caches.
    const ofAdmin = isRead ? await probe.send(large[entrance], large.tokens.admin) : null;
    const answer = await probe.send(large[entrance], large.tokens.viewer);
    if (mayBeRemembered(route, entrance)) this.#askedAtAgent.push(probe);
    const result = { answer, hasHidden: hasMore(ofAdmin, answer) };
    const isReport = isRead && (probe.asksForReport || ![...lookups, ...otherOpenReads].includes(name));
    if (!isLimited(viewer) && (isReport || name === 'history' || route.showsAllEnvironments)) return result;
    // A host agent must read back everything that its own node has.
    if (probe.agent !== undefined && probe.agent === viewer.rights.node) return result;
    // The refusal of a write says where a taken id is, if the viewer may write its service.
    const taken = isRead ? [] : this.history.lives.filter((life) => life.id === topic.life.id && life.name === 'web');
    const allowed = probe.text + taken.map(({ environment, node }) => `${environment} ${node}`).join();
    if (isLimited(viewer)) this.#search(what, answer, allowed);
    // MCP adds verdicts to some lookups, and verdicts show all environments.
    else if (lookups.includes(name)) this.#search(what, partToCompare(route, answer), allowed);
    if (this.#mustRefuse(probe, isReport)) {
      // A request that is invalid for everybody may be refused for that reason.
      const isInvalid = answer.status === 400 && ofAdmin?.status === 400;
      if (answer.status !== 403 && !isInvalid)
        this.findings.push(`${what}: the status is ${answer.status}, and not 403`);
    } else if (lookups.includes(name) || (route.title.startsWith('Consul') && ['status', 'directory'].includes(name))) {
      const expected = await probe.send(small[entrance], small.tokens.viewer);
      this.#compare(what, withoutRanking(route, topic, answer), withoutRanking(route, topic, expected));
      if (route.filterHeader && answer.status === 200 && route.filterHeader in answer.headers !== isLimited(viewer))
        this.findings.push(`${what}: the header ${route.filterHeader} does not follow from the token`);
    } else if (['status', 'health', 'whoAmI'].includes(name) && answer.status !== 200) {
      this.findings.push(`${what}: the status is ${answer.status}, and not 200`);
    }
    return result;
  }

  #mustRefuse({ service }: Probe, isReport = false): boolean {
    return isLimited(this.#viewer) && (isReport || (service !== undefined && !mayName(this.#viewer, service)));
  }

  /** Both clusters run the same code, so they could agree on a wrong list. This check relies on the rule alone. */
  async checkList(): Promise<void> {
    const { member, tokens } = this.#large;
    const list = async (token: string, query: string): Promise<Answer['body'][]> =>
      (await sendHttp(member, token, { method: 'GET', path: `/v1/services?datacenter=*&limit=1000${query}` })).body;
    const everything = '&include_environment=*';
    const visible = (await list(tokens.admin, everything)).filter(({ name, metadata }) =>
      sees(this.#viewer, { name, environment: metadata.environment, node: metadata.manifest_node }),
    );
    const idsOf = (records: typeof visible) => records.map(({ name, id }) => `${name}/${id}`).join(' ');
    const listed = await list(tokens.viewer, isLimited(this.#viewer) ? everything : '');
    this.#compare('The list of all instances', idsOf(listed), idsOf(visible));
  }

  /** Opens a watch of each kind at each entrance, beside the same watch of an admin. */
  async openWatches(start: 'with the state' | 'before the history'): Promise<Ending[]> {
    const queries = [{}, { tag: 'blue' }, { status: 'up' }, { service: 'web' }, { version: '^1' }];
    const endings: Ending[] = [];
    for (const [entrance, protocol] of watchPlaces) {
      const wide = isLimited(this.#viewer) && this.#random.chance(0.7) && { include_environment: '*' };
      const query = { ...this.#random.pick(queries), ...wide, ...(this.#random.chance(0.5) && { datacenter: '*' }) };
      const open = async (site: Site, holder: keyof Site['tokens']) => {
        const from = start === 'with the state' ? undefined : this.#beginnings.get(site);
        const watch = new Watch(site[entrance], site.tokens[holder], { protocol, query, from } as WatchPlan);
        if (from === undefined) await watch.readTo('synced');
        return watch;
      };
      const all = [
        await open(this.#large, 'admin'),
        await open(this.#large, 'viewer'),
        await open(this.#small, 'viewer'),
      ] as const;
      endings.push(async (fence) => {
        for (const watch of all) await watch.readTo(fence).finally(() => watch.close());
        const what = `A watch of ${protocol} at the ${entrance} that begins ${start}, ${JSON.stringify(query)}`;
        this.#search(what, all[1].events);
        this.#compare(what, all[1].outcome, all[2].outcome);
      });
    }
    return endings;
  }

  async checkRefusedWatches(): Promise<void> {
    for (const [entrance, protocol] of isLimited(this.#viewer) ? watchPlaces : []) {
      for (const query of [{ cluster_events: 'true' }, { service: 'payroll' }]) {
        const watch = new Watch(this.#large[entrance], this.#large.tokens.viewer, { protocol, query });
        const what = `A watch of ${protocol} at the ${entrance}, ${JSON.stringify(query)}`;
        await watch.readTo('403').finally(() => watch.close());
        this.#search(what, watch.events, JSON.stringify(query));
      }
    }
  }

  /** Opens long polls. A hidden change may end them early, so only their marks count. */
  async openLongPolls(): Promise<Ending> {
    const site = this.#large;
    const wide = isLimited(this.#viewer) ? '&include_environment=*' : '';
    const paths = [`/v1/services?limit=1000${wide}`, `/v1/services/web/instances?${wide}`, '/v1/health/state/any?'];
    const polls = [];
    for (const path of paths) {
      const entrance = site[this.#random.pick(path.includes('health') ? (['member', 'agent'] as const) : entrances)];
      const send = (more: string) => sendHttp(entrance, site.tokens.viewer, { method: 'GET', path: path + more });
      const { headers } = await send('');
      polls.push(send(`&wait=5m&index=${headers['x-consul-index'] ?? headers['x-manifest-index']}`));
    }
    const answers = Promise.all(polls);
    answers.catch(() => {});
    return async () => this.#search('A long poll', await answers);
  }

  /** An xDS stream that stays open must arrive at the endpoints that a new stream gets from the small cluster. */
  async openXdsStream(): Promise<Ending> {
    const entrance = this.#random.pick(['member', 'gateway'] as const);
    const names = services.flatMap((name) => [name, `${this.#random.pick(this.#viewer.environments)}.${name}`]);
    const open = (site: Site) => openXds(site[entrance], site.tokens.viewer).ask('assignment', names);
    const xds = open(this.#large);
    const state = { ...(await xds.next()).resources };
    return async () => {
      const fresh = open(this.#small);
      const { resources: expected } = await fresh.next().finally(() => fresh.stream.destroy());
      const giveUp = setTimeout(() => xds.stream.destroy(), 20_000);
      while (differenceOf(state, expected)) {
        const response = await xds.next().catch(() => null);
        if (!response) break;
        this.#search('An open xDS stream', response.messages, names.join());
        Object.assign(state, response.resources);
      }
      clearTimeout(giveUp);
      xds.stream.destroy();
      this.#compare('An open xDS stream', state, expected);
    };
  }

  /**
   * Registers services at a further agent of each site. It serves `agent/…` without a member, so it applies the limit itself.
   * @returns the statuses of the viewer's reads
   */
  async checkOwnStateOfAgent(): Promise<Set<number>> {
    const [viewer, large, small] = [this.#viewer, this.#large, this.#small];
    const [host, smallHost] = [await large.startHost(ownNode), await small.startHost(ownNode)];
    const steps = hostSteps(this.history, this.#random);
    for (const { life, request } of steps) {
      await sendWrite(host, large.tokens.admin, request);
      if (sees(viewer, life)) await sendWrite(smallHost, small.tokens.admin, request);
    }
    this.#marks = this.history.marksHiddenFrom(viewer);
    const ask = async (request: HttpRequest) => {
      const answer = await sendHttp(host, large.tokens.viewer, request);
      this.#search(`The agent's own ${JSON.stringify(request)}`, answer, JSON.stringify(request));
      return answer;
    };
    const lives = [...new Set(steps.map(({ life }) => life))];
    const statuses = new Set<number>();
    for (const request of readsOfHost(lives, this.#random)) {
      const [answer, expected] = [await ask(request), await sendHttp(smallHost, small.tokens.viewer, request)];
      this.#compare(`The agent's own ${request.path}`, withoutProcess(answer), withoutProcess(expected));
      statuses.add(answer.status);
    }
    const read = (list: string) => sendHttp(host, large.tokens.admin, { method: 'GET', path: `/v1/agent/${list}` });
    const before = [await read('services'), await read('checks')];
    if (before.some(({ status }) => status !== 200)) throw new Error('The agent refuses the reads of an admin.');
    for (const life of lives) if (!sees(viewer, life)) for (const request of claimsOn(life)) await ask(request);
    this.#compare("The agent's state after the claims", [await read('services'), await read('checks')], before);
    return statuses;
  }

  /**
   * Ends the large cluster, and repeats the lookups at its agent, which then has only its memory.
   * @returns how many of them the agent has served
   */
  async checkMemoryOfAgent(): Promise<number> {
    const { agent, tokens, closeMember } = this.#large;
    await closeMember();
    const answers = this.#askedAtAgent.map(async (probe) => {
      const answer = await probe.send(agent, tokens.viewer);
      this.#search(`The agent's memory, ${probe.text}`, answer, probe.text);
      return answer;
    });
    return (await Promise.all(answers)).filter(({ headers }) => headers['x-consul-knownleader'] === 'false').length;
  }

  /** @param allowed a text whose marks the response may repeat */
  #search(what: string, response: unknown, allowed = ''): void {
    const text = JSON.stringify(response);
    const mark = this.#marks.find((each) => text.includes(each) && !allowed.includes(each));
    if (mark === undefined) return;
    const at = text.indexOf(mark);
    const leak = `${what}: the response has the hidden ${mark} in ${text.slice(Math.max(0, at - 200), at + 100)}`;
    this.findings.push(leak);
    this.leaks.push(leak);
  }

  #compare(what: string, actual: unknown, expected: unknown): void {
    const difference = differenceOf(comparable(actual), comparable(expected));
    if (difference) this.findings.push(`${what}: ${difference}`);
  }
}

const mayBeRemembered = (route: Route, entrance: EntranceName): boolean =>
  entrance === 'agent' && lookups.includes(nameOf(route));

function hasMore(ofAdmin: Answer | null, { status, body = '' }: Answer): boolean {
  return ofAdmin?.status === 200 && status !== 403 && JSON.stringify(ofAdmin.body).length > JSON.stringify(body).length;
}

const watchPlaces = [...entrances.map((entrance) => [entrance, 'REST'] as const), ['member', 'gRPC'] as const];

async function revisionOf({ member, tokens }: Site): Promise<number> {
  return Number(
    (await sendHttp(member, tokens.admin, { method: 'GET', path: '/v1/services' })).headers['x-manifest-index'],
  );
}

export function partToCompare(route: Route, answer: Answer): Answer {
  const body = route.lookedUp ? route.lookedUp(answer.body) : answer.body;
  const name = nameOf(route);
  return { ...answer, body: name === 'history' ? changesIn(body) : name === 'capabilities' ? unordered(body) : body };
}

/**
 * The ranking of a search depends on hidden services, and decides which visible ones fit into a limit. So a search with a
 * limit is compared only by the number of its results.
 */
function withoutRanking(route: Route, { query }: Topic, answer: Answer): Answer {
  const part = partToCompare(route, answer);
  const isCut = nameOf(route) === 'capabilities' && query.limit !== undefined && Array.isArray(part.body);
  return isCut ? { ...part, body: part.body.length } : part;
}
