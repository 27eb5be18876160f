import { beforeAll } from 'vitest';
import type { Environment } from '../../../../../src/shared/replicated/records.ts';
import { run } from '../../../../cli/command-line.ts';
import { type MemberApis, startMemberApis } from '../member-apis.ts';
import { program } from '../nodes/hosts.ts';

export const webRights = { write: ['web'], read_services: ['billing', 'shared-*'], environments: ['staging'] };

export const placed = (name: string, id: string, environment: Environment, metadata: object = {}) => ({
  ...program(name, id),
  permanent: true,
  metadata: { environment, ...metadata },
});

/** Starts a member for the tests of a file. Each name or id that `web` may not see contains the word `secret`. */
export function useLimitedReader() {
  const shared = {
    apis: undefined as unknown as MemberApis,
    /** A token with `webRights`. */
    web: '',
    command: (token: string, ...words: string[]) => run([...words, '--url', shared.apis.url, '--token', token]),
  };
  beforeAll(async () => {
    const apis = await startMemberApis({ operator: { admin: true } });
    Object.assign(shared, { apis, web: await apis.secured.create('web', webRights) });
    await apis.registry.register(placed('billing', 'billing-1', 'staging', { dependencies: ['shared-db'] }));
    await apis.registry.register(placed('billing', 'secret-1', 'production'));
    await apis.registry.register(placed('secret-payroll', 'secret-2', 'staging', { dependencies: ['billing'] }));
    return () => apis.stop();
  });
  return shared;
}
