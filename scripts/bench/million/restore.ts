import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { encodeSnapshotFile } from '../../../src/consensus/storage/snapshot-file.ts';
import { backUpDirectory, readBackupFile, restoreBackup, saveBackup } from '../../../src/member/backup/backup-files.ts';
import { registrationFromJson, written } from '../../../src/shared/replicated/stored/logged-registration.ts';
import { instanceOf } from '../../../src/state/registry/catalog/packed-registration.ts';
import { CaptureDecoder, encodeCapture, type RegistryCapture } from '../../../src/state/registry/snapshot.ts';
import { fillText } from '../load/template.ts';
import { records, servicesCount } from '../records.ts';
import type { Stage } from '../scenario.ts';
import { seed } from '../seed.ts';
import type { System } from '../systems/system.ts';

/**
 * Stops the members, and restores a backup with the instances 0 to `count` - 1. Registering a million instances
 * would take seven minutes. So one instance of each service registers, and their backup is extended and restored.
 * @returns the size of the backup in bytes
 */
export async function restoreFleet(stage: Stage, system: System, count: number): Promise<number> {
  await seed(stage, system, servicesCount);
  const leader = await system.leader();
  const members = system.grpcTargets.map((_, i) => i);
  await Promise.all(members.map((i) => system.killMember(i)));

  const parts: Uint8Array[] = [];
  for await (const part of await backUpDirectory(system.dataDirectory(leader))) parts.push(part);
  const small = Buffer.concat(parts);
  const decoder = new CaptureDecoder();
  const { meta, origin } = await readBackupFile(
    { path: 'the backup of the first instances', read: async (at, size) => small.subarray(at, at + size) },
    (chunk) => decoder.push(chunk),
  );
  if (!origin) throw new Error('The backup of the first instances names no cluster.');

  const file = join(stage.directory, 'fleet.snapshot');
  const large = encodeSnapshotFile(meta, encodeCapture(extended(decoder.finish(), count)), origin);
  const { sizeBytes } = await saveBackup(file, Readable.from(large), stage.signal);
  for (const directory of members.map((i) => system.dataDirectory(i))) {
    rmSync(directory, { recursive: true });
    mkdirSync(directory, { mode: 0o700 });
  }
  // A cluster can begin with only one backup, so the first member sends it to the others.
  await restoreBackup(file, system.dataDirectory(0), Date.now());
  rmSync(file);
  return sizeBytes;
}

/** Adds further instances of each service, with the records that their registrations would have. */
function extended(capture: RegistryCapture, count: number): RegistryCapture {
  const { header } = capture;
  const instances = Array.from(capture.instances, instanceOf);
  const firstOf = new Map(instances.map((instance) => [instance.registration.name, instance]));
  const templates = records.map(({ name, id, interfaces, metadata }) => {
    const first = firstOf.get(name);
    if (!first) throw new Error(`The backup has no instance of ${name}.`);
    const { registration } = first;
    return {
      first,
      json: written({ ...registration, id, interfaces, metadata: { ...registration.metadata, ...metadata } }),
    };
  });
  let { revision, nextLeaseId } = header;
  for (let number = servicesCount; number < count;) {
    for (const { first, json } of templates) {
      const registration = registrationFromJson(fillText(json, number++));
      instances.push({ ...first, registration, leaseId: nextLeaseId++, revision: ++revision });
    }
  }
  return { ...capture, header: { ...header, revision, nextLeaseId }, instances };
}
