import { printable } from '../../shared/base/text/printable.ts';
import { noneDeclared } from '../../shared/model/checks/not-checked.ts';
import { addCheckAdvice, describeNotChecked, nameNotChecked } from '../../shared/model/checks/not-checked-texts.ts';
import type { ConsulApi } from '../../sync/consul/consul-api.ts';
import type { DoctorCheck } from './checks.ts';
import type { StatusView } from './member-views.ts';
import { metaChecks } from './meta-checks.ts';
import { nameChecks } from './name-checks.ts';
import { secretChecks } from './secret-checks.ts';
import { upgradeChecks } from './upgrade-checks.ts';

/**
 * Returns the findings of `doctor` about the registered services.
 * @param asked a member that has a leader
 * @param api Consul's API at that member
 */
export async function checkServices(asked: StatusView, api: ConsulApi, limitMs: number): Promise<DoctorCheck[]> {
  return [
    ...(await metaChecks(api, limitMs)),
    ...(await nameChecks(api)),
    ...(await secretChecks(asked)),
    ...(await findNotChecked(asked)),
    ...(await upgradeChecks(asked, api)),
  ];
}

/** Returns one warning for all services that nothing checks. Other findings report a member that does not respond. */
async function findNotChecked({ member, options }: StatusView): Promise<readonly DoctorCheck[]> {
  const found = (await member.overview(options).catch(() => null))?.value.not_checked;
  if (!found) return [];
  const page = await member.catalog({ services: found.services }, options).catch(() => null);
  const undeclared = page?.value.services.flatMap(({ name, dependencies }) => (dependencies.length > 0 ? [] : name));
  const sentences = [`${nameNotChecked(found)}: ${describeNotChecked(found)}.`, addCheckAdvice];
  if (undeclared?.length) {
    const subject = undeclared.length === found.services_total ? '' : ` of ${undeclared.join(', ')}`;
    sentences.push(
      `Dependencies${subject}: ${noneDeclared}. To let "why" trace a cause, set "dependencies" in the metadata or in service_defaults.`,
    );
  }
  return [{ check: 'checks', result: 'warning', details: printable(sentences.join(' ')) }];
}
