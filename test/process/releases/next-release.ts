import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bundle } from '../../../scripts/bundle.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { projectDirectory } from '../../harness/python.ts';

export const nextVersion = '99.0.0';

/** Text that occurs once in a file, and its replacement, in which `$&` stands for that text. */
type Change = readonly [quoted: string, replacement: string];

/**
 * An invented feature at a new feature level: the state has a list of notes. A new command adds one, a new field of an old
 * command adds another, and a new section of the snapshot stores them. The status has a new field that shows them.
 */
const changes: Readonly<Record<string, readonly Change[]>> = {
  'src/shared/base/runtime/version.ts': [['version: string = ', `$& '${nextVersion}' ?? `]],
  'src/shared/replicated/feature-levels.ts': [['export const levelFor = {', `$& notes: ${latestLevel + 1},`]],
  'proto/internal/command.proto': [
    ['oneof body {', '$& AddNote add_note = 100;'],
    ['message OpenTerm {', 'message AddNote { string note = 1; } $& string note = 100;'],
  ],
  'src/state/registry/command-table.ts': [
    [
      'const table: Table = {',
      `$& 'add-note': { field: 'addNote', level: ${latestLevel + 1}, check: null,
         toWire: (command) => command, fromWire: (body) => ({ type: 'add-note', ...body }) },`,
    ],
    ['} = opening;\n  return {', '$& note: opening.note,'],
  ],
  'src/member/membership/level-keeper.ts': [
    ['export class LevelKeeper {', '$& get hasNotes() { return this.#context.state.position.has.notes; }'],
    [
      'const replacesNames = this.#replacesNames(next);',
      "$& if (role === 'leader' && termOpened && this.hasNotes) this.#context.propose({ type: 'add-note', note: 'command' });",
    ],
  ],
  'src/member/log/proposals.ts': [
    ["{ type: 'open-term',", "$& note: this.#parts.levels.hasNotes ? 'field' : undefined,"],
  ],
  'src/state/registry/command-executor.ts': [
    ['export class CommandExecutor<Reader = unknown> {', '$& notes = [];'],
    [
      '*execute(command: Command, lastWriteMs: number): Sliced<CommandResult> {',
      `$& if (command.note) this.notes = [...this.notes, command.note];
       if (command.type === 'add-note') return { type: 'done' };`,
    ],
  ],
  'src/state/registry/registry-state.ts': [
    ['export class RegistryState<Reader = unknown> {', '$& get notes() { return this.#executor.notes; }'],
    ['return { header,', '$& notes: this.notes,'],
    ['unrestored satisfies Record<string, never>;', '$& state.#executor.notes = capture.notes;'],
  ],
  'src/state/registry/snapshot.ts': [
    ['} satisfies Record<string, { readonly read', 'notes: { read: JSON.parse, isOptional: true } $&'],
  ],
  'src/member/status/local-cluster.ts': [['feature_level: state.position.featureLevel,', '$& notes: state.notes,']],
};

export const changedFiles = Object.keys(changes);

/** @throws Error if a quoted text is not in the file exactly once */
export function nextTextOf(file: string): string {
  let text = readFileSync(join(projectDirectory, file), 'utf8');
  for (const [quoted, replacement] of changes[file] ?? []) {
    if (text.split(quoted).length !== 2) throw new Error(`Update next-release.ts: ${file} must have "${quoted}" once.`);
    text = text.replace(quoted, replacement);
  }
  return text;
}

/** Builds a changed copy of the sources in an empty directory, and returns the path of its program. */
export async function buildNextRelease(directory: string): Promise<string> {
  for (const name of ['src', 'proto', 'package.json']) {
    cpSync(join(projectDirectory, name), join(directory, name), { recursive: true });
  }
  symlinkSync(join(projectDirectory, 'node_modules'), join(directory, 'node_modules'));
  for (const file of changedFiles) writeFileSync(join(directory, file), nextTextOf(file));
  return bundle(directory, 'src/cli/main.ts');
}
