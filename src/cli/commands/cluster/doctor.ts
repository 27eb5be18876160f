import { existsSync, lstatSync, rmSync, statSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { z } from 'zod';
import { creatingFile, writingInto } from '../../../server/config/owner-writes.ts';
import { pastLinksOfRoot } from '../../../server/config/root-links.ts';
import { version } from '../../../shared/base/runtime/version.ts';
import { isBeyondReadLimit } from '../../../shared/model/access/limited-reads.ts';
import { ConsulApi, readBody } from '../../../sync/consul/consul-api.ts';
import { checksOf, type DoctorCheck, needsCredentials } from '../../cluster/checks.ts';
import { type StatusView, survey, viewsOf } from '../../cluster/member-views.ts';
import { checkServices } from '../../cluster/service-checks.ts';
import { httpClient } from '../../options/command-transport.ts';
import { addConnectionOptions, type ConnectionFlags, readCa } from '../../options/connection-options.ts';
import { parseDurationMs } from '../../options/flag-values.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, usageError } from '../../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../../terminal/help.ts';
import { type Column, renderData, renderTable, toJson } from '../../terminal/output.ts';

interface DoctorFlags extends ConnectionFlags {
  readonly bundle?: string;
}

/** Docker and Podman create one of these files in each container. */
const containerMarks = ['/.dockerenv', '/run/.containerenv'];

const colours = { ok: 'green', warning: 'yellow', problem: 'red' } as const;

const columns: readonly Column<DoctorCheck>[] = [
  { title: 'CHECK', value: ({ check }) => check },
  { title: 'RESULT', value: ({ result }) => result, colour: ({ result }) => colours[result] },
  { title: 'DETAILS', value: ({ details }) => details },
];

export function addDoctorCommand(program: CommandWithHelp, io: CommandIo): void {
  addConnectionOptions(program.command('doctor'))
    .description(
      'Finds all members from the addresses in --url, and asks each of them about its disk, clock, memory, options and ' +
        'connections to the others. Also checks the leader, the versions, whether DNS and TLS settings differ, and how many failures the cluster tolerates. ' +
        'Before an upgrade, it lists the services whose callers will get other instances.',
    )
    .option('--bundle <FILE>', 'also write all responses to a JSON file for a bug report')
    .addExamples(`
  $ chora-manifest doctor
  $ chora-manifest doctor --url http://10.0.0.2:8500 --bundle manifest-support.json

The bundle has the names and addresses of the members, and the findings, but no secrets, tokens or registrations.
The exit code is 1 if there is a problem. Warnings do not change it.
`)
    .action((flags: DoctorFlags) => examine(flags, io));
}

async function examine(flags: DoctorFlags, io: CommandIo): Promise<void> {
  const timeoutMs = parseDurationMs(flags.timeout, '--timeout');
  const given = await viewsOf(flags, timeoutMs);
  // If no member responded, `survey` throws. The bundle is written first, so that a bug report at least has the errors.
  if (flags.bundle !== undefined && given.every(({ status }) => status === null))
    await writeBundle(flags.bundle, [], given);
  const all = await survey(given, flags, timeoutMs);
  const apiAt = ({ address, options }: StatusView): ConsulApi =>
    new ConsulApi([address], { ...options, ca: readCa(flags), httpClient }, 'use a token that may read');
  const [first] = all.verified;
  if (first) await requireReports(first);
  const isThroughAgent = first && [...all.discovered.values()].some(needsCredentials) && (await isAgent(apiAt(first)));
  const findings = checksOf(all, {
    isThroughAgent: Boolean(isThroughAgent),
    isInContainer: containerMarks.some(existsSync),
  });
  const asked = all.verified.find(({ status }) => status?.leader);
  if (asked) findings.push(...(await checkServices(asked, apiAt(asked), timeoutMs)));
  io.write((await renderData(findings, flags.output)) ?? `${renderTable(columns, findings, io.colour)}\n`);
  if (flags.bundle !== undefined) await writeBundle(flags.bundle, findings, [...given, ...all.discovered.values()]);
  const { length } = findings.filter(({ result }) => result === 'problem');
  if (length > 0) throw new CommandError(`found ${length} ${length === 1 ? 'problem' : 'problems'}`);
}

/** A limited reader gets statuses without findings, so every check would seem to pass. */
async function requireReports({ member, options }: StatusView): Promise<void> {
  await member.figures(options).catch((error: unknown) => {
    if (isBeyondReadLimit(error)) throw error;
  });
}

async function isAgent(api: ConsulApi): Promise<boolean> {
  const self = z.object({ Config: z.object({ Server: z.boolean() }) });
  return readBody(await api.attempt({ method: 'GET', path: '/v1/agent/self' }), self)?.Config.Server === false;
}

async function writeBundle(
  file: string,
  findings: readonly DoctorCheck[],
  views: readonly StatusView[],
): Promise<void> {
  const members = await Promise.all(views.map(responsesOf));
  const bundle = { created_at: new Date().toISOString(), version, findings, members };
  const text = `${toJson(bundle, 2)}\n`;
  await creatingFile(file, async (path) => {
    try {
      if (lstatSync(path, { throwIfNoEntry: false }))
        await writingInto(pastLinksOfRoot(file), (pinned) => replaceBundle(pinned, text));
      else await writeFile(path, text, { flag: 'wx' });
    } catch (error) {
      // A partly written bundle is deleted, unless the path is a device or a symbolic link.
      if ((error as NodeJS.ErrnoException).syscall === 'write' && lstatSync(path).isFile()) rmSync(path);
      throw error;
    }
  }).catch(({ message }: Error) => {
    throw usageError(`--bundle "${file}": ${message}`);
  });
}

async function replaceBundle(file: string, text: string): Promise<void> {
  const found = statSync(file, { throwIfNoEntry: false });
  if (found?.isFile() && found.size > 0 && !/^\{\s*"created_at"/.test(await readFile(file, 'utf8'))) {
    throw new Error('the file exists and is not a bundle. Choose another name, or delete the file first.');
  }
  await writeFile(file, text);
}

async function responsesOf(view: StatusView) {
  const { address, member, options } = view;
  if (view.status === null) return { address, error: view.error.message };
  const orError = (response: Promise<unknown>) => response.catch(({ message }: Error) => ({ error: message }));
  const [health, figures] = await Promise.all([orError(member.health(options)), orError(member.figures(options))]);
  return { address, status: view.status, health, figures };
}
