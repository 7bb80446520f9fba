/** Calls to the routes under /api/v1. */
import { request } from './http';
import type {
  AboutConsole,
  Applied,
  Change,
  Evidence,
  Explained,
  HostFix,
  NextFailure,
  Outcome,
  Place,
  Proposal,
  MovePreview,
  Schemas,
  SharedPlace,
} from './model/types';

export { ApiError } from './http';

const ask = <T>(path: string, body?: unknown) =>
  request<T>(body === undefined ? 'GET' : 'POST', `/api/v1/${path}`, body);

const name = encodeURIComponent;

/** The changes to preview or apply. */
export interface Proposed {
  proposals: readonly Proposal[];
  since: string | null;
  settled?: readonly string[];
  seen?: string;
  stops?: number;
  force?: boolean;
}

export const api = {
  about: () => ask<AboutConsole>('about'),
  session: () => ask<{ user: string }>('session'),
  logIn: (user: string, password: string) => ask<{ user: string }>('log-in', { user, password }),
  logOut: () => ask<undefined>('log-out', {}),
  explain: (id: string) => ask<Explained>(`resources/${name(id)}`),
  places: (id: string) => ask<Place[]>(`resources/${name(id)}/hosts`),
  placesTogether: (resources: readonly string[]) => ask<SharedPlace[]>('places', { resources }),
  preview: (id: string, host: string) => ask<MovePreview>(`resources/${name(id)}/hosts/${name(host)}`),
  acknowledge: (id: string) => ask<undefined>(`resources/${name(id)}/acknowledge`, {}),
  evidence: (host: string) => ask<Evidence>(`hosts/${name(host)}`),
  askDevices: (host: string) => ask<Schemas['DeviceAnswer'][]>(`hosts/${name(host)}/ask-devices`, {}),
  confirmOff: (host: string, typed: string, how: string, asks: string | null) =>
    ask<{ text: string }>(`hosts/${name(host)}/confirm-off`, { typed, how, asks }),
  fence: (host: string, typed: string, off: boolean, drill: boolean) =>
    ask<{ text: string }>(`hosts/${name(host)}/fence`, { typed, off, drill }),
  forgetFencings: (host: string) => ask<undefined>(`hosts/${name(host)}/forget-fencings`, {}),
  consider: (proposed: Proposed) => ask<Outcome>('proposals/consider', proposed),
  nextFailure: (proposed: Proposed) => ask<NextFailure>('proposals/next-failure', proposed),
  apply: (proposed: Proposed) => ask<Applied>('proposals/apply', proposed),
  history: () => ask<Change[]>('history'),
  difference: (version: string) => ask<Schemas['Difference']>(`history/${name(version)}`),
  plan: (host: string, number: number, at: number, lost: string) =>
    ask<Schemas['PastPlan']>(`hosts/${name(host)}/plans/${number}?at=${at}${lost ? `&lost=${name(lost)}` : ''}`),
  configuration: (proposals: readonly Proposal[]) => ask<Schemas['Configuration']>('configuration', { proposals }),
  complete: (text: string) => ask<Schemas['Completion']>('configuration/complete', { text }),
  vocabulary: () => ask<Schemas['Vocabulary']>('agents'),
  agent: (agent: string) => ask<Schemas['Agent']>(`agents/${name(agent)}`),
  supplies: () => ask<Schemas['Supplies']>('supplies'),
  definition: (id: string) => ask<Schemas['Definition']>(`resources/${name(id)}/definition`),
  considerGuest: (wished: Schemas['Wished']) => ask<Schemas['GuestPreview']>('guests/consider', wished),
  applyGuest: (wished: Schemas['Wished']) => ask<Schemas['Job']>('guests/apply', wished),
  job: (number: number) => ask<Schemas['Job']>(`jobs/${number}`),
  site: () => ask<Schemas['SiteView']>('site'),
  siteFile: () => ask<Schemas['SiteFile']>('site/file'),
  planSite: (request: Schemas['SiteWish']) => ask<Schemas['SiteOutput']>('site/plan', request),
  applySite: (request: Schemas['SiteWish']) => ask<Schemas['SiteOutput']>('site/apply', request),
  siteProgress: () => ask<Schemas['SiteOutput'] | undefined>('site/apply'),
  findings: () => ask<Schemas['Finding'][]>('checks/findings'),
  capacity: () => ask<Schemas['CapacityView']>('checks/capacity'),
  recovery: () => ask<Schemas['Recovery'][]>('checks/recovery'),
  considerFix: (fix: HostFix) => ask<Schemas['FixPlan']>('checks/fixes/consider', { mend: fix }),
  applyFix: (fix: HostFix) => ask<Schemas['Job']>('checks/fixes/apply', { mend: fix }),
  testDevices: () => ask<Schemas['DeviceAnswer'][]>('checks/devices', {}),
};
