/**
 * Runs the program that `bundle-program.ts` put beside this file. A process with `TEST_KEEP_COMPILED` keeps its compiled
 * code for the later ones.
 */
const { readFileSync, writeFileSync } = require('node:fs');
const { wrap } = require('node:module');
const { join } = require('node:path');
const { cachedDataVersionTag } = require('node:v8');
const { constants, Script } = require('node:vm');

const filename = join(__dirname, 'program.cjs');
// V8 rejects code that was compiled with other flags.
const compiled = join(__dirname, `compiled-${cachedDataVersionTag()}`);

function readCompiled() {
  try {
    return readFileSync(compiled);
  } catch {
    return undefined;
  }
}

const cachedData = readCompiled();
const importModuleDynamically = constants.USE_MAIN_CONTEXT_DEFAULT_LOADER;
const script = new Script(wrap(readFileSync(filename, 'utf8')), { filename, cachedData, importModuleDynamically });
if (process.env.TEST_KEEP_COMPILED) process.once('exit', () => writeFileSync(compiled, script.createCachedData()));
script.runInThisContext()(exports, require, module, filename, __dirname);
