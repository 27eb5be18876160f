import { memberIds } from '../../consensus/raft/membership.ts';
import type { Membership, NodeId } from '../../consensus/raft/types.ts';
import { encodeSnapshotFile, type SnapshotOrigin } from '../../consensus/storage/snapshot-file.ts';
import type { Scheduler } from '../../shared/base/runtime/scheduler.ts';
import type { RegistryState } from '../../state/registry/registry-state.ts';
import { encodeCapture } from '../../state/registry/snapshot.ts';
import { memberInstance } from '../context/members-service.ts';
import type { RestoreOptions } from '../context/settings.ts';
import type { Fingerprints } from './fingerprints.ts';

/** The addresses of a member, as far as they are known. */
export interface MemberPlace {
  readonly id: NodeId;
  readonly peer?: string | undefined;
  readonly rest?: string | undefined;
  readonly grpc?: string | undefined;
}

/** What a member records about its options and secrets. Earlier releases omit the fields of this interface. */
export interface RecordedOptions extends RestoreOptions {
  /** Whether `options` has every inherited option that differs from its default. */
  readonly hasAllOptions?: true;
  readonly fingerprints?: Fingerprints;
}

/**
 * What a restore needs to start a member like a member of the old cluster. It has no secrets. Backups of earlier releases lack
 * these fields.
 */
export interface BackupOrigin extends SnapshotOrigin, RecordedOptions {
  readonly savedBy?: NodeId;
  readonly members?: readonly MemberPlace[];
}

/** Encodes the state at one revision. Writes that are applied while the bytes are read do not change the backup. */
export async function encodeBackup(
  state: RegistryState,
  scheduler: Scheduler,
  membership: Membership,
  origin: BackupOrigin,
  peers?: ReadonlyMap<NodeId, string>,
): Promise<AsyncIterable<Uint8Array>> {
  const capture = await scheduler.inSlices(state.capturing());
  const { appliedIndex: index, term } = capture.header;
  const members = memberIds(membership).map((id): MemberPlace => {
    const instance = memberInstance(id);
    const { REST: rest, gRPC: grpc } = state.catalog.registrationOf(instance.name, instance.id)?.interfaces ?? {};
    return { id, peer: membership.joined.find((each) => each.id === id)?.address || peers?.get(id), rest, grpc };
  });
  const described: BackupOrigin = { ...origin, members };
  const parts = encodeSnapshotFile({ index, term, membership }, encodeCapture(capture), described);
  return (async function* () {
    for (const part of parts) {
      yield part;
      await scheduler.next();
    }
  })();
}
