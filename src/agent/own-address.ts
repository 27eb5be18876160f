/** Finds the address of the node in the same way for a running agent and for a dry run. */

import type { AgentLog } from './agent-log.ts';
import { addressFinder, type System, systemNetwork } from './config/address-finder.ts';
import type { AgentConfig } from './config/agent-config.ts';
import { FoundMembersFile, foundMembersPath } from './forward/found-members.ts';
import { type FindAddress, NodeAddress } from './services/node/node-address.ts';
import { formerAddress } from './services/saved-state.ts';
import { TakeoverStore } from './takeover/takeover.ts';

interface Setup {
  readonly config: AgentConfig;
  readonly urls: readonly string[];
  readonly dataDirectory: string;
  readonly log: AgentLog;
  readonly system?: System;
}

/** Returns `undefined` if the files name the address itself. */
export function ownAddressFinder({ config, urls, dataDirectory, log, system }: Setup): FindAddress | undefined {
  const file = new FoundMembersFile(foundMembersPath(dataDirectory), urls, log);
  const discovered = async () => (await file.read())?.members.map(({ address }) => address) ?? [];
  return config.addressRule && addressFinder(config.addressRule, systemNetwork(urls, discovered, system));
}

/** Returns the address with which an agent would start now. It changes no file. */
export async function addressAtStart(setup: Setup): Promise<string> {
  const { config, dataDirectory, log } = setup;
  const store = new TakeoverStore(dataDirectory, config, log);
  const address = new NodeAddress(config.address, ownAddressFinder(setup), log);
  await address.start((await store.wouldTakeOver()) ? config.address : formerAddress(await store.peek()));
  return address.value;
}
