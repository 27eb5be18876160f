import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { givenInvitation } from '../../../src/cli/setup/given-invitation.ts';

const invitation = `mjt_${'p'.repeat(43)}.${'s'.repeat(32)}`;
const address = '[fd00::1]:8503';
const command = `chora-manifest setup '${address}' ${invitation}`;
const directory = mkdtempSync(join(tmpdir(), 'manifest-invitation-'));
afterAll(() => rmSync(directory, { recursive: true }));

function saved(content: string | Buffer): string {
  writeFileSync(join(directory, 'file'), content);
  return join(directory, 'file');
}

test.each([
  ['only the invitation', [address], invitation],
  ['a byte order mark and CRLF', [address], `\ufeff${invitation}\r\n`],
  ['the command and a byte order mark', [], Buffer.from(`\ufeff${command}\r\n`)],
  ['the whole output', [], `Run this:\n\n${command}\n\nKeep it secret.\n`],
  ['another address than the argument', [address], `chora-manifest join 10.0.0.1:8503 ${invitation}`],
])('reads a file with %s', (_title, args, content) => {
  expect(givenInvitation(args, saved(content))).toEqual({ address, invitation });
});

test.each([
  ['no complete invitation', () => givenInvitation([address, invitation.slice(0, -1)], undefined)],
  ['must come before', () => givenInvitation([invitation, address], undefined)],
  ['HOST:PORT', () => givenInvitation([], saved(invitation))],
  ['too many', () => givenInvitation(['setup', address, invitation], undefined)],
  ['several invitations', () => givenInvitation([], saved(`${command}\n${command.replace('ppp', 'qqq')}`))],
  ['name of a file', () => givenInvitation([address], invitation)],
])('reports "%s", and does not quote the secret', (problem, read) => {
  expect(read).toThrow(problem);
  expect(read).not.toThrow('ssss');
});
