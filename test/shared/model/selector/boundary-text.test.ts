import { expect, test } from 'vitest';
import { boundaryText, type Refusal } from '../../../../src/shared/model/selector/boundary-text.ts';

const naming = 'To call another environment, name it in the lookup.';
const sharing = `To share production's instances with all environments, add "manifest_shared: true" to their metadata.`;

test.each<[Omit<Refusal, 'service'>, string | undefined]>([
  [{ caller: 'staging', environments: [] }, undefined],
  [{ caller: 'production', environments: [undefined], claims: ['production'] }, undefined],
  [
    { caller: 'staging', environments: ['production', 'development', 'production'] },
    `The service 'db' has instances in development and production, but a caller in staging does not reach those environments. ${naming} ${sharing}`,
  ],
  [
    { caller: 'staging', environments: [undefined] },
    `The service 'db' has instances in production, but a caller in staging does not reach that environment. ${sharing} An instance without an environment belongs to production; if it is meant for staging, register it there.`,
  ],
  [
    { caller: 'plain', environments: ['staging'], claims: ['production', 'staging'] },
    `The service 'db' has instances in staging, but production has it too or keeps its name, so a caller without an environment gets only the instances in production. ${naming} If the service has left production for good, release the name with "chora-manifest expect db 0".`,
  ],
  [
    { caller: 'pr-1-on-staging', environments: ['staging'], claims: ['staging', 'pr-1-on-staging'] },
    `The service 'db' has instances in staging, but pr-1-on-staging has it too or keeps its name, so a caller in pr-1-on-staging gets only the instances in pr-1-on-staging. ${naming} If the service has left pr-1-on-staging for good, release the name with "chora-manifest expect db 0 --environment pr-1-on-staging".`,
  ],
  [
    { caller: 'staging', environments: ['development'], claims: ['staging', 'development'] },
    `The service 'db' has instances in development, but staging has it too, so a caller in staging gets only the instances in staging. ${naming}`,
  ],
])('explains %j', (refusal, text) => {
  expect(boundaryText({ service: 'db', ...refusal })).toBe(text);
});
