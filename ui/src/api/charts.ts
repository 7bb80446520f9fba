/** Requests for the history of load. */
import { request } from '../http';
import type { Kind, Load, Span } from '../model/load';

export function load(kind: Kind, name: string, span: Span): Promise<Load> {
  const own = encodeURIComponent(name);
  const path = { vm: `resources/${own}/load`, host: `hosts/${own}/load`, cluster: 'load/cluster' }[kind];
  return request('GET', `/api/v1/${path}?span=${span}`);
}
