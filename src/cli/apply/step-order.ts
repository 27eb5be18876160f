import type { Step } from './steps.ts';

/** Lets steps run concurrently, except for those whose result depends on their order in the files. */
export class StepOrder {
  /** Maps each service and each shared thing to the end of all begun steps that change it. */
  readonly #services = new Map<string, Promise<unknown>>();
  readonly #shared = new Map<string, Promise<unknown>>();

  /** Call it for the steps in their order. It runs `work` after the earlier steps that this step must follow. */
  run<Result>({ name, id, follows = [], shares = [] }: Step, work: () => Promise<Result>): Promise<Result> {
    const things = [`instance ${name}/${id}`, ...shares];
    const earlier = [
      ...follows.map((each) => this.#services.get(each)),
      ...things.map((each) => this.#shared.get(each)),
    ];
    const result = Promise.all(earlier).then(work);
    const end = result.catch(() => {});
    for (const thing of things) this.#shared.set(thing, end);
    this.#services.set(
      name,
      Promise.all([this.#services.get(name), end]).then(() => {}),
    );
    return result;
  }
}
