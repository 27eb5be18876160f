import type { Capabilities } from '../../../shared/replicated/feature-levels.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import { BlockEncoder } from '../../instance-encoding/instance-blocks.ts';
import { lineOf } from '../../instance-encoding/instance-lines.ts';
import { instanceOf, textsOf } from '../catalog/packed-registration.ts';

const instancesPerBlock = 128;

/** Encodes the instances for the snapshot of a cluster without the capability `instanceColumns`. */
export function* encodeWithoutColumns(
  instances: Iterable<InstanceHeader>,
  has: Capabilities,
): Generator<string, void, undefined> {
  if (has.instanceBlocks) yield* encodeBlocks(instances);
  else for (const instance of instances) yield lineOf(instanceOf(instance));
}

function* encodeBlocks(instances: Iterable<InstanceHeader>): Generator<string, void, undefined> {
  const encoder = new BlockEncoder();
  let count = 0;
  for (const instance of instances) {
    encoder.addHeader(instance, textsOf(instance.registration));
    if (++count % instancesPerBlock === 0) yield* encoder.takeLines();
  }
  yield* encoder.takeLines();
}
