/** The requests of the pages for hosts, updates and the cluster as a whole. */
import { request } from '../http';
import type { Schemas } from '../model/types';

const ofHost = (host: string, rest = '') => `/api/v1/hosts/${encodeURIComponent(host)}${rest}`;
type Started = Schemas['MaintenanceStarted'];

export const hostApi = {
  protection: () => request<Schemas['Protection']>('GET', '/api/v1/protection'),
  details: (host: string) => request<Schemas['HostDetails']>('GET', ofHost(host, '/details')),
  transfers: (host: string) => request<Schemas['HostTransfer'][]>('GET', ofHost(host, '/transfers')),

  considerEvacuation: (host: string, reboot: boolean) =>
    request<Schemas['EvacuationPreview']>('POST', ofHost(host, '/evacuation/consider'), { reboot }),
  applyEvacuation: (host: string, reboot: boolean, seen: string) =>
    request<Started>('POST', ofHost(host, '/evacuation/apply'), { reboot, seen }),
  runs: () => request<Schemas['MaintenanceRun'][]>('GET', '/api/v1/maintenance'),
  versions: () => request<Schemas['HostVersions'][]>('GET', '/api/v1/versions'),
  considerUpdate: (options: UpdateOptions) =>
    request<Schemas['UpdatePreview']>('POST', '/api/v1/update/consider', options),
  applyUpdate: (options: UpdateOptions, seen: string) =>
    request<Started>('POST', '/api/v1/update/apply', { ...options, seen }),
  joinToken: () => request<Schemas['JoinToken']>('POST', '/api/v1/join-tokens', {}),
  balance: () => request<Schemas['BalancePlan']>('GET', '/api/v1/balance'),
  considerShutdown: () => request<Schemas['ShutdownPreview']>('GET', '/api/v1/shutdown'),
  applyShutdown: (typed: string, powerOff: boolean, seen: string) =>
    request<undefined>('POST', '/api/v1/shutdown', { typed, power_off: powerOff, seen }),
};

export interface UpdateOptions {
  /** Empty means all hosts. */
  hosts: string[];
  if_blocked: 'refuse' | 'stop' | 'skip';
  reboot: 'if-needed' | 'always' | 'never';
  watch_seconds: number;
  ignore_errors: boolean;
}
