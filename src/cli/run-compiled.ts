import { accessSync, constants, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

const checksumBytes = 4;
const modules = new Map<string, { exports: unknown }>();

/**
 * Runs a CommonJS file of the bundle, and keeps V8's compiled code for the next start. Node.js 20 has no cache of its own.
 * The cache is next to the file, so only those who can change the program can change it.
 * @returns its exports
 */
export function runCompiled(file: string): unknown {
  const loaded = modules.get(file);
  if (loaded) return loaded.exports;
  const module = { exports: {} };
  modules.set(file, module);
  const directory = dirname(file);
  const source = readFileSync(file);
  // The tag depends on the version of V8 and its flags.
  const cacheFile = join(directory, 'cache', `${basename(file)}-${cachedDataVersionTag()}`);
  const cachedData = readCache(cacheFile, source);
  const wrapped = `(function (exports, require, module, __filename, __dirname) {${source}\n})`;
  const script = new Script(wrapped, { filename: file, cachedData });
  const usual = createRequire(file);
  const require = (name: string) => (name.startsWith('./') ? runCompiled(join(directory, name)) : usual(name));
  script.runInThisContext()(module.exports, Object.assign(require, usual), module, file, directory);
  // V8 compiles functions when they are first called, so there is more to keep now than before the run.
  if (cachedData === undefined || script.cachedDataRejected) writeCache(cacheFile, source, script);
  return module.exports;
}

/** V8 compares only the length of the source, and crashes on damaged code. */
const checksumOf = (source: Buffer, code: Buffer) => crc32(code, crc32(source));

function readCache(file: string, source: Buffer): Buffer | undefined {
  try {
    const bytes = readFileSync(file);
    const code = bytes.subarray(checksumBytes);
    return bytes.readUInt32BE() === checksumOf(source, code) ? code : undefined;
  } catch {
    return undefined;
  }
}

function writeCache(file: string, source: Buffer, script: Script): void {
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
    accessSync(dirname(file), constants.W_OK);
    const code = script.createCachedData();
    const checksum = Buffer.alloc(checksumBytes);
    checksum.writeUInt32BE(checksumOf(source, code));
    writeFileSync(`${file}.${process.pid}`, Buffer.concat([checksum, code]), { mode: 0o644 });
    renameSync(`${file}.${process.pid}`, file);
  } catch {
    // Without write access, the program works without a cache.
  }
}
