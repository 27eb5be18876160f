import { setTimeout as sleep } from 'node:timers/promises';
import { version } from '../base/runtime/version.ts';
import type { McpFindings } from '../model/checks/mcp-findings.ts';
import { asOutput, type ProbeResult } from '../model/checks/probe-results.ts';
import type { Check, CheckResult } from '../replicated/checks/checks.ts';
import type { Attempt } from './attempt.ts';
import { resultOfStatus } from './http-probe.ts';
import { asksForLogin, hasCredentials } from './mcp-login.ts';
import { type McpFields, type McpReply, methodNotFound, reasonOf } from './mcp-replies.ts';
import { lineOf, listTools } from './mcp-tool-list.ts';
import { type Headers, McpTransport, openSse } from './mcp-transports.ts';
import { withRedirect } from './redirects.ts';

/** This revision of the protocol has no sessions and no `ping`. */
const currentRevision = '2026-07-28';

/** The last revision with sessions. A server that does not know it responds with a revision that it knows. */
const sessionRevision = '2025-11-25';

/** The part of the timeout for which the probe waits for `server/discover` before it also sends `initialize`. */
const discoveryShare = 1 / 3;

const maxDescriptionLength = 500;

const clientInfo = { name: 'chora-manifest', version };

const statelessParams = {
  _meta: {
    'io.modelcontextprotocol/protocolVersion': currentRevision,
    'io.modelcontextprotocol/clientInfo': clientInfo,
    'io.modelcontextprotocol/clientCapabilities': {},
  },
};

const initializeParams = { protocolVersion: sessionRevision, capabilities: {}, clientInfo };

const loginNeeded: CheckResult = {
  status: 'passing',
  output: 'The server needs a login with OAuth (HTTP 401), so its tools were not read',
};

const foreignEndpoint: CheckResult = {
  status: 'critical',
  output: 'The SSE stream names a URL for messages with another scheme, host or port. Let the server send only a path',
};

/** Asks an MCP server whether it works. It tries the current revision, then the revisions of 2025, and then HTTP+SSE. */
export function probeMcp(check: Check, attempt: Attempt): Promise<ProbeResult> {
  return new McpProbe(check, attempt).run();
}

class McpProbe {
  readonly #check: Check;
  readonly #attempt: Attempt;
  readonly #untilMs: number;
  #transport: McpTransport;

  constructor(check: Check, attempt: Attempt) {
    this.#check = check;
    this.#attempt = attempt;
    this.#untilMs = performance.now() + check.timeout * 1_000;
    this.#transport = new McpTransport(check, attempt);
  }

  async run(): Promise<ProbeResult> {
    const discovery = this.#discover();
    const patience = sleep(this.#check.timeout * 1_000 * discoveryShare, 'late' as const, { ref: false });
    const server = await Promise.race([discovery, patience]);
    if (server === 'late') return this.#inAnyRevision(discovery);
    return server ? this.#inCurrentRevision(server) : this.#inOlderRevision();
  }

  /** @returns the result of `server/discover`, or `null` if the server does not have the current revision */
  async #discover(): Promise<McpFields | null> {
    const { result } = await this.#transport.call('server/discover', statelessParams, headersOf('server/discover'));
    // Some older servers return an empty result for every method that they do not know.
    return Array.isArray(result?.supportedVersions) && result.supportedVersions.includes(currentRevision)
      ? result
      : null;
  }

  /** A server that has not replied to `server/discover` is either slow, or an older one that ignores unknown methods. */
  #inAnyRevision(discovery: Promise<McpFields | null>): Promise<ProbeResult> {
    const older = this.#inOlderRevision();
    const afterDiscovery = discovery
      .catch(() => null)
      .then(async (server) => {
        if (!server) return older;
        // Waiting for the other requests lets them end their session.
        const [result] = await Promise.all([this.#inCurrentRevision(server), older.catch(() => null)]);
        return result;
      });
    const unlessFailed = older.then(
      (result) => (result.status === 'critical' ? afterDiscovery : result),
      () => afterDiscovery,
    );
    return Promise.race([afterDiscovery, unlessFailed]);
  }

  #inCurrentRevision(server: McpFields): Promise<ProbeResult> {
    return this.#passed('Responded to server/discover', server, statelessParams, headersOf('tools/list'));
  }

  async #inOlderRevision(): Promise<ProbeResult> {
    const greeting = await this.#transport.call('initialize', initializeParams, {});
    return mayUseSse(greeting) ? this.#overSse(greeting) : this.#inSession(greeting);
  }

  /** @param refusal the reply to the POST, which is reported if the target does not speak HTTP+SSE either */
  async #overSse(refusal: McpReply): Promise<ProbeResult> {
    const { response, transport, isForeign } = await openSse(this.#check, this.#attempt);
    if (isForeign) return foreignEndpoint;
    if (!transport) return this.#failed('initialize', isTurnedAway({ response }) ? { response } : refusal);
    this.#transport = transport;
    return this.#inSession(await transport.call('initialize', initializeParams, {}));
  }

  /** @param greeting the reply to `initialize` */
  async #inSession(greeting: McpReply): Promise<ProbeResult> {
    if (!greeting.result) return this.#failed('initialize', greeting);
    const id = greeting.response.headers['mcp-session-id']?.toString();
    const agreed = /^[\d-]{10}$/.exec(String(greeting.result.protocolVersion))?.[0] ?? sessionRevision;
    const session = { 'mcp-protocol-version': agreed, ...(id && { 'mcp-session-id': id }) };
    await this.#transport.post({ method: 'notifications/initialized' }, session);
    const ping = await this.#transport.call('ping', {}, session);
    const output = ping.result ? 'Responded to ping' : 'Responded to initialize. The server does not implement ping';
    const result =
      ping.result || ping.errorCode === methodNotFound
        ? await this.#passed(output, greeting.result, {}, session)
        : await this.#failed('ping', ping);
    if (id) await this.#transport.endSession(session);
    return result;
  }

  /** Reads the tools of a server that works. @param server the result of `server/discover` or `initialize` */
  async #passed(output: string, server: McpFields, params: McpFields, headers: Headers): Promise<ProbeResult> {
    this.#attempt.passed = { status: 'passing', output };
    const readPage = (page: McpFields) => this.#transport.call('tools/list', { ...params, ...page }, headers);
    // The other half of the remaining time is for ending the session.
    const { toolList, problem } = Object(server.capabilities).tools
      ? await listTools(readPage, (this.#untilMs - performance.now()) / 2)
      : { toolList: { tools: [], count: 0 } };
    const mcp: McpFindings = { description: descriptionOf(server), usesSse: this.#transport.usesSse, toolList };
    const result = {
      status: 'passing',
      output: problem ? `${output}. ${problem}` : output,
      mcp,
    } as const;
    this.#attempt.passed = result;
    return result;
  }

  async #failed(method: string, reply: McpReply): Promise<CheckResult> {
    const { response } = reply;
    const isAnonymous = !hasCredentials(this.#check);
    if (isAnonymous && (await asksForLogin(response, this.#check, this.#attempt))) {
      this.#attempt.passed = loginNeeded;
      return loginNeeded;
    }
    const status = resultOfStatus(response).status === 'warning' ? 'warning' : 'critical';
    const failure = { status, output: `No result for ${method}: ${reasonOf(reply)}` } as const;
    const result = withRedirect<CheckResult>(failure, response.redirect, this.#check);
    // Another origin never gets credentials, so it cannot have refused them, and adding some would not help.
    if (response.statusCode !== 401 || response.redirect?.hasLeftOrigin) return result;
    const advice = isAnonymous
      ? 'Add credentials to the headers of the check'
      : 'The credentials of the check were refused';
    return { status, output: asOutput(`${result.output}. ${advice}`) };
  }
}

function headersOf(method: string): Headers {
  return { 'mcp-protocol-version': currentRevision, 'mcp-method': method };
}

/** A server of the transport HTTP+SSE does not accept messages at the URL of its stream. */
function mayUseSse(greeting: McpReply): boolean {
  const { response, result, errorCode } = greeting;
  const hasReplied = result !== undefined || (errorCode !== undefined && response.statusCode === 200);
  return !hasReplied && !isTurnedAway(greeting);
}

/** Whether the status is about rights, load or a failure of the server. Another transport would get the same status. */
function isTurnedAway({ response: { statusCode = 0 } }: McpReply): boolean {
  return [401, 403, 429].includes(statusCode) || (statusCode >= 500 && statusCode !== 501);
}

function descriptionOf({ serverInfo, _meta, instructions }: McpFields): string {
  const { description } = Object(serverInfo ?? Object(_meta)['io.modelcontextprotocol/serverInfo']);
  const parts = new Set([description, instructions].map((text) => lineOf(text, maxDescriptionLength)));
  return lineOf([...parts].join(' '), maxDescriptionLength);
}
