import type { Finding } from '../../../../src/shared/model/advice/findings.ts';

/** Such as `directory-new b c; needs-replacement b c`. Empty without findings. */
export function codesOf(findings: readonly Finding[] = []): string {
  return findings.map(({ code, members }) => [code, ...members].join(' ')).join('; ');
}
