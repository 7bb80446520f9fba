/** Requests about problems. */
import { request } from '../http';

export const setAcknowledged = (key: string, isAcknowledged: boolean) =>
  request<undefined>(
    'POST',
    `/api/v1/problems/${encodeURIComponent(key)}/${isAcknowledged ? '' : 'un'}acknowledge`,
    {},
  );
