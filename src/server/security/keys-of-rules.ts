import { renameSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from 'pino';
import type { IssuerState } from '../../shared/model/access/issuers.ts';
import { hashOf } from '../api/access/secrets.ts';
import type { JwtIssuer } from '../config/security/jwt-issuers.ts';
import { ambiguousKeysOf, type KeySource, keySourceOf, statedSourceOf } from '../config/security/key-sources.ts';
import { IssuerKeys } from './issuer-keys.ts';

/** Gives each JWT rule its set of keys. Rules share a set if they get their keys in the same way. */
export class KeysOfRules {
  readonly #setOf = new Map<JwtIssuer, IssuerKeys>();
  readonly #ofIssuer = new Map<string, readonly IssuerKeys[]>();
  /** The number of the first rule of each set, if its issuer has several sets. */
  readonly #numbers = new Map<IssuerKeys, number>();

  /** @param dataDir keeps a copy of each set */
  constructor(rules: readonly JwtIssuer[], dataDir: string | null, logger: Logger) {
    const nameOf = (rule: JwtIssuer) => JSON.stringify(keySourceOf(rule, rules));
    for (const [index, rule] of rules.entries()) {
      const { issuer } = rule;
      const ofIssuer = rules.filter((each) => each.issuer === issuer);
      const sharing = ofIssuer.filter((each) => nameOf(each) === nameOf(rule));
      const isOnlySet = sharing.length === ofIssuer.length;
      const set =
        this.#setOf.get(sharing[0] ?? rule) ??
        new IssuerKeys(
          keySourceOf(rule, rules),
          dataDir && copyIn(dataDir, statedSourceOf(rule, rules), isOnlySet ? issuer : null),
          isOnlySet ? logger : logger.child({ rule: index + 1 }),
          sharing.flatMap((each) => each['client-secret-file'] ?? []),
        );
      this.#setOf.set(rule, set);
      if (sharing[0] !== rule) continue;
      this.#ofIssuer.set(issuer, [...this.setsOf(issuer), set]);
      if (!isOnlySet) this.#numbers.set(set, index + 1);
    }
  }

  setsOf(issuer: string): readonly IssuerKeys[] {
    return this.#ofIssuer.get(issuer) ?? [];
  }

  /** Returns the rules that accept what these sets have signed, in the order of the configuration. */
  rulesOf(sets: { has(set: IssuerKeys): boolean }): JwtIssuer[] {
    const rules = [...this.#setOf.keys()];
    const having = [...this.#setOf].filter(([, set]) => sets.has(set)).map(([rule]) => rule);
    return having.filter((rule) => ambiguousKeysOf(rule, rules).every((other) => having.includes(other)));
  }

  lacksKeys(rule: JwtIssuer): boolean {
    return this.#setOf.get(rule)?.keys === null;
  }

  /** Returns one entry for each set, in the order of the rules. */
  states(): IssuerState[] {
    return [...new Set(this.#setOf.values())].map((set) => {
      const rule = this.#numbers.get(set);
      return { ...set.state, ...(rule && { rule }) };
    });
  }

  close(): void {
    for (const set of this.#setOf.values()) set.close();
  }
}

/**
 * Returns the file for the copy of a set. It is named after the source, so that a rule whose `keys` were changed does not
 * start with its former keys.
 * @param source the stated source, after which release 0.7.0 names the file too
 * @param formerName up to release 0.6.0, the file was named after the issuer. It is taken over if it can hold only this set.
 */
function copyIn(dataDir: string, source: KeySource, formerName: string | null): string {
  const name = JSON.stringify(source);
  const fileOf = (text: string) => join(dataDir, `issuer-${hashOf(text).slice(0, 16)}.json`);
  try {
    if (formerName !== null) renameSync(fileOf(formerName), fileOf(name));
  } catch {
    // The former file exists only at the first start after an upgrade.
  }
  return fileOf(name);
}
