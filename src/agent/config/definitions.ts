import { isObject } from '../../shared/base/is-object.ts';
import { parseCheckDefinition, parseService } from '../../shared/consul/definitions.ts';
import { Fields, invalid } from '../../shared/consul/fields.ts';
import {
  checkBodyOf,
  checksOfService,
  listIn,
  parseObjects,
  plain,
  type ServiceBody,
  serviceBodyOf,
  textIn,
  valueIn,
  type Written,
  withCheck,
  without,
} from '../../shared/consul/file-definitions.ts';
import { standaloneCheckFields } from '../../shared/consul/known-fields.ts';
import { metaProblems } from '../../shared/consul/mapping.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { maxHostedChecks } from '../../shared/replicated/nodes/hosted-checks.ts';
import type { ConfigLocation, ConfiguredCheck, ConfiguredService, Remark } from './agent-config.ts';
import { type ConfigFile, errorAt, placeText } from './config-file.ts';
import { isOff } from './settings.ts';

/** The kinds of checks that Consul has and the agent does not, by the field that selects each kind. */
const unsupportedKinds = ['docker_container_id', 'alias_service', 'alias_node', 'udp', 'os_service'];

const kindFields = { ttl: 'ttl', http: 'http', tcp: 'tcp', grpc: 'grpc', h2ping: 'h2ping', script: 'args' } as const;

/** Returns the kind of a valid check, such as `http` or `script`. */
export function kindOfCheck(body: Written): string {
  return Object.entries(kindFields).find(([, field]) => !isOff(valueIn(body, field)))?.[0] ?? '';
}

interface Check extends ConfiguredCheck {
  /** The field that makes the check one of the `unsupportedKinds`. */
  readonly unsupported: string | undefined;
}

type Service = ConfiguredService & ServiceBody;

/** Validates the services and checks of all files, and puts each separate check into its service. It throws `ConfigError`. */
export class Definitions {
  readonly notSupported: Remark[] = [];
  readonly warnings: Remark[] = [];
  readonly #allowsScripts: boolean;
  readonly #services = new Map<string, Service>();
  readonly #separateChecks = new Map<string, Check>();
  /** The checks of each service, by the id of the service. */
  readonly #checksOf = new Map<string, readonly Check[]>();
  /** The ids of the services that the agent cannot register. */
  readonly #skipped = new Set<string>();

  constructor(files: readonly ConfigFile[], allowsScripts: boolean) {
    this.#allowsScripts = allowsScripts;
    for (const file of files) {
      for (const written of parseObjects(file.root, 'service', file.mistake)) this.#addService(file, written);
      for (const written of parseObjects(file.root, 'check', file.mistake)) this.#addSeparateCheck(file, written);
    }
    for (const check of this.#separateChecks.values()) this.#attach(check);
    this.#refuseSharedCheckIds();
    for (const [id, checks] of this.#checksOf) {
      for (const check of checks) {
        // Without its check, a dead instance would get traffic.
        if (this.#reportKind(check, `The service "${id}" is not registered`)) this.#skipped.add(id);
      }
    }
    for (const check of this.#separateChecks.values()) this.#reportKind(check, `The check "${check.id}" is not run`);
    this.#limitChecks();
  }

  get services(): readonly ConfiguredService[] {
    return [...this.#services.values()].filter(({ id }) => !this.#skipped.has(id));
  }

  get checks(): readonly ConfiguredCheck[] {
    return [...this.#separateChecks.values()]
      .filter((check) => !check.unsupported)
      .map(({ unsupported: _, ...check }) => check);
  }

  #addService(file: ConfigFile, written: Written): void {
    const { id, name, body } = serviceBodyOf(written, file.mistake);
    const place = file.placeOf(written);
    const plainBody = without(body, ['kind', 'connect', 'checks']);
    const { meta } = located(file, written, () => parseService(plainBody, '', '127.0.0.1'));
    for (const problem of metaProblems(meta)) {
      this.warnings.push({ ...place, text: `The service "${id}" has a mistake in meta. ${problem}` });
    }
    const checks = checksOfService(written, file.mistake).map((check, at) =>
      this.#checkOf(file, check, body.Checks[at] ?? {}),
    );
    this.#noteReplacement('service', id, this.#services.get(id), place);
    this.#services.set(id, {
      ...place,
      id,
      name,
      ...parseToken(file, written),
      body: { ...plainBody, Checks: checks.map((check) => check.body) },
    });
    this.#checksOf.set(id, checks);
    this.#skipped.delete(id);

    const report = (key: string, text: string) => this.notSupported.push({ ...file.placeOf(written, key), text });
    if (!isOff(valueIn(written, 'kind'))) {
      this.#skipped.add(id);
      report(
        'kind',
        `The service "${id}" is not registered, because it is a proxy or a gateway. Manifest has no service mesh.`,
      );
    } else if (
      listIn(written, 'connect').some((block) => isObject(block) && (valueIn(block, 'sidecarservice') || !isOff(block)))
    ) {
      report('connect', `The service "${id}" is registered without connect. Manifest has no service mesh.`);
    }
    if (!isOff(valueIn(written, 'enabletagoverride'))) {
      report(
        'enable_tag_override',
        `The service "${id}" is registered, but enable_tag_override has no effect: the members refuse to change its tags through the catalog. Change the tags at this agent instead.`,
      );
    }
    for (const key of ['socket_path', 'locality']) {
      if (!isOff(valueIn(written, plain(key)))) report(key, `The service "${id}" is registered without ${key}.`);
    }
  }

  #addSeparateCheck(file: ConfigFile, written: Written): void {
    const body = checkBodyOf(written, textIn(written, 'name'));
    if (body.CheckID === '') throw file.mistake('The check has no name. Set name', written);
    const check = this.#checkOf(file, written, body);
    const ServiceID = located(file, written, () => new Fields(written, standaloneCheckFields).text('service_id'));
    const Name = textIn(written, 'name') || check.id;
    this.#noteReplacement('check', check.id, this.#separateChecks.get(check.id), check);
    const complete = { ...without(check.body, ['name']), Name, ...(ServiceID && { ServiceID }) };
    this.#separateChecks.set(check.id, { ...check, ...parseToken(file, written), body: complete });
  }

  #checkOf(file: ConfigFile, written: Written, given: Written): Check {
    const unsupported = unsupportedKinds.find((field) => !isOff(valueIn(given, plain(field))));
    const check = { ...file.placeOf(written), id: String(given.CheckID), unsupported };
    if (unsupported) return { ...check, body: given };
    const body = located(file, written, () => validCheckBody(given));
    if (body.Args && !this.#allowsScripts) {
      const problem = `The check "${check.id}" runs a script, but scripts are turned off. Set enable_local_script_checks = true`;
      throw file.mistake(problem, written, 'args');
    }
    if (valueIn(given, 'tcpusetls') === true) {
      this.notSupported.push({
        ...file.placeOf(written, 'tcp_use_tls'),
        text: `The check "${check.id}" only connects. It does not use tcp_use_tls.`,
      });
    }
    return { ...check, body };
  }

  /** A later definition replaces an earlier one with its id, as in Consul. */
  #noteReplacement(
    kind: string,
    id: string,
    earlier: ConfigLocation | undefined,
    { file, line }: ConfigLocation,
  ): void {
    if (!earlier) return;
    this.warnings.push({
      file,
      line,
      text: `The ${kind} "${id}" replaces the ${kind} with that id in ${placeText(earlier)}.`,
    });
  }

  #attach(check: Check): void {
    const serviceId = textIn(check.body, 'serviceid');
    if (serviceId === '') return;
    const service = this.#services.get(serviceId);
    if (!service) {
      const text = `The check "${check.id}" belongs to the service "${serviceId}", which no file defines.`;
      this.warnings.push({ file: check.file, line: check.line, text });
      return;
    }
    this.#services.set(serviceId, withCheck(service, without(check.body, ['serviceid'])));
    this.#checksOf.set(serviceId, [
      ...(this.#checksOf.get(serviceId) ?? []).filter(({ id }) => id !== check.id),
      check,
    ]);
    this.#separateChecks.delete(check.id);
  }

  #refuseSharedCheckIds(): void {
    const seen = new Map<string, ConfigLocation>();
    for (const check of [...[...this.#checksOf.values()].flat(), ...this.#separateChecks.values()]) {
      const earlier = seen.get(check.id);
      if (earlier)
        throw errorAt(
          check,
          `The check in ${placeText(earlier)} already has the id "${check.id}". Give each check its own id.`,
        );
      seen.set(check.id, check);
    }
  }

  #limitChecks(): void {
    const ofNode = this.checks.filter(({ body }) => !body.ServiceID);
    for (const own of [[], ...this.#checksOf.values()]) {
      const excess = [...ofNode, ...own][maxHostedChecks];
      if (!excess) continue;
      throw errorAt(
        excess,
        `A service can have at most ${maxHostedChecks} checks, including the checks of the node. Remove some.`,
      );
    }
  }

  /** @returns whether the kind of the check is not supported */
  #reportKind({ file, line, unsupported }: Check, consequence: string): boolean {
    if (!unsupported) return false;
    const text = `${consequence}, because the agent has no checks with ${unsupported}. Use http, tcp, grpc, h2ping, ttl or args.`;
    this.notSupported.push({ file, line, text });
    return true;
  }
}

/** Returns the body, with the program of a script check in `Args`. @throws RegistryError */
function validCheckBody(given: Written): Written {
  const fields = new Fields(given, standaloneCheckFields);
  if (fields.has('Script'))
    throw invalid('The field script is no longer part of Consul. Write args = ["/bin/sh", "-c", "COMMAND"].');
  const Args = fields.has('ScriptArgs') ? fields.texts('script_args') : fields.texts('args');
  const rest = without(given, ['args', 'scriptargs']);
  if (Args.length > 0) {
    if (kindOfCheck(rest) !== '')
      throw invalid('A check with args cannot also have http, tcp, grpc, h2ping or ttl. Write two checks.');
    if (fields.seconds('interval') === 0) throw invalid('A check with args needs an interval, such as "10s".');
  }
  // The other fields of a script check have the same rules as those of a TCP check.
  const probed = Args.length > 0 ? { ...rest, TCP: 'localhost:1' } : rest;
  const { type, target = '' } = parseCheckDefinition(
    new Fields(probed, standaloneCheckFields),
    fields.text('CheckID'),
    fields.text('Name'),
  ).check;
  if (type === 'http' && !(/^https?:\/\//i.test(target) && URL.parse(target))) {
    throw invalid('The field http must be a URL such as "http://localhost:8080/health".');
  }
  if (['tcp', 'grpc', 'h2ping'].includes(type) && !/^[^/]+:\d+(\/|$)/.test(target)) {
    throw invalid(`The field ${type} must be a host and a port, such as "localhost:5432".`);
  }
  return Args.length > 0 ? { ...rest, Args } : rest;
}

export function parseToken(file: ConfigFile, written: Written): { readonly token?: string } {
  const token = valueIn(written, 'token') ?? '';
  if (typeof token !== 'string' || !isToken(token)) throw file.mistake(`token ${tokenRule}`, written, 'token');
  return token === '' ? {} : { token };
}

/** A token is sent in a header. */
export const isToken = (text: string): boolean => /^[!-~]*$/.test(text);
export const tokenRule = 'must be a string of ASCII characters without spaces or line breaks';

/** Reports an error of the parsers for Consul's API at the line of the first field that its message names. */
export function located<T>(file: ConfigFile, written: Written, validate: () => T): T {
  try {
    return validate();
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error;
    const text = error.message.replace(/^Request decode failed: json: u/, 'U');
    const keys = new Set(Object.keys(written).map(plain));
    const field = text.match(/[\w-]+/g)?.find((word) => word !== 'check' && keys.has(plain(word)));
    throw errorAt(file.placeOf(written, field), text);
  }
}
