import { execFile } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { clusterSecret } from '../../../../test/harness/cluster.ts';
import { median } from '../../percentiles.ts';
import {
  after,
  counting,
  type Expected,
  fill,
  fillJson,
  http,
  including,
  only,
  type Reply,
  type Round,
  type Row,
  readingAll,
  shared,
  type TableOf,
  undone,
} from '../row.ts';
import type { Target } from '../target.ts';
import { hundred, registerLocal } from './consul.ts';
import * as rest from './rest.ts';

/** Bash reports the CPU time of a program in milliseconds, whereas `/proc` has only hundredths of a second. */
async function timed(target: Target, words: readonly string[]): Promise<Required<Reply>> {
  const { url, directory } = target;
  const env = {
    PATH: process.env.PATH,
    HOME: directory,
    TIMEFORMAT: '%3U %3S',
    MANIFEST_URL: url,
    CONSUL_HTTP_ADDR: url,
    CHECKPOINT_DISABLE: '1',
  };
  const options = { cwd: directory, env, maxBuffer: 2 ** 30, timeout: 120_000 };
  // The exit code is part of the text, because a report of a problem is no failure.
  const script = 'time "$@" 2>&1 </dev/null; echo "exit code $?"';
  const { stdout, stderr } = await promisify(execFile)('bash', ['-c', script, 'bash', ...words], options);
  return { text: stdout, ownMs: 1_000 * stderr.split(' ').reduce((sum, seconds) => sum + Number(seconds), 0) };
}

async function measureStartOfNode(target: Target): Promise<number> {
  const samples: number[] = [];
  while (samples.length < 7) samples.push((await timed(target, [process.execPath, '--eval', '0'])).ownMs);
  return median(samples);
}

/**
 * A command's CPU time counts without that of the start of Node.js.
 * @param input is written to the file `input.json`
 */
function run(line: string, expected: Expected, input?: unknown): Row {
  const send = async (round: Round) => {
    const { target } = round;
    writeFileSync(join(target.directory, 'secret'), clusterSecret, { mode: 0o600 });
    if (input) writeFileSync(join(target.directory, 'input.json'), JSON.stringify(fillJson(input, round)));
    rmSync(join(target.directory, 'output'), { force: true });
    const words = [target.program, ...fill(line, round).split(' ')];
    if (target.isConsul) return timed(target, words);
    const startMs = await target.once(measureStartOfNode);
    const { text, ownMs } = await timed(target, [process.execPath, ...words]);
    return { text, ownMs: ownMs - startMs };
  };
  return { kind: 'command', send, expected };
}

const admin = (line: string, expected: Expected): Row => run(`${line} --cluster-secret-file secret`, expected);

const succeeds = /exit code 0\n$/;
const keepsRunning = 'It keeps running, and the rows of its requests measure its work.';
const setsUp = 'It sets up a machine, or changes its data.';
const sameAsRoute = 'It sends one request, which has a row, and loads what "token list" loads.';
const readsFiles = 'It only reads or writes a small file.';

export const commandRows: TableOf = (fleet) => {
  const { chosen, ofService, production, failingService, inProduction } = fleet;
  const { service } = chosen;
  const { withSpare, createToken, changesMembers } = rest;
  const [ids, all] = [only('id', ofService), including('id', production)];
  const filter = inProduction.environment ? ' --environment production' : '';
  const ofConsul = run(`watch -type=service -service=${service}`, ids);
  const services = hundred((i) => ({ id: `file-${i}`, name: `file-${i}`, port: 9_000 + i, meta: { round: '{n}' } }));
  const previewed = { ...rest.spare, id: 'previewed-{n}', metadata: { environment: 'pr-99-on-staging' } };
  const registerPreview = http('POST /v1/services', /"lease_id"/, { body: previewed });
  return {
    '--version': shared(run('--version', /^\d+\.\d+/), run('--version', /Consul v/)),
    '--help': shared(run('--help', /Usage:/)),
    list: shared(run(`list ${service}${filter}`, ids), ofConsul),
    'list, all': run('list', all),
    'list, all as JSON': run('list --output json', all),
    'list, all as YAML': run('list --output yaml', all),
    get: shared(run(`get ${service}${filter}`, including('service', [service])), ofConsul),
    services: shared(
      run('services', only('service', production)),
      run('catalog services', only('service', production)),
    ),
    nodes: fleet.hasNodes
      ? shared(run('nodes', only('address', production)), run('catalog nodes', only('address', production)))
      : run('nodes', succeeds),
    search: rest.withTool(run('search invoice', /invoices/)),
    history: run(`history ${service}`, succeeds),
    why: run(`why ${failingService}`, including('id', fleet.critical.slice(0, 1))),
    wait: run(`wait ${service}`, succeeds),
    graph: run(`graph ${service}`, including('service', [chosen.dependency ?? ''])),
    previews: after(registerPreview, run('previews', /pr-99-on-staging/)),
    status: shared(run('status', including('service', [failingService])), run('operator raft list-peers', /leader/)),
    doctor: readingAll(run('doctor', /node-1|member/)),
    sources: after(rest.openSource, run('sources', /spare/)),
    regions: run('regions', succeeds),
    locks: after(rest.claimLock, run('locks', /survey/)),
    whoami: run('whoami', succeeds),
    audit: admin('audit --limit 10', succeeds),
    'xds-bootstrap': run('xds-bootstrap', /xds_servers/),
    completion: run('completion bash', /complete /),
    secret: shared(run('secret --file output', succeeds), run('keygen', succeeds)),
    register: shared(
      run('register native --id native-1 --version 1.0.{n} --interface REST=http://127.2.0.6:9000', succeeds),
      run('services register -name=local -id=local-1 -port=9000 -meta=round={n}', succeeds),
    ),
    apply: shared(
      run('apply input.json', counting('file', 100), { services }),
      run('services register input.json', counting('file', 100), { services }),
    ),
    update: withSpare(run('update native native-1 --version 2.0.0', succeeds)),
    drain: shared(
      withSpare(undone(run('drain native native-1 --force', succeeds), rest.undrainSpare)),
      after(registerLocal, run('maint -enable -service=local-1', succeeds)),
    ),
    deregister: shared(
      withSpare(run('deregister native native-1', succeeds)),
      after(registerLocal, run('services deregister -id=local-1', succeeds)),
    ),
    'deregister, a preview': after(
      registerPreview,
      run('deregister --all --environment pr-99-on-staging', /previewed-/),
    ),
    expect: withSpare(run('expect native 1', succeeds)),
    lock: shared(run('lock job -- true', succeeds), run('lock job true', succeeds)),
    snapshot: readingAll(shared(admin('snapshot save output', succeeds), run('snapshot save output', succeeds))),
    'sources delete': after(rest.closeSource, run('sources delete spare', succeeds)),
    'token create': undone(admin('token create token-{n} --write native', succeeds), rest.deleteToken),
    'token list': after(createToken, admin('token list', /token-\d+/)),
    'token update': sameAsRoute,
    'token delete': sameAsRoute,
    'token history': sameAsRoute,
    'nodes invite': sameAsRoute,
    'nodes invitations': sameAsRoute,
    'nodes revoke': sameAsRoute,
    'nodes remove': sameAsRoute,
    'member invitations': sameAsRoute,
    'member invite': changesMembers,
    'member replace': changesMembers,
    'member revoke': changesMembers,
    'member remove': changesMembers,
    'member drain': changesMembers,
    'member transfer-leader': changesMembers,
    'member token': readsFiles,
    ca: readsFiles,
    import: 'It needs a second registry. The row of "PUT /catalog/import" measures its batches.',
    ...Object.fromEntries(
      ['watch', 'mcp', 'dev', 'serve', 'agent', 'gateway', 'sync kubernetes', 'sync consul', 'sync manifest'].map(
        (name) => [name, keepsRunning],
      ),
    ),
    ...Object.fromEntries(['setup', 'join', 'recover'].map((name) => [name, setsUp])),
  };
};
