import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { isLoopback } from '../base/loopback.ts';
import { asOutput, type Check, type ProbeResult } from '../model/checks/checks.ts';
import type { Probes, Registrant, Verdict } from '../model/checks/probes.ts';
import { type Endpoint, endpointOf, endpointText } from '../model/endpoints.ts';
import { Attempt } from './attempt.ts';
import { probeGrpc } from './grpc-probe.ts';
import { probeHttp } from './http-probe.ts';
import { probeMcp } from './mcp-probe.ts';
import { TargetRule } from './target-rule.ts';

/** 10,000 checks whose targets hang need a third of this on each of three members, with confirmations. */
const maxAtOnce = 20_000;

/** To one address and port. */
const maxPerSecond = 1_000;

/** A timer that is this late shows that this machine was too busy to read a response. */
const lateMs = 1_000;

/** For the lookup of a name in a registration. */
const vetMs = 2_000;

/** These say nothing about the target. */
const ownErrors: ReadonlySet<unknown> = new Set([
  'EMFILE',
  'ENFILE',
  'ENOBUFS',
  'ENOMEM',
  'EADDRNOTAVAIL',
  'EAI_AGAIN',
]);

const protocols: Readonly<Record<string, (check: Check, attempt: Attempt) => Promise<ProbeResult>>> = {
  http: probeHttp,
  mcp: probeMcp,
  grpc: probeGrpc,
  tcp: (_check, attempt) =>
    new Promise((resolve, fail) => {
      const passed = () => resolve({ status: 'passing', output: 'Connected' });
      attempt.connect(false).once('connect', passed).once('error', fail);
    }),
};

/** Carries out probes in this process. It resolves each name once, and connects only to the addresses that it has judged. */
export class Prober implements Probes {
  readonly #rule: TargetRule;
  #memberPorts: readonly Endpoint[] = [];
  /** In progress. */
  readonly #lookups = new Map<string, Promise<readonly string[]>>();
  #atOnce = 0;
  #second = { number: 0, probes: new Map<string, number>() };

  /** @param allowed the networks of `check-allow` */
  constructor(allowed: readonly string[]) {
    this.#rule = new TargetRule(allowed);
  }

  avoid(ports: readonly Endpoint[]): void {
    this.#memberPorts = ports;
  }

  /** A name that has no address yet is allowed: each probe judges its addresses again. */
  async vet({ target }: Check, registrant: Registrant): Promise<Verdict | null> {
    const endpoint = endpointOf(target) as Endpoint;
    const judging = this.#judge(endpoint, registrant).then(({ verdict }) => verdict);
    const unresolved = registrant.isLocal && !registrant.hosts?.includes(endpoint.host) ? 'local' : 'allowed';
    const timeout = new Promise<Verdict>((resolve) => setTimeout(resolve, vetMs, unresolved).unref());
    return Promise.race([judging.catch(() => unresolved as Verdict), timeout]);
  }

  async probe(check: Check, registrant: Registrant): Promise<ProbeResult | null> {
    if (this.#atOnce >= maxAtOnce) return null;
    const timeoutMs = check.timeout * 1_000;
    const attempt = new Attempt(check);
    let untilMs = performance.now() + timeoutMs;
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<ProbeResult | null>((resolve) => {
      const end = () => resolve(performance.now() > untilMs + lateMs ? null : attempt.timedOut);
      // Timers run before sockets are read.
      timer = setTimeout(setImmediate, timeoutMs, end);
    });
    // The time of a lookup is not that of the target.
    const restart = () => {
      untilMs = performance.now() + timeoutMs;
      timer?.refresh();
    };
    this.#atOnce++;
    try {
      return await Promise.race([this.#try(check, registrant, attempt, restart), timeout]);
    } catch (error) {
      // A name with several addresses has an error for each.
      const cause = (error instanceof AggregateError ? error.errors[0] : error) as NodeJS.ErrnoException;
      return ownErrors.has(cause.code) ? null : failure(describe(cause));
    } finally {
      this.#atOnce--;
      clearTimeout(timer);
      attempt.end();
    }
  }

  async #try(check: Check, registrant: Registrant, attempt: Attempt, judged: () => void): Promise<ProbeResult | null> {
    const { verdict, addresses } = await this.#judge(attempt.endpoint, registrant);
    // The rule can have changed, which says nothing about the instance.
    if (typeof verdict === 'object')
      return { status: 'unknown', output: asOutput(`The target is not allowed. ${verdict.refusal}`) };
    if (!this.#mayProbe({ ...attempt.endpoint, host: addresses[0] ?? '' })) return null;
    attempt.addresses = addresses;
    judged();
    return (await protocols[check.type]?.(check, attempt)) ?? null;
  }

  /** Of a name with several addresses, only the allowed ones are used: a host can register over IPv4, and have IPv6, too. */
  async #judge({ host, port }: Endpoint, registrant: Registrant) {
    const all = await this.#addressesOf(host);
    const members = this.#memberPorts.filter((member) => member.port === port);
    // The name of a member that is down can have no address.
    const resolving = members.map((member) => (member.host ? this.#addressesOf(member.host).catch(() => []) : ['']));
    const membersOnPort = (await Promise.all(resolving)).flat();
    const verdicts = all.map((address) => this.#rule.judge({ host, address, membersOnPort }, registrant));
    const verdict = (['allowed', 'local'] as const).find((each) => verdicts.includes(each)) ?? (verdicts[0] as Verdict);
    return { verdict, addresses: all.filter((_, at) => verdicts[at] === verdict) };
  }

  async #addressesOf(host: string): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [host];
    // RFC 6761, section 6.3.
    if (host.endsWith('localhost') && isLoopback(host)) return ['127.0.0.1', '::1'];
    const looking =
      this.#lookups.get(host) ??
      lookup(host, { all: true })
        .then((found) => found.map(({ address }) => address))
        .finally(() => this.#lookups.delete(host));
    this.#lookups.set(host, looking);
    return looking;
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

function failure(text: string): ProbeResult {
  return { status: 'critical', output: asOutput(text) };
}

const sentences: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'Connection refused',
  ECONNRESET: 'The target closed the connection',
  EHOSTUNREACH: 'No route to the host',
  ENETUNREACH: 'No route to the network',
  ENOTFOUND: 'The name has no address',
  EPROTO: 'The target does not speak TLS',
  ERR_SSL_WRONG_VERSION_NUMBER: 'The target does not speak TLS',
};

/** By the code: a message can have text of the target, and a port that differs each time. */
function describe({ code = 'an error' }: NodeJS.ErrnoException): string {
  if (String(code).startsWith('HPE_')) return 'The response is not HTTP/1.1';
  if (/CERT|_VERIFY_/.test(code)) return `The certificate is not accepted: ${code}`;
  return sentences[code] ?? `The probe failed with ${code}`;
}
