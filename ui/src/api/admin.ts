/** Requests about alerts, users and API tokens. */
import { request } from '../http';
import type { Schemas } from '../model/types';

const get = <T>(path: string) => request<T>('GET', `/api/v1/${path}`);
const post = <T>(path: string, body: unknown = {}) => request<T>('POST', `/api/v1/${path}`, body);
const name = encodeURIComponent;

export const alerts = {
  list: () => get<Schemas['AlertsView']>('alerts'),
  deliveries: () => get<Schemas['AlertDeliveries']>('alerts/deliveries'),
  preview: (alert: Schemas['AlertChange']) => post<Schemas['Review']>('alerts/preview', { alert }),
  tryOut: (alert: Schemas['AlertChange'], seen: string) => post<Schemas['AlertTest']>('alerts/try', { alert, seen }),
  apply: (alert: Schemas['AlertChange'], seen: string) => post<undefined>('alerts/apply', { alert, seen }),
  test: (target: string, host: string) =>
    post<Schemas['AlertTest']>(`alert-targets/${name(target)}/test/${name(host)}`),
};

export const users = {
  list: () => get<Schemas['UsersView']>('users'),
  preview: (access: Schemas['UsersChange']) => post<Schemas['Review']>('users/preview', { access }),
  apply: (access: Schemas['UsersChange'], seen: string) => post<undefined>('users/apply', { access, seen }),
};

export const tokens = {
  list: () => get<Schemas['TokensView']>('tokens'),
  preview: (token: Schemas['TokenSpec']) => post<Schemas['Review']>('tokens/preview', { token }),
  create: (token: Schemas['TokenSpec'], seen: string) => post<Schemas['TokenSecret']>('tokens/create', { token, seen }),
  revoke: (token: string) => post<undefined>(`tokens/${name(token)}/revoke`),
};
