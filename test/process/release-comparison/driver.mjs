// Runs commands and calls by name with the build in its first argument. One process runs all commands, because a start
// of the command line costs more than a command.
import { EventEmitter } from 'node:events';
import { createInterface } from 'node:readline';

const [, , root] = process.argv;

async function runCommand({ words, input = '' }) {
  const { runCommandLine } = await import(`${root}/dist/cli/program.js`);
  let out = '';
  const code = await runCommandLine(words, {
    write: (text) => {
      out += text;
    },
    writeError: () => {},
    readInput: () => Buffer.from(input),
    colour: false,
    isTerminal: false,
    watchReader: () => {},
    signals: new EventEmitter(),
  });
  return { code, out };
}

async function outcomeOf(sending) {
  try {
    const response = await sending;
    return `${response.status} ${await response.text()}`;
  } catch (error) {
    return `${error.name} ${error.code ?? error.cause?.code}`;
  }
}

async function callByName({ url, method, headers, body, count, environment, options }) {
  const { fetchByName, ManifestClient } = await import(`${root}/dist/client/index.js`);
  const client = new ManifestClient(process.env.MANIFEST_URL, { discover: false, environment });
  const call = fetchByName(client, options);
  const outcomes = [];
  for (let number = 0; number < count; number++)
    outcomes.push(await outcomeOf(call(url, { method, body, headers: { ...headers, 'x-call': `${number}` } })));
  await client.close();
  return outcomes;
}

for await (const line of createInterface(process.stdin)) {
  const request = JSON.parse(line);
  console.log(JSON.stringify(await (request.words ? runCommand : callByName)(request)));
}
