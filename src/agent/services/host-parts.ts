/** What a `Host` gets from the agent that assembles it. */

import type { Facilities } from '../../client/calls/facilities.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { AgentConfig } from '../config/agent-config.ts';
import type { Probe } from './check-runner.ts';
import type { MemberCalls } from './member-calls.ts';
import type { FindAddress } from './node/node-address.ts';
import type { HostLog } from './problems.ts';
import type { Store } from './store.ts';

export type HostConfig = Pick<
  AgentConfig,
  'nodeName' | 'nodeMeta' | 'address' | 'datacenter' | 'tokens' | 'allowsScripts' | 'services' | 'checks'
> &
  Partial<Pick<AgentConfig, 'httpPort' | 'dnsPort' | 'serviceDefaults'>>;

export interface HostParts {
  readonly members: MemberCalls;
  readonly facilities: Facilities;
  readonly log: HostLog;
  readonly store: Store;
  readonly probe: Probe;
  readonly followsContainers?: boolean;
  /** The environment of each service that names none. */
  readonly environment?: Environment | undefined;
  /** The node keeps the address of its configuration if this function is absent. */
  readonly findAddress?: FindAddress | undefined;
  /** Returns the token from the agent's options, which has priority over the tokens in the files. */
  readonly token?: (() => string | undefined) | undefined;
}
