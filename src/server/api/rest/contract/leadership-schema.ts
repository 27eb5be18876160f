import { z } from 'zod';
import type { Leadership } from '../../../../shared/model/causes/explanation.ts';
import { count, fieldsOf, timestamp } from './fields.ts';
import { textParts } from './verdict-schema.ts';

const leadership = fieldsOf<Leadership>()({
  environment: z.string().optional().describe('Absent for the candidates that have no environment.'),
  instance: z.string().optional().describe('Id of the instance that leads. Absent if no instance leads.'),
  leader_token: count.optional().describe('Fencing token of that instance.'),
  since: timestamp
    .optional()
    .describe('When the instance was elected, or the last leader lost its place. Absent if the history lacks it.'),
  text: z.string().describe('The same facts in sentences, with the reason of the last change.'),
  parts: textParts,
}).describe('Which instance leads a service in one environment, or why none does.');

/** The schema of the field `leaders` of an explanation. */
export const leaders = z
  .array(leadership)
  .optional()
  .describe("The service's leader in each environment that has candidates. Absent without candidates.");
