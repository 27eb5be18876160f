/** `npm run tool -- NAME` runs one of the maintainers' tools. */

import { spawnSync } from 'node:child_process';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { tools } from './tools.ts';

const width = Math.max(...tools.map(({ name }) => name.length));
const help = `Usage: npm run tool -- NAME [ARGUMENTS]

${tools.map(({ name, summary }) => `  ${name.padEnd(width)}  ${summary}`).join('\n')}

The arguments go to the tool. A tool that starts members builds the project first.`;

const [name = '--help', ...parameters] = process.argv.slice(2);
const tool = tools.find((each) => each.name === name);

if (tool) {
  if (tool.before && !(tool.hasHelp && parameters.includes('--help'))) {
    console.error(`Running "${tool.before}" first...`);
    const { status } = spawnSync(tool.before, { shell: true, stdio: 'inherit' });
    if (status !== 0) process.exit(status ?? 1);
  }
  // The tool runs in this process, so that it gets the signals and sets the exit code.
  const file = resolve(tool.file);
  process.argv = [process.execPath, file, ...parameters];
  await import(pathToFileURL(file).href);
} else if (['--help', '-h', 'help'].includes(name)) {
  console.log(help);
} else {
  console.error(`There is no tool "${name}".\n\n${help}`);
  process.exitCode = 2;
}
