/** The form of an alert target, and the state of one. */
import { errorsOf, type Errors } from './fields';
import type { Tone } from './tone';
import type { Schemas } from './types';

export type Target = Schemas['AlertTargetView'];
type Settings = Schemas['AlertSettings'];

export const KINDS: Record<Settings['kind'], { name: string; about: string }> = {
  mail: { name: 'Mail', about: "Through an SMTP server or the hosts' sendmail" },
  webhook: { name: 'Webhook', about: 'Slack, Mattermost, Teams, Discord, Gotify or any URL' },
  command: { name: 'Command', about: 'A program of your own on the hosts' },
};

/** An empty secret keeps the stored one. `stored` is the name under which a header has a stored value. */
export interface TargetForm {
  kind: Settings['kind'];
  name: string;
  to: string;
  from: string;
  via: 'smtp' | 'sendmail';
  sendmail: string;
  server: string;
  tls: string;
  user: string;
  password: string;
  url: string;
  headers: { name: string; value: string; stored?: string }[];
  caFile: string;
  path: string;
}

export function formOf(target?: Target): TargetForm {
  const settings = target?.settings;
  const mail = settings?.kind === 'mail' ? settings : undefined;
  const hook = settings?.kind === 'webhook' ? settings : undefined;
  return {
    kind: settings?.kind ?? 'mail',
    name: target?.name ?? '',
    to: mail?.to.join(', ') ?? '',
    from: mail?.from ?? '',
    via: mail && !mail.smtp ? 'sendmail' : 'smtp',
    sendmail: mail?.sendmail ?? '',
    server: mail?.smtp?.server ?? '',
    tls: mail?.smtp?.tls ?? 'starttls',
    user: mail?.smtp?.user ?? '',
    password: '',
    url: '',
    headers: hook?.headers.map(({ name }) => ({ name, value: '', stored: name })) ?? [],
    caFile: mail?.smtp?.ca_file ?? hook?.ca_file ?? '',
    path: settings?.kind === 'command' ? settings.path : '',
  };
}

const given = (text: string) => text.trim() || null;
const addresses = (text: string) => text.split(/[\s,;]+/).filter(Boolean);

export function settingsOf(form: TargetForm): Settings {
  if (form.kind === 'command') return { kind: 'command', path: form.path.trim() };
  if (form.kind === 'webhook') {
    const headers = form.headers.map(({ name, value }) => ({ name: name.trim(), value: given(value) }));
    return { kind: 'webhook', url: given(form.url), headers, ca_file: given(form.caFile) };
  }
  const mail = { kind: 'mail' as const, to: addresses(form.to), from: given(form.from) };
  if (form.via === 'sendmail') return { ...mail, sendmail: given(form.sendmail) };
  const login = { user: given(form.user), password: form.password || null };
  return { ...mail, smtp: { server: form.server.trim(), tls: form.tls, ...login, ca_file: given(form.caFile) } };
}

const ADDRESS = /^(?!-)[\w.+='&#-]+(@[a-z\d.-]+)?$/i;
const SERVER = String.raw`([\w.-]+|\[[a-z\d:.]+\])(:\d{1,5})?`;
const URL = new RegExp(String.raw`^https?://([^\s/?#]*@)?${SERVER}([/?#]\S*)?$`, 'i');

const pathError = (path: string) => !!given(path) && !path.trim().startsWith('/') && 'Enter an absolute path.';

function addressError(all: string[]): string | undefined {
  const wrong = all.find((address) => !ADDRESS.test(address));
  return wrong && `${wrong} is not a mail address. Use the form name@example.org.`;
}

/** A name with a dot and without @ is most likely a typo. It passes only if the target has it already. */
function typoError(all: string[], old: Target | undefined): string | undefined {
  const stored = addresses(formOf(old).to);
  const wrong = all.find((address) => address.includes('.') && !address.includes('@') && !stored.includes(address));
  return wrong && `${wrong} has no @. Use the form name@example.org, or ${wrong}@localhost for a local user.`;
}

function smtpErrors(form: TargetForm, hasPassword: boolean): Errors {
  return errorsOf({
    server: !new RegExp(`^${SERVER}$`, 'i').test(form.server.trim()) && 'Enter HOST or HOST:PORT.',
    tls: !!given(form.user) && form.tls === 'none' && 'A password is sent only over an encrypted connection.',
    user: form.user.includes(':') && 'A user name cannot contain a colon.',
    password: !!given(form.user) && !form.password && !hasPassword && 'Enter the password.',
    caFile: pathError(form.caFile),
  });
}

function webhookErrors(form: TargetForm, hasUrl: boolean): Errors {
  const headers = form.headers.map(({ name, value, stored }, at) => [
    `header${at}`,
    !/^[\w-]+$/.test(name.trim())
      ? 'Enter a name of letters, digits and dashes.'
      : !given(value) && stored !== name.trim() && 'Enter the value.',
  ]);
  return errorsOf({
    url: (given(form.url) ? !URL.test(form.url.trim()) : !hasUrl) && 'Enter a URL such as https://HOST/PATH.',
    caFile: pathError(form.caFile),
    ...(Object.fromEntries(headers) as Record<string, string | false>),
  });
}

/** Whether a target has a stored SMTP password. */
export const hasPassword = (target?: Target) => target?.settings?.kind === 'mail' && !!target.settings.smtp?.user;

/** Checks a form. `old` is the target that it edits, and `taken` has the names of all targets. */
export function targetErrors(form: TargetForm, old: Target | undefined, taken: readonly string[]): Errors {
  const name = old ? '' : form.name.trim();
  const common = errorsOf({
    name: taken.includes(name)
      ? `A target named ${name} already exists.`
      : !!name && !/^[a-z_][\w.-]{0,63}$/i.test(name) && 'Use ASCII letters, digits, - and _, and begin with a letter.',
  });
  if (form.kind === 'webhook') return { ...common, ...webhookErrors(form, !!old) };
  if (form.kind === 'command')
    return {
      ...common,
      ...errorsOf({ path: given(form.path) ? pathError(form.path) : 'Enter the path of the program.' }),
    };
  const to = addresses(form.to);
  return {
    ...common,
    ...errorsOf({
      to: to.length ? (addressError(to) ?? typoError(to, old)) : 'Enter at least one address.',
      from: addressError(given(form.from) ? [form.from.trim()] : []),
    }),
    ...(form.via === 'smtp' ? smtpErrors(form, hasPassword(old)) : errorsOf({ sendmail: pathError(form.sendmail) })),
  };
}

export function targetState({ settings, enabled, error, waiting }: Target): { tone: Tone; text: string } {
  if (!settings) return { tone: 'bad', text: 'Invalid' };
  if (!enabled) return { tone: 'neutral', text: 'Disabled' };
  if (error) return { tone: 'bad', text: 'Failing' };
  return waiting ? { tone: 'busy', text: 'Sending' } : { tone: 'good', text: 'Enabled' };
}
