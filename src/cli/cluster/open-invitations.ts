import type { InvitationList, InvitationRecord } from '../../shared/model/access/invitations.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { CommandError, exitCodes, usageError } from '../terminal/exit-codes.ts';
import { type Column, type OutputFormat, printable, renderData, renderTable } from '../terminal/output.ts';
import { maxWaitMs, survey, viewsOf } from './member-views.ts';
import { askAsOperator, callAsOperator } from './operator-call.ts';
import type { OperatorFlags } from './operator-options.ts';

type Row = InvitationRecord & { readonly member: string };

interface Collected {
  readonly rows: readonly Row[];
  /** The REST address of each member that responded, by its name. */
  readonly addresses: ReadonlyMap<string, string>;
  /** Has one line for each member whose invitations are unknown. */
  readonly gaps: readonly string[];
}

const columns: readonly Column<Row>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'NEW MEMBER', value: ({ node, replaces }) => (replaces ? `${node} in place of ${replaces}` : node) },
  { title: 'ROLE', value: ({ role }) => role },
  { title: 'CREATED BY', value: ({ created_by }) => created_by },
  { title: 'ISSUING MEMBER', value: ({ member }) => member },
  { title: 'EXPIRES', value: ({ expires_at }) => expires_at },
];

/** @throws CommandError after the list is printed, if the list may be incomplete */
export async function listInvitations(
  flags: OperatorFlags & { readonly output: OutputFormat },
  io: CommandIo,
): Promise<void> {
  const { rows, gaps } = await collect(flags);
  io.write((await renderData(rows, flags.output)) ?? `${renderTable(columns, rows, io.colour)}\n`);
  if (gaps.length > 0) throw incomplete('the list may be incomplete', gaps);
}

export async function revokeInvitation(id: string, flags: OperatorFlags, io: CommandIo): Promise<void> {
  // The argument is never quoted in an error, because the user may have pasted the secret invitation itself.
  const listHint = '"chora-manifest member invitations" shows the ids';
  if (!/^[0-9a-f]{12}$/.test(id)) {
    throw usageError('ID must be the 12 characters that name an invitation', listHint);
  }
  const { rows, addresses, gaps } = await collect(flags);
  const url = addresses.get(rows.find((row) => row.id === id)?.member ?? '');
  if (url === undefined) {
    if (gaps.length > 0) throw incomplete('nothing was revoked, and the invitation may still be open', gaps);
    throw new CommandError(
      'no member has an open invitation with this id',
      exitCodes.notFound,
      `${listHint}, and "chora-manifest audit" shows whether an invitation was used`,
    );
  }
  await callAsOperator({ ...flags, url }, { method: 'DELETE', path: `/v1/cluster/invitations/${id}` });
  io.write(`The invitation ${id} is revoked.\n`);
}

/** Asks every member, because each member knows only the invitations that it has issued. */
async function collect(flags: OperatorFlags): Promise<Collected> {
  const { cluster, verified } = await survey(await viewsOf(flags, maxWaitMs), flags, maxWaitMs);
  const addresses = new Map(verified.flatMap(({ status, address }) => (status ? [[status.node, address]] : [])));
  const gaps = cluster.members.filter(({ id }) => !addresses.has(id)).map(({ id }) => `${id} does not respond`);
  const asking = [...addresses].map(async ([member, url]): Promise<readonly Row[]> => {
    try {
      const list = await askAsOperator<InvitationList>(
        { ...flags, url },
        { method: 'GET', path: '/v1/cluster/invitations' },
      );
      // A load balancer can pass two requests to different members.
      if (list.member !== member) throw new Error(`its address led to ${list.member}`);
      return list.invitations.map((invitation) => ({ ...invitation, member }));
    } catch (error) {
      const { exitCode, code, message } = error as { exitCode?: number; code?: string; message: string };
      if (exitCode === exitCodes.unauthorized || code === 'forbidden') throw error;
      gaps.push(`${member}: ${message}`);
      return [];
    }
  });
  return { rows: (await Promise.all(asking)).flat(), addresses, gaps };
}

function incomplete(consequence: string, gaps: readonly string[]): CommandError {
  return new CommandError(
    [consequence, ...gaps.map(printable)].join('\n  '),
    exitCodes.unavailable,
    'give the address of each running member in --url. A member loses its invitations when it stops or restarts',
  );
}
