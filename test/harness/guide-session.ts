/** Follows a guide of the manual as its reader does: with `npm start` in one terminal, and a shell in another. */

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fastProgram, patientRaft, portBlock } from './cluster.ts';
import { projectDirectory } from './python.ts';
import { toolPath } from './tools.ts';
import { waitFor } from './wait-for.ts';

export interface GuideStep {
  /** The heading above the commands. */
  readonly heading: string;
  readonly commands: string;
  /** The output that the page shows, or `null` if it shows none. */
  readonly shown: string | null;
}

interface GuidePorts {
  readonly registry: number;
  readonly firstService: number;
}

/** The ports that the guides show. */
export const shownPorts: GuidePorts = { registry: 8500, firstService: 9000 };

/** `dev` needs ports at fixed distances. */
const basePort = await portBlock();
const testPorts: GuidePorts = { registry: basePort, firstService: basePort + 150 };

const headingOrBlock =
  /^##+ (?<heading>[^\n]+)$|^```(?<language>\w+)\n(?<code>.*?)^```\n(?:\n```text\n(?<shown>.*?)^```$)?/gms;

/** A prompt without `npx` or `dig` is for a real server, such as one with systemd. */
const localPrompt = /^\$ ((?:npx|dig) .*\n)((?:[^$].*\n)*)/gm;

/** The first line of a block can name the file in which the reader saves it. */
const fileComment = /^(?:\/\/|#) ([\w-]+\.\w+)\n/;

/** Moves the ports of the registry and of the example services to those of this session. */
function movePorts(text: string, { registry, firstService }: GuidePorts): string {
  return text
    .replaceAll(/(?<=[:( ])8[56]\d\d\b/g, (port) => String(registry + Number(port) - 8500))
    .replaceAll(/(?<=localhost:|127\.0\.0\.1:|[( ])900\d\b/g, (port) => String(firstService + Number(port) - 9000));
}

/** Collects what a process prints, as a terminal does. */
function collectOutput(child: ChildProcessWithoutNullStreams): { text: string } {
  const screen = { text: '' };
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      screen.text += text;
    });
  }
  return screen;
}

export class GuideSession {
  readonly url: string;
  readonly steps: GuideStep[] = [];
  /** This folder stands for the reader's clone, so that the saved files stay out of the project. */
  readonly #folder = mkdtempSync(join(tmpdir(), 'manifest-guide-'));
  readonly #ports: GuidePorts;
  readonly #shell: ChildProcessWithoutNullStreams;
  readonly #screen: { text: string };
  #registry: ChildProcessWithoutNullStreams | null = null;

  /** @param page the name of a file in `docs/` */
  constructor(page: string, ports = testPorts) {
    this.#ports = ports;
    this.url = `http://localhost:${ports.registry}`;
    mkdirSync(join(this.#folder, 'node_modules'));
    symlinkSync(projectDirectory, join(this.#folder, 'node_modules/chora-manifest'));
    for (const name of ['bin', 'examples']) symlinkSync(join(projectDirectory, name), join(this.#folder, name));
    this.#readPage(movePorts(readFileSync(join(projectDirectory, 'docs', page), 'utf8'), ports));
    const env = {
      ...process.env,
      PATH: [process.env.PATH, dirname(toolPath('consul'))].join(delimiter),
      MANIFEST_URL: this.url,
      MANIFEST_ENDPOINTS: `localhost:${ports.registry + 2}`,
      CONSUL_HTTP_ADDR: this.url,
      BASE_PORT: String(ports.firstService + 10),
      STATE_DIR: join(this.#folder, 'state'),
    };
    this.#shell = spawn('bash', { cwd: this.#folder, env, detached: true });
    this.#screen = collectOutput(this.#shell);
  }

  #readPage(text: string): void {
    let heading = '';
    for (const { groups = {} } of text.matchAll(headingOrBlock)) {
      const { language, code = '', shown = null } = groups;
      heading = groups.heading ?? heading;
      const fileName = fileComment.exec(code)?.[1];
      if (fileName) writeFileSync(join(this.#folder, fileName), code);
      if (language === 'sh') this.steps.push({ heading, commands: code, shown });
      for (const [, commands = '', output = ''] of code.matchAll(localPrompt)) {
        this.steps.push({ heading, commands, shown: output });
      }
    }
  }

  async startRegistry(): Promise<void> {
    const place = ['--base-port', String(this.#ports.registry), '--data', join(this.#folder, 'dev')];
    this.#registry = spawn(process.execPath, [fastProgram(), 'dev', ...place], {
      env: { ...process.env, ...patientRaft },
    });
    const screen = collectOutput(this.#registry);
    await waitFor(() => screen.text.includes('cluster ready') || undefined, { what: 'the cluster' });
  }

  async stopRegistry(): Promise<void> {
    if (this.#registry?.kill('SIGTERM')) await once(this.#registry, 'exit');
    this.#registry = null;
  }

  /** Runs commands in the shell, and returns what they print. It saves the start of npx, and skips the reader's pauses. */
  async run(commands: string): Promise<string> {
    const script = commands.replaceAll('npx chora-manifest', `node '${fastProgram()}'`).replaceAll(/sleep \d+$/gm, '');
    this.#screen.text = '';
    this.#shell.stdin.write(`{\n${script}} </dev/null 2>&1\necho END-OF-BLOCK\n`);
    await waitFor(() => this.#screen.text.includes('END-OF-BLOCK') || undefined, { timeoutMs: 90_000, what: commands });
    // The shell's own notice of a killed job is no output of a command.
    return this.#screen.text.replaceAll(/END-OF-BLOCK|^bash: line \d+: +\d+ Killed .*/gm, '');
  }

  async close(): Promise<void> {
    if (this.#shell.pid) process.kill(-this.#shell.pid, 'SIGKILL');
    await this.stopRegistry();
    rmSync(this.#folder, { recursive: true, maxRetries: 5 });
  }
}
