/** This file writes keys and sessions as Consul's JSON. `JSON.stringify` cannot do that, because it has no 64-bit numbers. */

import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import type { SessionRights } from '../../../../shared/model/keys/session-service.ts';
import { folderOf, type KeyEntry } from '../../../../shared/replicated/keys/keys.ts';
import type { Session } from '../../../../shared/replicated/keys/sessions.ts';
import type { RestReply } from '../../http/route.ts';

/** A longer response is sent in parts of about this size, so that it neither blocks the event loop nor fills the heap. */
const bytesPerPart = 256 * 1024;

/** One call of `JSON.stringify` for many names costs much less than a call for each name. */
const namesPerGroup = 128;

export function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

export function entryJson({ key, value, flags, lockIndex, session, createIndex, modifyIndex }: KeyEntry): string {
  const encoded = value.length === 0 ? 'null' : `"${bufferOf(value).toString('base64')}"`;
  const holder = session === undefined ? '' : `"Session":${JSON.stringify(session)},`;
  return `{"LockIndex":${lockIndex},"Key":${JSON.stringify(key)},"Flags":${flags},"Value":${encoded},${holder}"CreateIndex":${createIndex},"ModifyIndex":${modifyIndex}}`;
}

export function sessionJson(session: Session, rights?: SessionRights): string {
  const { createIndex } = session;
  const checks = session.checks.filter(({ shownId }) => !session.nodeChecks.includes(shownId));
  return JSON.stringify({
    ID: session.id,
    Name: session.name,
    Node: session.node,
    LockDelay: session.lockDelayNs,
    Behavior: session.behavior,
    TTL: session.ttlText,
    NodeChecks: session.nodeChecks,
    ServiceChecks: checks.length === 0 ? null : checks.map(({ shownId }) => ({ ID: shownId, Namespace: '' })),
    CreateIndex: createIndex,
    ModifyIndex: createIndex,
    ManifestRights: rights,
  });
}

/** Sends the keys, each cut after the first separator behind the prefix. */
export function sendNames(reply: RestReply, entries: readonly KeyEntry[], prefix: string, separator: string): void {
  sendList(reply, groupsOfNames(entries, prefix, separator), (names) => JSON.stringify(names).slice(1, -1));
}

/** The entries are sorted, so the keys of a folder are neighbours. */
function* groupsOfNames(entries: readonly KeyEntry[], prefix: string, separator: string): Generator<string[]> {
  let names: string[] = [];
  let last: string | undefined;
  for (const { key } of entries) {
    const folder = folderOf(key, prefix, separator);
    if (folder !== undefined && folder === last) continue;
    last = folder;
    if (names.push(folder ?? key) < namesPerGroup) continue;
    yield names;
    names = [];
  }
  if (names.length > 0) yield names;
}

/** Sends a JSON array, with `before` and `after` around it. A long array is sent as a stream. */
export function sendList<T>(
  reply: RestReply,
  items: Iterable<T>,
  jsonOf: (item: T) => string,
  [before, after]: readonly [string, string] = ['', ''],
): void {
  const iterator = items[Symbol.iterator]();
  let next = iterator.next();
  const partAfter = (start: string): Buffer => {
    let text = start;
    while (!next.done && text.length < bytesPerPart) {
      text += jsonOf(next.value);
      next = iterator.next();
      if (!next.done) text += ',';
    }
    return Buffer.from(next.done ? `${text}]${after}` : text);
  };
  async function* allParts(first: Buffer): AsyncGenerator<Buffer> {
    yield first;
    while (!next.done) {
      await setImmediate();
      yield partAfter('');
    }
  }
  const first = partAfter(`${before}[`);
  reply.type('application/json').send(next.done ? first : Readable.from(allParts(first), { objectMode: false }));
}
