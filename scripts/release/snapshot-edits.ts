import { DiskFiles } from '../../src/consensus/storage/files.ts';
import {
  listSnapshots,
  readSnapshotFile,
  StagedSnapshot,
  snapshotPath,
} from '../../src/consensus/storage/snapshot-file.ts';
import { CaptureDecoder, encodeCapture, type RegistryCapture } from '../../src/state/registry/snapshot.ts';

/** Rewrites the snapshot of a stopped member, for a state that requests cannot cause, or only with a large log. */
export async function editSnapshot(
  directory: string,
  edit: (capture: RegistryCapture) => RegistryCapture,
): Promise<void> {
  const files = new DiskFiles(directory);
  const [position] = await listSnapshots(files);
  if (!position) throw new Error(`${directory} has no snapshot.`);
  const [path, decoder] = [snapshotPath(position), new CaptureDecoder()];
  const file = await files.open(path);
  const { meta, logStartIndex } = await readSnapshotFile(file, path, (chunk) => decoder.push(chunk));
  await file.close();
  const staged = await StagedSnapshot.create(files, (work) => work(), meta, 1);
  for (const chunk of encodeCapture(edit(decoder.finish()))) await staged.append(chunk);
  (await staged.finish(logStartIndex)).release();
}
