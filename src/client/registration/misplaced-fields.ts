import { invalidParameter } from '../../shared/replicated/errors.ts';
import { clientFields } from '../../shared/replicated/stored/fields.ts';
import { checkOptionNames } from '../calls/arguments.ts';

/** The parts of a registration that Python takes as keyword arguments. The required parts cannot be misplaced unnoticed. */
const misplacedFields = [...clientFields, 'instance_id'].filter(
  (field) => !['name', 'version', 'interfaces'].includes(field),
);

/**
 * Refuses parts of a registration that are passed as options, as they are in Python.
 * @throws RegistryError `invalid_parameter`
 */
export function checkRegistrationOptions(options: object = {}): void {
  checkOptionNames(options);
  const field = misplacedFields.find((each) => Object.hasOwn(options, each));
  if (field === undefined) return;
  const message = `"${field}" is not an option. Put "${field === 'instance_id' ? 'id' : field}" in the registration.`;
  throw invalidParameter(field, message);
}
