import type { MemoryCluster } from './memory-cluster.ts';

/** Makes a follower lag: it hears its leader, but learns of no new entries until the returned function is called. */
export function withholdLog({ network }: MemoryCluster, id: string): () => void {
  const { deliveryRule } = network;
  network.deliveryRule = (from, to, message) =>
    to === id && message.type === 'append-request' ? [] : deliveryRule(from, to, message);
  return () => {
    network.deliveryRule = deliveryRule;
  };
}
