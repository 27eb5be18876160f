import { expect } from 'vitest';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { call } from '../../harness/rest.ts';

/** Checks the invitations and the tokens that `writeInvitations` in scripts/release/level-11.ts has left behind. */
export async function expectInvitations(
  url: string,
  secrets: Readonly<Record<string, Record<string, string>>>,
): Promise<void> {
  const { tokens } = await callAsAdmin(url, 'GET', 'tokens');
  for (const [position, prefix] of ['in-snapshot', 'in-log'].entries()) {
    expect(tokens).toContainEqual(expect.objectContaining({ node: `${prefix}-1`, write: ['pg', 'web'] }));
    const enrol = async (kind: string, number: number) => {
      const body = {
        secret: secrets[prefix]?.[kind],
        node: `${prefix}-${number}`,
        token_hash: `${position}${number}`.repeat(32),
      };
      return (await call(url, 'POST', '/v1/enrolments', body)).body;
    };
    expect((await enrol('revoked', 2)).message).toContain('was revoked');
    expect((await enrol('usedUp', 2)).message).toContain('is used up');
    // Only an open invitation gets as far as the name. It lasts a year at most, and the data is kept for longer.
    expect((await enrol('open', 1)).message).toMatch(/already has a token|expired at/);
  }
}

/** Checks what `writeExternalNode` in scripts/release/level-11.ts has left behind. */
export async function expectExternalNodes(url: string): Promise<void> {
  const ping = { CheckID: 'ping', ServiceID: '', Definition: { TCP: '127.0.0.1:19499', Interval: '30s' } };
  for (const Node of ['external-in-snapshot', 'external-in-log']) {
    expect(await callAsAdmin(url, 'GET', `health/service/${Node}`)).toMatchObject([
      { Node: { Node, Meta: { team: 'data' } }, Checks: [ping, { CheckID: 'serfHealth' }] },
    ]);
  }
}
