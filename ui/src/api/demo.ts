/** The route that only the demo's console has. `crates/testing/lab/src/demo/tour.rs` serves it. */
import { request } from '../http';
import type { Lab, LabAction } from '../model/tour';

export const lab = () => request<Lab>('GET', '/api/demo');
export const changeLab = (action: LabAction) => request<Lab>('POST', '/api/demo', action);
