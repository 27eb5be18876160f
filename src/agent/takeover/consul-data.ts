/** This file reads what Consul's agent has saved in its `data_dir`, and turns it back into the bodies of requests. */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isObject } from '../../shared/base/is-object.ts';
import { embeddedCheckFields } from '../../shared/consul/known-fields.ts';
import type { Body } from '../config/agent-config.ts';
import { parseObject } from '../json.ts';
import type { CheckOutcome } from '../services/check-runner.ts';

export interface SavedService {
  readonly file: string;
  /** A body for `agent/service/register`, without checks. */
  readonly body: Body;
}

/** Consul saves a maintenance mode as a check, whose notes are the reason. */
export interface SavedCheck {
  readonly file: string;
  readonly id: string;
  /** It is empty for a check of the node. */
  readonly serviceId: string;
  readonly notes: string;
  /** A body for `agent/check/register`. */
  readonly body: Body;
}

/** The last report to a TTL check. */
export interface SavedReport extends CheckOutcome {
  readonly checkId: string;
  readonly expiresAtMs: number;
}

export interface ConsulData {
  readonly services: readonly SavedService[];
  readonly checks: readonly SavedCheck[];
  readonly reports: readonly SavedReport[];
}

export type OnSkipped = (path: string, why: string) => void;

/** The other fields of a saved service are Consul's own, and differ between its releases. */
const registeredFields = 'ID Tags Address Port Ports Meta Weights EnableTagOverride Kind Connect'.split(' ');

/** It changes nothing in the directory, and returns none of Consul's tokens. */
export async function readConsulData(directory: string, onSkipped: OnSkipped): Promise<ConsulData> {
  return {
    services: await readFolder(join(directory, 'services'), serviceIn, onSkipped),
    checks: await readFolder(join(directory, 'checks'), checkIn, onSkipped),
    reports: await readFolder(join(directory, 'checks', 'state'), reportIn, onSkipped),
  };
}

/** @param read returns `null` for a damaged file */
async function readFolder<T>(
  folder: string,
  read: (content: Body, file: string) => T | null,
  onSkipped: OnSkipped,
): Promise<T[]> {
  const unreadable = (path: string, { code }: NodeJS.ErrnoException) => {
    if (code !== 'ENOENT') onSkipped(path, `It cannot be read (${code}). Run the agent as Consul's user.`);
    return null;
  };
  const entries = await readdir(folder, { withFileTypes: true }).catch((error) => unreadable(folder, error));
  // Consul writes each file under a temporary name first.
  const names = (entries ?? []).filter((each) => each.isFile() && !each.name.endsWith('tmp')).map(({ name }) => name);
  const found: T[] = [];
  for (const file of names.sort().map((name) => join(folder, name))) {
    const text = await readFile(file, 'utf8').catch((error) => unreadable(file, error));
    if (text === null) continue;
    const value = read(parseObject(text), file);
    if (value) found.push(value);
    else onSkipped(file, 'The file is damaged.');
  }
  return found;
}

function serviceIn({ Service: service }: Body, file: string): SavedService | null {
  if (!isObject(service)) return null;
  // Consul adds these tagged addresses itself.
  const isDerived = ([tag, value]: [string, unknown]) =>
    /^[lw]an_ipv[46]$/.test(tag) && isObject(value) && value.Address === service.Address && value.Port === service.Port;
  const tagged = Object.entries(service.TaggedAddresses ?? {}).filter((entry) => !isDerived(entry));
  const body = {
    ...only(service, registeredFields),
    Name: service.Service,
    TaggedAddresses: Object.fromEntries(tagged),
  };
  return { file, body };
}

function checkIn({ Check: check, ChkType: definition }: Body, file: string): SavedCheck | null {
  if (!isObject(check)) return null;
  const { CheckID: id, ServiceID: serviceId = '', Notes: notes = '', Name } = check;
  if (typeof id !== 'string' || typeof serviceId !== 'string' || typeof notes !== 'string') return null;
  const probe = isObject(definition) ? only(definition, embeddedCheckFields) : {};
  return { file, id, serviceId, notes, body: { ...probe, CheckID: id, ServiceID: serviceId, Notes: notes, Name } };
}

function reportIn({ CheckID: checkId, Status: status, Output: output, Expires: seconds }: Body): SavedReport | null {
  if (typeof checkId !== 'string' || typeof output !== 'string' || typeof seconds !== 'number') return null;
  if (status !== 'passing' && status !== 'warning' && status !== 'critical') return null;
  return { checkId, status, output, expiresAtMs: seconds * 1_000 };
}

function only(object: Body, fields: readonly string[]): Body {
  return Object.fromEntries(Object.entries(object).filter(([field]) => fields.includes(field)));
}
