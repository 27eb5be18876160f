import type { HclObject, HclValue } from '../../../../src/shared/consul/hcl/parser.ts';
import type { SimulatedRandom } from '../../../simulation/random.ts';

/** A value, and one of the many ways to write it in HCL. */
type Written<T> = readonly [value: T, text: string];

const keys = ['name', 'Port', 'a.b-c', '_1', 'größe', '__proto__', 'constructor', 'true', '1st', 'a b', '', '"'];
const characters = [...'ab1 \t\n\r"\\#/*{}[]=,<$é\uFEFF😀\0'];
const gaps = [' ', ' ', '\t', '\n', '\r\n', ' # "{\n', ' // /*\r\n', ' /* # \n } */ '];

/** Makes random values, and writes them in random styles. It shares no code with the parser. */
export class RandomFiles {
  readonly #random: SimulatedRandom;

  constructor(random: SimulatedRandom) {
    this.#random = random;
  }

  file(): Written<HclObject> {
    const [value, text] = this.#entries(0);
    return [value, this.#random.pick(['', '\uFEFF']) + text];
  }

  #some<T>(most: number, make: () => T): T[] {
    return Array.from({ length: this.#random.integer(most + 1) }, make);
  }

  #spaced(...parts: readonly string[]): string {
    return parts.map((part) => part + this.#random.pick(gaps)).join('');
  }

  #entries(depth: number): Written<HclObject> {
    const chosen = this.#random.shuffled(keys).slice(0, this.#random.integer(5));
    const entries = chosen.map((key) => [key, this.#entry(key, depth)] as const);
    const texts = entries.map(([, [, text]]) => text + this.#random.pick(['', ',']));
    return [Object.fromEntries(entries.map(([key, [value]]) => [key, value])), this.#spaced(...texts)];
  }

  #entry(key: string, depth: number): Written<HclValue> {
    if (depth > 2 || this.#random.chance(0.6)) {
      const [value, text] = this.#value(depth);
      return [value, this.#spaced(this.#key(key), '=', text)];
    }
    const blocks = [this.#block(depth), ...this.#some(2, () => this.#block(depth))];
    return [blocks.map(([value]) => value), blocks.map(([, text]) => this.#spaced(this.#key(key), text)).join('')];
  }

  /** What follows the key of a block. */
  #block(depth: number): Written<HclObject> {
    const [value, text] = this.#object(depth);
    if (this.#random.chance(0.7)) return [value, this.#random.pick(['', '=']) + text];
    const label = this.#random.pick(keys);
    return [Object.fromEntries([[label, [value]]]), this.#spaced(this.#key(label), text)];
  }

  #object(depth: number): Written<HclObject> {
    const [value, text] = this.#entries(depth + 1);
    return [value, `{${text}}`];
  }

  #key(key: string): string {
    const needsQuotes = key === 'true' || !/^[a-z_][^ ]*$/i.test(key);
    return needsQuotes || this.#random.chance(0.3) ? this.#quoted(key) : key;
  }

  #value(depth: number): Written<HclValue> {
    const kind = this.#random.pick(['string', 'heredoc', 'number', 'boolean', ...(depth > 2 ? [] : ['list'])]);
    if (kind === 'list') return this.#list(depth);
    if (kind === 'heredoc') return this.#heredoc();
    if (kind === 'number') return this.#number();
    if (kind === 'boolean') return this.#random.chance(0.5) ? [true, 'true'] : [false, 'false'];
    const text = this.#some(8, () => this.#random.pick(characters)).join('');
    return [text, this.#quoted(text)];
  }

  #list(depth: number): Written<HclValue> {
    const items = this.#some(3, () => (this.#random.chance(0.2) ? this.#object(depth) : this.#value(depth + 1)));
    const text = items.map(([, item]) => this.#spaced(item)).join(',');
    return [items.map(([value]) => value), `[${text}${this.#random.pick(['', ','])}]`];
  }

  #number(): Written<number> {
    const size = 1 + this.#random.integer(100_000);
    const [value, text] = this.#random.pick<Written<number>>([
      [size, `${size}`],
      [size, `0x${size.toString(16)}`],
      [size, `0${size.toString(8)}`],
      [size * 100, `${size}E+2`],
      [size / 8, (size / 8).toFixed(3)],
      [size / 8, (size / 8).toExponential()],
    ]);
    return this.#random.chance(0.3) ? [-value, `-${text}`] : [value, text];
  }

  #heredoc(): Written<string> {
    const lines = this.#some(3, () => this.#random.pick(['', ' a', '"\\n', '# }', 'END2', 'a END']));
    const [opening, indentation] = this.#random.pick([
      ['<<END', ''],
      ['<<-END', ' \t'],
    ] as const);
    const lineEnd = this.#random.pick(['\n', '\r\n']);
    const text = [opening, ...[...lines, 'END'].map((line) => indentation + line), ''].join(lineEnd);
    return [lines.map((line) => `${line}\n`).join(''), text];
  }

  #quoted(text: string): string {
    const written = [...text].map((character, at, all) => {
      const bytes = [...Buffer.from(character)];
      const code = character.codePointAt(0) ?? 0;
      const isSpecial = character === '\0' || (character === '$' && all[at + 1] === '{');
      const plain = JSON.stringify(character).slice(1, -1);
      return this.#random.pick([
        ...(isSpecial ? [] : [plain, plain, plain]),
        bytes.map((byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join(''),
        bytes.map((byte) => `\\${byte.toString(8).padStart(3, '0')}`).join(''),
        `\\U${code.toString(16).padStart(8, '0')}`,
      ]);
    });
    return `"${written.join('')}"`;
  }
}
