/**
 * At its first start, the agent takes over what programs and operators have told Consul's agent over HTTP. Otherwise a
 * program would be missing until its next start, and a service in maintenance would get traffic again.
 */

import { readdir } from 'node:fs/promises';
import { errorText } from '../../shared/base/text/error-text.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { defaultReason } from '../../shared/consul/agent-api.ts';
import type { AgentLog } from '../agent-log.ts';
import type { AgentConfig } from '../config/agent-config.ts';
import { type SavedResult, subjectOf } from '../services/check-runner.ts';
import { nodeMaintenanceId, readCheck, readService, serviceMaintenancePrefix } from '../services/definitions.ts';
import { maxReasonCharacters } from '../services/endpoints.ts';
import { Inventory } from '../services/inventory.ts';
import { comesFrom } from '../services/origins.ts';
import { DiskStore, type Opened } from '../services/store.ts';
import { readConsulData, type SavedCheck } from './consul-data.ts';

interface Takeover {
  /** It has the definitions of the files too. */
  readonly inventory: Inventory;
  readonly results: readonly SavedResult[];
  readonly warnings: readonly string[];
}

/** A definition that has no token of its own uses the default token. */
const overHttp = { isFromFile: false } as const;

/** Consul always has a `data_dir`, so files without it are only a part of Consul's configuration. */
const lacksDataDir = ({ dataDir, files }: AgentConfig): boolean => dataDir === null && files.length > 0;

const noDataDir =
  "The files set no data_dir, so the agent takes over no registration and no maintenance from Consul. If Consul ran on this host, add its main file, such as /etc/consul/config.json, with --config-file, or set data_dir. The takeover happens only while the agent's own data directory is empty.";

/** This store opens with the state of Consul's agent until the host agent has saved a state of its own. */
export class TakeoverStore extends DiskStore {
  readonly #dataDirectory: string;
  readonly #config: AgentConfig;
  readonly #log: AgentLog;

  constructor(dataDirectory: string, config: AgentConfig, log: AgentLog) {
    super(dataDirectory, log);
    this.#dataDirectory = dataDirectory;
    this.#config = config;
    this.#log = log;
  }

  wouldTakeOver(): Promise<boolean> {
    return takeoverOf(this.#dataDirectory, this.#config).then(Boolean);
  }

  override async open(): Promise<Opened | null> {
    const takeover = await takeoverOf(this.#dataDirectory, this.#config);
    const opened = await super.open();
    if (!opened && lacksDataDir(this.#config)) this.#log.warn({}, noDataDir);
    if (opened || !takeover) return opened;
    const { inventory, results, warnings } = takeover;
    for (const line of takenLines(inventory)) this.#log.info({}, line);
    for (const line of warnings) this.#log.warn({}, line);
    const node = { name: this.#config.nodeName, address: this.#config.address };
    // Consul keeps its registrations through a reboot, so those without a check must not be dropped here.
    return { isSameBoot: true, saved: { node, datacenter: null, inventory: inventory.record, results, instances: [] } };
  }
}

/** Returns the lines that `--dry-run` adds to its report. */
export async function takeoverText(dataDirectory: string, config: AgentConfig): Promise<string> {
  const takeover = await takeoverOf(dataDirectory, config);
  if (!takeover) return lacksDataDir(config) && !(await hasRunBefore(dataDirectory)) ? `Warning: ${noDataDir}\n` : '';
  const lines = [...takenLines(takeover.inventory), ...takeover.warnings.map((text) => `Warning: ${text}`)];
  return lines.map((line) => `${line}\n`).join('');
}

/** Returns `null` if the files name no `data_dir`, or if the agent has run before. @throws ConfigError */
async function takeoverOf(dataDirectory: string, config: AgentConfig): Promise<Takeover | null> {
  if (config.dataDir === null || (await hasRunBefore(dataDirectory))) return null;
  const warnings: string[] = [];
  const skip = (what: string, why: string) => void warnings.push(printable(`${what} is not taken over. ${why}`));
  const { services, checks, reports } = await readConsulData(config.dataDir, skip);
  const ofFiles = new Inventory().withFiles(config);
  let inventory = ofFiles;
  for (const { file, body } of services) {
    try {
      const given = readService(body, overHttp);
      if (!ofFiles.service(given.service.id)) inventory = inventory.withService(given, true);
    } catch (error) {
      skip(file, errorText(error));
    }
  }
  const registered = inventory;
  for (const check of checks) {
    const { file, id, serviceId } = check;
    const isServiceSkipped = registered.service(serviceId) && !inventory.service(serviceId);
    if (isServiceSkipped || ofFiles.record.checks.some((each) => each.id === id)) continue;
    try {
      inventory = withSavedCheck(inventory, check);
    } catch (error) {
      // Without its check, the service would get traffic while it fails. A request with such a check is refused whole too.
      const skipsService = comesFrom('program', inventory.service(serviceId));
      if (skipsService) inventory = inventory.withoutService(serviceId);
      skip(skipsService ? `The service ${serviceId} with the check in ${file}` : file, errorText(error));
    }
  }
  const results = reports.flatMap(({ checkId, expiresAtMs, ...result }) => {
    const check = inventory.check(checkId);
    if (check?.kind !== 'ttl') return [];
    const expired = { status: 'critical', output: 'TTL expired' } as const;
    return [{ subject: subjectOf(check), ...(expiresAtMs > Date.now() ? result : expired) }];
  });
  return { inventory, results, warnings };
}

/** A damaged state that was set aside counts too, because Consul's data can be months older than that state. */
async function hasRunBefore(dataDirectory: string): Promise<boolean> {
  const names = await readdir(dataDirectory).catch((): string[] => []);
  return names.includes('services.json') || names.includes('services.json.damaged');
}

/** @throws RegistryError */
function withSavedCheck(inventory: Inventory, { id, serviceId, notes, body }: SavedCheck): Inventory {
  const isMaintenance = id === nodeMaintenanceId || id.startsWith(serviceMaintenancePrefix);
  if (!isMaintenance) return inventory.withCheck(readCheck(body, overHttp));
  return inventory.withMaintenance(serviceId, notes.slice(0, maxReasonCharacters) || defaultReason);
}

function takenLines({ record: { services, checks, maintenance } }: Inventory): readonly string[] {
  const ownerText = (id: string) => id || 'the node';
  return [
    ...services.filter((each) => !comesFrom('file', each)).map(({ id, name }) => `service ${name} with the id ${id}`),
    ...checks
      .filter((each) => !comesFrom('file', each))
      .map(({ id, kind, serviceId }) => `check ${id} (${kind}) of ${ownerText(serviceId)}`),
    ...[...services, { id: '', maintenance }]
      .filter((each) => each.maintenance !== null)
      .map(({ id }) => `maintenance of ${ownerText(id)}`),
  ].map((text) => printable(`From Consul's data: ${text}`));
}
