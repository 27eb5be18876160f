import type { Mutation } from '../mutation.ts';
import { acceptedRequestMutations } from './accepted-requests.ts';
import { agentMutations } from './agents.ts';
import { apiMutations } from './apis.ts';
import { checkMutations } from './checks.ts';
import { clientPartitionMutations } from './client-partitions.ts';
import { fleetMutations } from './fleet.ts';
import { furtherEnvironmentMutations } from './further-environments.ts';
import { healingMutations } from './healing.ts';
import { hiddenInstanceMutations } from './hidden-instances.ts';
import { limitedTokenMutations } from './limited-tokens.ts';
import { limitMutations } from './limits.ts';
import { lockMutations } from './locks.ts';
import { massRestartMutations } from './mass-restarts.ts';
import { memberMutations } from './member.ts';
import { membershipMutations } from './membership.ts';
import { operationMutations } from './operation.ts';
import { overloadMutations } from './overload.ts';
import { presumptionMutations } from './presumptions.ts';
import { previewMutations } from './previews.ts';
import { pythonClientMutations } from './python-client.ts';
import { raftMutations } from './raft.ts';
import { raftSearchMutations } from './raft-search.ts';
import { regionMutations } from './regions.ts';
import { registryMutations } from './registry.ts';
import { restartMutations } from './restarts.ts';
import { sourceMutations } from './sources.ts';
import { storageMutations } from './storage.ts';
import { typescriptClientMutations } from './typescript-client.ts';
import { verdictMutations } from './verdicts.ts';
import { visibilityMutations } from './visibility.ts';

const layers = [
  raftMutations,
  raftSearchMutations,
  memberMutations,
  operationMutations,
  healingMutations,
  membershipMutations,
  limitMutations,
  overloadMutations,
  checkMutations,
  lockMutations,
  sourceMutations,
  regionMutations,
  agentMutations,
  restartMutations,
  registryMutations,
  presumptionMutations,
  verdictMutations,
  visibilityMutations,
  acceptedRequestMutations,
  fleetMutations,
  furtherEnvironmentMutations,
  previewMutations,
  clientPartitionMutations,
  apiMutations,
  limitedTokenMutations,
  hiddenInstanceMutations,
  storageMutations,
  massRestartMutations,
  typescriptClientMutations,
  pythonClientMutations,
];

/** The bugs are sorted by problem, and those without a number come last. */
export const allMutations: readonly Mutation[] = layers
  .flat()
  .sort((left, right) => (left.problem ?? Number.POSITIVE_INFINITY) - (right.problem ?? Number.POSITIVE_INFINITY) || 0);
