import type { PeerBatch } from './peer-codec.ts';
import type { PeerIdentity } from './transport.ts';

/**
 * Checks that a batch is meant for this member, because addresses are reused and several clusters can share a network.
 * @param sender the sender of the earlier batches on this stream; `null` for the first batch
 * @returns a description of the mismatch, or `null` if the batch is acceptable
 */
export function checkEnvelope(
  batch: Pick<PeerBatch, 'sender' | 'to' | 'protocolVersion'>,
  own: PeerIdentity,
  ownProtocolVersion: number,
  sender: string | null,
): string | null {
  if (batch.protocolVersion !== ownProtocolVersion) {
    return `'${batch.sender.nodeId}' speaks version ${batch.protocolVersion} of the peer protocol, '${own.nodeId}' speaks version ${ownProtocolVersion}`;
  }
  if (batch.sender.clusterId !== own.clusterId) {
    return `a message of cluster '${batch.sender.clusterId}' reached '${own.nodeId}' of cluster '${own.clusterId}'`;
  }
  if (batch.to !== own.nodeId) return `a message for '${batch.to}' reached '${own.nodeId}'`;
  if (batch.sender.nodeId === '' || batch.sender.nodeId === own.nodeId) {
    return `'${batch.sender.nodeId}' cannot be the name of a peer of '${own.nodeId}'`;
  }
  if (sender !== null && sender !== batch.sender.nodeId) {
    return `'${batch.sender.nodeId}' sent messages on the stream of '${sender}'`;
  }
  return null;
}
