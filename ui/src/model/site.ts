/** The texts for the plan of a site file. */
import type { PlanSummary } from './types';

const CONCLUSIONS: Record<PlanSummary['effect'], string> = {
  nothing: 'There is nothing to change.',
  stores: 'The hosts are as the site file says. Apply stores it.',
  changes: '',
};

/** Describes what changes, without commands and files. */
export function overview(plan: PlanSummary): string {
  const steps = plan.steps.map(({ title, reasons, interruptions }) =>
    [title, ...reasons.map((reason) => `- ${reason}`), ...interruptions].join('\n  '),
  );
  const resources = plan.changes_resources ? 'The cluster gets other resources for its pools.' : '';
  return [...steps, resources, CONCLUSIONS[plan.effect]].filter(Boolean).join('\n\n');
}

/** Describes what changes, with all commands and files. */
export const inFull = (plan: PlanSummary) => plan.details + CONCLUSIONS[plan.effect];
