/** What an operator does to the containers of one Compose project, and what must follow from it. */

import { type EngineHost, image } from './engine-host.ts';

/** A server that responds with the name of its service. SIGUSR1 makes it crash with the exit code 7. */
export function serverOf(name: string, labels: Readonly<Record<string, string>> = {}): object {
  const traps = 'trap "exit 143" TERM; trap "exit 7" USR1; trap : HUP';
  const script = `${traps}; echo ${name} > /tmp/index.html; httpd -f -p 8080 -h /tmp & until wait; do :; done`;
  return {
    image,
    command: ['sh', '-c', script],
    ports: ['8080'],
    stop_grace_period: '10s',
    labels: { 'manifest.service': name, ...labels },
  };
}

export const project = {
  name: 'shop',
  services: { db: serverOf('db'), web: { ...serverOf('web'), depends_on: ['db'], restart: 'always' } },
};

export interface Step {
  readonly title: string;
  act(engine: EngineHost): Promise<unknown>;
  /** The service of each container that responds afterwards. */
  readonly running: readonly string[];
  /** What the explanation of `db` must say afterwards. */
  readonly why: RegExp;
}

const db = 'shop-db-1';
const allUp = { running: ['db', 'web', 'web'], why: /^db is up/ };
/** From its third outage on, the service counts as flapping. */
export const upAgain = /^db (is up|has been flapping)/;
const dbDown = (why: RegExp) => ({ running: ['web', 'web'], why });
const start = (title: string): Step => ({ title, act: (engine) => engine.docker('start', db), ...allUp });
const up = (engine: EngineHost, webs: number, mode = '--no-recreate') =>
  engine.compose('up', '-d', '--scale', `web=${webs}`, mode);

export const steps: readonly Step[] = [
  { title: 'start', act: (engine) => up(engine, 1), ...allUp, running: ['db', 'web'] },
  { title: 'scale up', act: (engine) => up(engine, 3), ...allUp, running: ['db', 'web', 'web', 'web'] },
  { title: 'scale down', act: (engine) => up(engine, 2), ...allUp },
  { title: 'stop', act: (engine) => engine.docker('stop', db), ...dbDown(/stopped by SIGTERM.* needed by web/) },
  start('start after the stop'),
  { title: 'pause', act: (engine) => engine.docker('pause', db), ...dbDown(/paused/) },
  { title: 'unpause', act: (engine) => engine.docker('unpause', db), ...allUp },
  { title: 'reload', act: (engine) => engine.docker('kill', '--signal=HUP', db), ...allUp },
  {
    title: 'crash',
    act: (engine) => engine.docker('exec', '--detach', db, 'kill', '-USR1', '1'),
    ...dbDown(/exit code 7/),
  },
  { ...start('start after the crash'), why: upAgain },
  { title: 'kill', act: (engine) => engine.docker('kill', db), ...dbDown(/crashed with exit code 137/) },
  { ...start('start after the kill'), why: upAgain },
  { title: 'recreate', act: (engine) => up(engine, 2, '--force-recreate'), ...allUp, why: upAgain },
];
