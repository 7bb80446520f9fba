/** Requests about the past: incidents, activity and availability. */
import { request } from '../http';
import type { Schemas } from '../model/types';

const name = encodeURIComponent;

function get<T>(path: string, parameters: object = {}): Promise<T> {
  const given = Object.entries(parameters).filter(([, value]) => value);
  const query = new URLSearchParams(given.map(([key, value]) => [key, String(value)])).toString();
  return request('GET', `/api/v1/${path}${query && `?${query}`}`);
}

/** A period in milliseconds, and the names of hosts and resources with commas between. Empty values select everything. */
export interface Selection {
  about?: string;
  from?: number;
  to?: number;
}

export interface ActivityQuery extends Selection {
  search?: string;
  kind?: string;
  /** Whether routine entries are included. */
  minor?: boolean;
  limit?: number;
}

export const incidentList = () => get<Schemas['IncidentList']>('incidents');
/** The incidents, newest first. */
export const incidents = async () => (await incidentList()).incidents;
export const incident = (id: string) => get<Schemas['Incident']>(`incidents/${name(id)}`);
export const reportAddress = (id: string) => `/api/v1/incidents/${name(id)}/report`;
export const availability = (vm: string) => get<Schemas['Availability']>(`resources/${name(vm)}/availability`);
export const marks = (kind: 'vm' | 'host' | 'cluster', name: string, fromMs: number) =>
  get<Schemas['ChartMark'][]>('marks', { about: kind === 'cluster' ? '' : name, from: Math.floor(fromMs) });
export const activity = (query: ActivityQuery) => get<Schemas['ActivityList']>('activity', query);
export const timeline = (selection: Selection) => get<Schemas['TimelineView']>('timeline', selection);
