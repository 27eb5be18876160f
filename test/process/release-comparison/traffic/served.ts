/** The life of a program that uses `serve`: its registration, its calls, and its stop while a request is open. */

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { waitFor } from '../../../harness/wait-for.ts';
import { type Language, startClientProgram } from '../drivers.ts';
import { adminToken, type Side } from '../side.ts';
import { http, type Step } from '../steps.ts';

export interface ServedProgram {
  readonly language: Language;
  /** `served.mjs` and `served.py` read `SERVER` and `HOST`, and the client reads the other variables. */
  readonly variables: Readonly<Record<string, string>>;
}

const name = 'web';

function openCall({ ports }: Side, path: string, headers: Readonly<Record<string, string>> = {}) {
  const call = request({ host: '127.0.0.1', port: ports.service, method: 'POST', path, headers, agent: false });
  const outcome = once(call, 'response').then(
    async ([response]: IncomingMessage[]) => ({
      status: response?.statusCode,
      refused: response?.headers['manifest-refused'],
      text: response && (await text(response)),
    }),
    (error) => ({ error: error.code }),
  );
  return { call, outcome };
}

function sendCall(side: Side, headers: Readonly<Record<string, string>>): Promise<object> {
  const { call, outcome } = openCall(side, '/', headers);
  call.end('an order');
  return outcome;
}

async function liveOnce({ language, variables }: ServedProgram, side: Side): Promise<object> {
  const child = startClientProgram(language, 'served', side, { ...variables, PORT: `${side.ports.service}` });
  const [ended, errors] = [once(child, 'close'), text(child.stderr)];
  const lines: string[] = [];
  createInterface(child.stdout).on('line', (line) => lines.push(line));
  const read = async (path: string) => (await http(`GET ${path}`, undefined, { token: adminToken }).send(side)).body;
  const findInstance = async () => (await read(`/services?service=${name}`))[0];
  const until = <Found extends string | true | object>(
    what: string,
    look: () => Promise<Found | undefined>,
  ): Promise<Found> => waitFor(look, { what });

  const instance = await until('the instance', async () => (child.exitCode === null ? findInstance() : 'ended'));
  if (instance === 'ended') throw new Error(`The service of ${side.root} has ended: ${await errors}`);
  const calls = [
    await sendCall(side, {}),
    await sendCall(side, { 'manifest-service': String(instance.metadata.manifest_served_as) }),
    await sendCall(side, { 'manifest-service': 'another-service' }),
  ];

  const open = openCall(side, '/slow', { 'content-length': '10' });
  open.call.write('first');
  await until('the open request', async () => lines.find((line) => line.endsWith('/slow')));
  child.kill('SIGTERM');
  await until('the deregistration', async () => !(await findInstance()) || undefined);
  open.call.end(' last');
  const [code, signal] = await ended;
  const { changes } = await read(`/history?service=${name}&instance_id=${instance.id}`);
  const life = { instance, calls, openCall: await open.outcome, lines, code, signal, changes };
  // Only the last part of the id is random.
  return JSON.parse(JSON.stringify(life).replaceAll(instance.id, instance.id.replace(/[0-9a-f]{8}$/, '<random>')));
}

export function lifeOf(program: ServedProgram): Step {
  return {
    title: `serve in ${program.language}`,
    text: JSON.stringify(program.variables),
    send: (side) => liveOnce(program, side),
  };
}
