import type { Logger } from 'pino';
import { memoize } from '../../../shared/base/memoize.ts';
import { LogLimit } from '../../../shared/base/runtime/log-limit.ts';
import type { XdsOmission } from '../../../shared/model/advice/xds-omissions.ts';

const messages = {
  rejection: 'an xDS client rejected a response, and keeps its previous configuration',
  invalidName:
    'an xDS client asked for an invalid name, and gets no endpoints for it; dial xds:///SERVICE or xds:///LABEL.SERVICE, or give Envoy a service_name such as SERVICE#REST',
  wildcard:
    'an xDS client asked for all listeners or clusters, as Envoy does, and gets an empty list; give Envoy its own listeners, and a static cluster with EDS over ADS for each service',
  otherType:
    'an xDS client asked for a type of resource that members do not serve, such as routes or secrets, and gets no response; let Envoy read these resources from its bootstrap or from files',
  tooManyNames: 'ended the stream of an xDS client that asked for too many names',
} as const;

/** Each omission is logged only once, and one mistake can affect all clusters of an Envoy, so this limit is generous. */
const omissionsPerMinute = 100;

export type ReportKind = keyof typeof messages;

/** Logs the problems of xDS clients. Each kind has its own limit, so that a frequent problem does not hide another one. */
export class XdsProblemLog {
  readonly #logger: Logger;
  readonly #limitOf = memoize(new Map<ReportKind, LogLimit>(), () => new LogLimit());
  readonly #omissionLimit = new LogLimit(omissionsPerMinute);

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  add(kind: ReportKind, facts: object): void {
    const line = this.#limitOf(kind).take();
    if (line) this.#logger.warn({ ...facts, ...line }, messages[kind]);
  }

  addOmission({ finding, tokenName }: XdsOmission, facts: object): void {
    const line = this.#omissionLimit.take();
    if (line) this.#logger.warn({ ...facts, code: finding.code, tokenName, ...line }, finding.message);
  }
}
