import { asOutput, type ProbeResult } from '../model/checks/probe-results.ts';
import type { Probes, Registrant, TargetVerdict } from '../model/checks/probes.ts';
import type { Check, CheckType, ProbedType } from '../replicated/checks/checks.ts';
import { type Endpoint, endpointOf, endpointText } from '../replicated/endpoints.ts';
import { Attempt, ProbeEnd } from './attempt.ts';
import { probeGrpc } from './grpc-probe.ts';
import { probeH2Ping } from './h2ping-probe.ts';
import { type ProbeOptions, probeHttp } from './http-probe.ts';
import { probeMcp } from './mcp-probe.ts';
import { LookupError, NameLookups, type Resolver } from './name-lookups.ts';
import { resultOfError } from './probe-errors.ts';
import { withRedirect } from './redirects.ts';
import { TargetRule } from './target-rule.ts';

/** The limit of probes in progress. 10,000 checks whose targets hang use a third of it on each of three members. */
const maxAtOnce = 20_000;

/** The limit of probes to one address and port, so that registrations cannot make the members flood a target. */
const maxPerSecond = 1_000;

/** If a timeout fires this late, this machine was too busy to read the response, so the timeout is no failure of the target. */
const lateMs = 1_000;

/** How long a registration waits for the lookup of a target's name. */
const vetMs = 2_000;

type Protocol = (check: Check, attempt: Attempt, options: ProbeOptions) => Promise<ProbeResult>;

const protocols: Readonly<Record<ProbedType, Protocol> & Partial<Record<CheckType, Protocol>>> = {
  http: probeHttp,
  mcp: probeMcp,
  grpc: probeGrpc,
  h2ping: probeH2Ping,
  tcp: (_check, attempt) =>
    new Promise((resolve, fail) => {
      const passed = () => resolve({ status: 'passing', output: 'Connected' });
      attempt.connect(false).once('connect', passed).once('error', fail);
    }),
};

/** Runs probes in this process. Each probe resolves a name once, and connects only to addresses that the target rule allows. */
export class Prober implements Probes {
  readonly #rule: TargetRule;
  readonly #lookups: NameLookups;
  #memberPorts: readonly Endpoint[] = [];
  #atOnce = 0;
  /** Counts the probes to each address and port in the current second. */
  #second = { number: 0, probes: new Map<string, number>() };

  /**
   * @param allowed the networks of `check-allow`
   * @param only the networks of `check-only`
   */
  constructor(allowed: readonly string[], resolver?: Resolver, only: readonly string[] = []) {
    this.#rule = new TargetRule(allowed, only);
    this.#lookups = new NameLookups(resolver);
  }

  avoid(ports: readonly Endpoint[]): void {
    this.#memberPorts = ports;
    this.#lookups.memberHosts = ports.map(({ host }) => host);
  }

  /** A name that has no address yet is allowed, because each probe applies the target rule again. */
  async vet({ target }: Check, registrant: Registrant): Promise<TargetVerdict | null> {
    const endpoint = endpointOf(target) as Endpoint;
    const judging = this.#judge(endpoint, registrant).then(({ verdict }) => verdict);
    const unresolved = registrant.isLocal && !registrant.hosts?.includes(endpoint.host) ? 'local' : 'allowed';
    const timeout = new Promise<TargetVerdict>((resolve) => setTimeout(resolve, vetMs, unresolved).unref());
    return Promise.race([judging.catch(() => unresolved as TargetVerdict), timeout]);
  }

  async probe(check: Check, registrant: Registrant, options: ProbeOptions = {}): Promise<ProbeResult | null> {
    if (this.#atOnce >= maxAtOnce) return null;
    const timeoutMs = check.timeout * 1_000;
    const attempt = new Attempt(check, (endpoint) => this.#allowedAddresses(endpoint, registrant));
    let untilMs = performance.now() + timeoutMs;
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<ProbeResult | null>((resolve) => {
      const end = () => resolve(performance.now() > untilMs + lateMs ? null : this.#resultOfTimeout(attempt));
      // Timers run before sockets are read. `setImmediate` lets a response that has already arrived win.
      timer = setTimeout(setImmediate, timeoutMs, end);
    });
    const restartTimeout = () => {
      untilMs = performance.now() + timeoutMs;
      timer?.refresh();
    };
    this.#atOnce++;
    try {
      return await Promise.race([this.#try(attempt, options, restartTimeout), timeout]);
    } catch (error) {
      if (error instanceof ProbeEnd) return error.result;
      if (!(error instanceof LookupError)) return withRedirect(resultOfError(error), attempt.redirect, check);
      if (error.code !== 'ENOTFOUND') return this.#resultOfFailedLookup(error.host, error.message);
      return { status: 'critical', output: asOutput(`The name ${error.host} has no address`) };
    } finally {
      this.#atOnce--;
      clearTimeout(timer);
      timer = undefined;
      attempt.end();
    }
  }

  async #try(attempt: Attempt, options: ProbeOptions, restartTimeout: () => void): Promise<ProbeResult | null> {
    const refusal = await attempt.admit(attempt.endpoint);
    // The target was allowed when it was registered. That the rule or the name has changed says nothing about the instance.
    if (refusal !== null) return { status: 'unknown', output: asOutput(`The target is not allowed. ${refusal}`) };
    // A slow name server must not use up the time of the target.
    restartTimeout();
    const protocol = protocols[attempt.check.type];
    return protocol ? attempt.run(() => protocol(attempt.check, attempt, options)) : null;
  }

  #resultOfTimeout({ passed, pendingHost, timedOut, check }: Attempt): ProbeResult {
    if (passed || pendingHost === undefined) return passed ?? timedOut;
    return this.#resultOfFailedLookup(pendingHost, `The lookup of ${pendingHost} takes more than ${check.timeout} s`);
  }

  #resultOfFailedLookup(host: string, problem: string): ProbeResult {
    return this.#lookups.isBroken(host)
      ? { status: 'critical', output: asOutput(`${problem}, although other names resolve`) }
      : { status: 'unknown', output: asOutput(problem) };
  }

  /** @throws LookupError, or ProbeEnd if the endpoint has had too many probes in this second */
  async #allowedAddresses(endpoint: Endpoint, registrant: Registrant) {
    const { verdict, addresses } = await this.#judge(endpoint, registrant);
    if (typeof verdict === 'object') return verdict;
    if (!this.#mayProbe({ ...endpoint, host: addresses[0] ?? '' })) throw new ProbeEnd(null);
    return addresses;
  }

  /** A name is allowed if one of its addresses is. For example, a host can register over IPv4 and also have an IPv6 address. */
  async #judge({ host, port }: Endpoint, registrant: Registrant) {
    const all = await this.#lookups.addressesOf(host);
    const members = this.#memberPorts.filter((member) => member.port === port);
    // The name of a member that is down may have no address.
    const resolving = members.map(({ host }) => (host ? this.#lookups.addressesOf(host).catch(() => []) : ['']));
    const membersOnPort = (await Promise.all(resolving)).flat();
    const verdicts = all.map((address) => this.#rule.judge({ host, address, membersOnPort }, registrant));
    const verdict =
      (['allowed', 'local'] as const).find((each) => verdicts.includes(each)) ?? (verdicts[0] as TargetVerdict);
    return { verdict, addresses: all.filter((_, at) => verdicts[at] === verdict) };
  }

  #mayProbe(endpoint: Endpoint): boolean {
    const number = Math.floor(performance.now() / 1_000);
    if (number !== this.#second.number) this.#second = { number, probes: new Map() };
    const { probes } = this.#second;
    const count = (probes.get(endpointText(endpoint)) ?? 0) + 1;
    probes.set(endpointText(endpoint), count);
    return count <= maxPerSecond;
  }

  close(): void {}
}
