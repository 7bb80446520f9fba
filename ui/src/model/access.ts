/** Roles, and the forms and states of users and API tokens. */
import { errorsOf, type Errors } from './fields';
import { names } from './format';
import type { Tone } from './tone';
import type { Schemas } from './types';

export type Account = Schemas['UserView'];
export type Token = Schemas['TokenView'];

export const ROLES: Record<Schemas['TokenRoleName'], { name: string; about: string }> = {
  viewer: { name: 'Viewer', about: 'Sees everything except secrets' },
  operator: { name: 'Operator', about: 'Also starts, stops and migrates VMs, and opens their consoles' },
  creator: { name: 'VM creator', about: 'Creates, operates and deletes its own VMs in chosen pools' },
  administrator: { name: 'Administrator', about: "Changes everything, with root's power on all hosts" },
};

/** Describes the roles of a user or group. */
export function roleText({ role, operates, custom }: Account): string {
  const ready = role ? ROLES[role].name + (operates.length ? ` of ${names(operates)}` : '') : '';
  return [ready, ...custom.map((id) => `${id} (custom)`)].filter(Boolean).join(', ') || 'No role';
}

/** The access that a user or group has now. A role counts only while roles are enforced. */
export function accessState(account: Account, isEnforced: boolean): { tone: Tone; text: string } {
  if (account.missing_on.length) return { tone: 'warning', text: `No account on ${names(account.missing_on, 3)}` };
  if (!isEnforced) return { tone: 'warning', text: 'All rights' };
  return account.role || account.custom.length
    ? { tone: 'good', text: 'Role applies' }
    : { tone: 'neutral', text: 'No access' };
}

export function accountErrors(name: string, isGroup: boolean, limits: readonly string[] | null): Errors {
  const isExempt = !isGroup && ['root', 'hacluster', 'hafen-console'].includes(name.trim());
  return errorsOf({
    name: !name.trim()
      ? 'Enter a name.'
      : /[:,]/.test(name)
        ? 'Enter one name, without colons and commas.'
        : isExempt && `Roles do not apply to ${name.trim()}.`,
    limits: limits?.length === 0 && 'Choose at least one VM or tag.',
  });
}

export const LIFETIMES = {
  '1d': '1 day',
  '7d': '7 days',
  '30d': '30 days',
  '90d': '90 days',
  '365d': '1 year',
  never: 'Never',
};

export interface TokenForm {
  name: string;
  role: Schemas['TokenRoleName'];
  expires: string;
  prefix: string;
  pools: string[];
  bridges: string[];
}

const NAME = /^[a-z\d][\w.-]{0,63}$/i;
const NAME_RULE = 'Use up to 64 ASCII letters, digits, dots, - and _, and begin with a letter or digit.';

export function tokenErrors({ name, role, prefix, pools }: TokenForm, taken: readonly string[]): Errors {
  const isCreator = role === 'creator';
  return errorsOf({
    name: taken.includes(name.trim())
      ? `A token named ${name.trim()} already exists.`
      : !NAME.test(name.trim()) && (name.trim() ? NAME_RULE : 'Enter a name.'),
    prefix: isCreator && !!prefix.trim() && !NAME.test(prefix.trim()) && NAME_RULE,
    pools: isCreator && pools.length === 0 && 'Choose at least one pool.',
  });
}

/** Leaves out the fields that the role does not have. */
export function specOf({ name, role, expires, prefix, pools, bridges }: TokenForm): Schemas['TokenSpec'] {
  const grant = role === 'creator' ? { prefix: prefix.trim() || null, pools: [...pools], bridges: [...bridges] } : {};
  return { name: name.trim(), role, expires, ...grant };
}

const EXPIRES_SOON_MS = 7 * 24 * 3_600_000;

export function tokenState({ expired, expires_ms: end }: Token, nowMs: number): { tone: Tone; text: string } {
  if (expired) return { tone: 'neutral', text: 'Expired' };
  return end != null && end - nowMs < EXPIRES_SOON_MS
    ? { tone: 'warning', text: 'Expires soon' }
    : { tone: 'good', text: 'Active' };
}

/** Formats a day with its year. */
export const day = (wallMs: number) =>
  new Date(wallMs).toLocaleDateString('en-GB', { day: 'numeric', month: 'short', year: 'numeric' });
