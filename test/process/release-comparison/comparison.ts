import { setTimeout as sleep } from 'node:timers/promises';
import { projectDirectory } from '../../harness/python.ts';
import { latestRelease } from '../../harness/released-programs.ts';
import { processPatienceMs } from '../../harness/wait-for.ts';
import { buildPackage } from '../released-packages/packages.ts';
import { type Difference, differencesOf, fieldsOf, fits, type Pattern } from './differences.ts';
import { listedDifferences } from './listed-differences.ts';
import { masked } from './masks.ts';
import { noteChanges, type Side, startSide } from './side.ts';
import type { Step } from './steps.ts';
import { isVarying } from './varying.ts';

/** The listed differences that any comparison has seen. */
const seenDifferences = new Set<Pattern>();

/** Returns the reasons of the listed differences that no comparison has seen. */
export function findUnseen(listed: readonly Pattern[]): string[] {
  return listed.filter((each) => !seenDifferences.has(each)).map(({ reason }) => reason);
}

const shown = (value: unknown): string => JSON.stringify(value)?.slice(0, 700);

/** Sends each step to the latest release and to this build, and collects the differences that no list explains. */
export class Comparison {
  /** The first example of each difference, by its step and its place. */
  readonly #faults = new Map<string, string>();
  readonly #addedFields = new Map<string, string>();
  /** The places at which any response of the release had a value. */
  readonly #releasedFields = new Set<string>();
  readonly sides: readonly [released: Side, built: Side];

  private constructor(sides: readonly [Side, Side]) {
    this.sides = sides;
  }

  /**
   * @param options the variables of both members
   * @param startFront starts a program in front of a member, and returns the side whose requests go to that program
   */
  static async start(
    options: Readonly<Record<string, string>> = {},
    startFront: (side: Side) => Side | Promise<Side> = (side) => side,
  ): Promise<Comparison> {
    const start = (root: string): Promise<Side> => startSide(root, options).then(startFront);
    const released = await buildPackage(latestRelease);
    return new Comparison(await Promise.all([start(released), start(projectDirectory)]));
  }

  /** A field is not new if the release returns it in other cases, as it does with `leader` or `draining`. */
  get faults(): string[] {
    const known = [...this.#addedFields].filter(([place]) => this.#releasedFields.has(place));
    return [...this.#faults, ...known].map(([place, example]) => `${place}: ${example}`);
  }

  /** @returns the response of this build */
  async send<Result>(step: Step<Result>): Promise<Result> {
    const { title, isRead } = step;
    const hasIndexOfKeys = /\/(kv|txn|session)\b/.test(title);
    // After the first fault, the test fails anyway, and need not wait for further reports.
    const untilMs = performance.now() + (isRead && this.#faults.size === 0 ? processPatienceMs : 0);
    for (;;) {
      const responses = await Promise.all([step.send(this.sides[0]), step.send(this.sides[1])]);
      await Promise.all(this.sides.map(noteChanges));
      const [released, built] = this.sides.map((side, at) => masked(responses[at], { ...side, hasIndexOfKeys }));
      const found = differencesOf({ title, request: step.text, path: '', released, built }, isVarying);
      const differences = found.map((each) => ({ ...each, responses: { released, built } }));
      const unlisted = differences.filter((each) => !listedDifferences.some((listed) => fits(listed, each)));
      if (unlisted.some((each) => this.#isFault(each)) && performance.now() < untilMs) {
        await sleep(100);
        continue;
      }
      for (const path of fieldsOf(released)) this.#releasedFields.add(`${title}, ${path}`);
      for (const listed of listedDifferences)
        if (differences.some((each) => fits(listed, each))) seenDifferences.add(listed);
      for (const difference of unlisted) this.#note(difference);
      return responses[1];
    }
  }

  async sendAll(steps: Iterable<Step>): Promise<void> {
    for (const step of steps) await this.send(step);
  }

  #isFault({ title, path, isAddedField }: Difference): boolean {
    return !isAddedField || this.#releasedFields.has(`${title}, ${path}`);
  }

  #note(difference: Difference): void {
    const { title, request, path, released, built } = difference;
    const [place, examples] = [`${title}, ${path}`, this.#isFault(difference) ? this.#faults : this.#addedFields];
    if (!examples.has(place))
      examples.set(place, `was ${shown(released)}, and is ${shown(built)}. Request: ${request}`);
  }
}
